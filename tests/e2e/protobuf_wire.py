"""Decodes protobuf without a schema or a library."""
from collections import defaultdict


def decode(data):
    """Field number -> its values, each a number or bytes. Fixed-width fields are not supported."""
    rest = iter(data)

    def varint(byte):
        return byte if byte < 128 else byte - 128 + 128 * varint(next(rest))

    fields = defaultdict(list)
    for first in rest:
        number, wire_type = divmod(varint(first), 8)
        assert wire_type in (0, 2)
        value = varint(next(rest))
        fields[number].append(bytes(next(rest) for _ in range(value)) if wire_type else value)
    return fields


def select(data, *path):
    """All values at a path of field numbers."""
    return [v for inner in decode(data)[path[0]] for v in select(inner, *path[1:])] if path else [data]
