"""proto/rqlite/v1 changes only by additions. grpc-contract.txt lists everything that clients may rely on."""
import shutil
import subprocess
from pathlib import Path

import pytest
from conftest import E2E, ROOT
from protobuf_wire import decode, select

PUBLISHED = set(Path(E2E, "grpc-contract.txt").read_text(encoding="ascii").splitlines())
# Names and numbers in this file are those of google/protobuf/descriptor.proto.
TYPES = ("", "double", "float", "int64", "uint64", "int32", "fixed64", "fixed32", "bool", "string", "group", "message", "bytes",
         "uint32", "enum", "sfixed32", "sfixed64", "sint32", "sint64")


def text(descriptor, number=1):
    return b"".join(descriptor[number]).decode()


def types(scope, messages, enums):
    for enum in map(decode, enums):
        for value in map(decode, enum[2]):
            yield f"{scope}.{text(enum)}.{text(value)} = {value[2][0]}"
    for message in map(decode, messages):
        name = f"{scope}.{text(message)}"
        yield name
        for f in map(decode, message[2]):
            oneof = "".join(" in " + text(decode(message[8][i])) for i in f[9])
            yield f"{name}.{text(f)} = {f[3][0]} {'repeated ' * (f[4] == [3])}{text(f, 6) or TYPES[f[5][0]]}{oneof}"
        yield from types(name, message[3], message[4])


def contract(root):
    descriptors = subprocess.check_output([shutil.which("protoc-c") or "protoc", f"-I{root}", "-o/dev/stdout", *root.glob("rqlite/v1/*.proto")])
    for file in map(decode, select(descriptors, 1)):
        assert not file[3], "server reflection does not send imported files"
        yield f"{text(file)} java {text(decode(file[8][0]))}"
        yield from types(text(file, 2), file[4], file[5])
        for service in map(decode, file[6]):
            for m in map(decode, service[2]):
                yield (f"{text(file, 2)}.{text(service)}/{text(m)}({'stream ' * any(m[5])}{text(m, 2)}) "
                       f"{'stream ' * any(m[6])}{text(m, 3)}")


def test_contract_only_grows():
    current = set(contract(Path(ROOT, "proto")))
    assert not PUBLISHED - current, "these were changed or removed, which breaks clients"
    assert not current - PUBLISHED, "add to grpc-contract.txt:\n" + "\n".join(sorted(current - PUBLISHED))


@pytest.mark.parametrize(("old", "new"), [
    ("atomic = 2", "atomic = 99"), ("bool atomic", "bool whole"), ("sint64 integer =", "int64 integer ="),
    ("repeated Row ", "Row "), ("AUTO = 4;", ""), ("(stream Response)", "(Response)")])
def test_breaking_change_is_detected(tmp_path, old, new):
    shutil.copytree(Path(ROOT, "proto/rqlite"), tmp_path / "rqlite")
    file = tmp_path / "rqlite/v1/database.proto"
    file.write_text(file.read_text().replace(old, new))
    assert PUBLISHED - set(contract(tmp_path))
