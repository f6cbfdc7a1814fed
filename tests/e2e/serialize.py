"""Is a history of transactions on lists serializable?  After Adya's thesis, and Kingsbury and Alvaro's "Elle".

Transactions read lists and append to them, each value once.  So the lists at the end show the order of all
writes, a read shows which of them it came after, and who must come before whom is known without a search:

    ww   b appended next after a          wr   b read what a appended last          rw   a read what b appended to next

There is a serial order if these edges form no cycle, and nobody has read what never was a state.
"""
import collections
from dataclasses import dataclass, field


@dataclass(eq=False)
class Transaction:
    name: str
    committed: bool = False                  # as its client was told in the end
    ops: list = field(default_factory=list)  # ("append", key, value) or ("read", key, [values]), in their order


class Anomaly(AssertionError):
    def __init__(self, kind, text):
        super().__init__("%s: %s" % (kind, text))
        self.kind = kind


def appends_of(t):
    """key -> values"""
    own = collections.defaultdict(list)
    for what, key, value in t.ops:
        if what == "append":
            own[key].append(value)
    return own


def reads_of(t):
    """(key, values) as others had left them: without t's own, which it has to see at the end of the list."""
    own = collections.defaultdict(list)
    for what, key, value in t.ops:
        if what == "append":
            own[key].append(value)
            continue
        cut = len(value) - len(own[key])
        if cut < 0 or value[cut:] != own[key]:
            raise Anomaly("own write unseen", "%s appended %s to %s, and read %s" % (t.name, own[key], key, value))
        yield key, value[:cut]


def check_state(who, key, values, writers):
    """Only what was committed, once, and of each transaction all or nothing."""
    if len(set(values)) != len(values):
        raise Anomaly("written twice", "%s has %s = %s" % (who, key, values))
    for value in values:
        writer = writers.get((key, value))
        if writer is None:
            raise Anomaly("never written", "%s has %s in %s" % (who, value, key))
        if not writer.committed:
            raise Anomaly("aborted read", "%s has %s in %s, of %s, which did not commit" % (who, value, key, writer.name))
    if values and appends_of(writers[key, values[-1]])[key][-1] != values[-1]:
        raise Anomaly("intermediate read", "%s has %s = %s, and its writer went on" % (who, key, values))


def find_cycle(edges):
    """[(transaction, edge to the next)], or None.  Without recursion: paths are as long as the history."""
    done = set()
    for start in list(edges):
        path = {} if start in done else {start: iter(edges[start])}
        while path:
            last = next(reversed(path))
            to = next(path[last], None)
            if to is None:
                done.add(last)
                del path[last]
            elif to in path:
                ring = list(path)[list(path).index(to):]
                return [(a, edges[a][b]) for a, b in zip(ring, ring[1:] + [to])]
            elif to not in done:
                path[to] = iter(edges[to])
    return None


def check_serializable(history, final):
    """Raises Anomaly; else counts the edges by kind.  final: key -> values, when all transactions have ended.

    One that did not commit has seen one state all the same, so it stands in the order as one that only read."""
    writers = {(key, value): t for t in history for key, values in appends_of(t).items() for value in values}
    edges, counts = collections.defaultdict(dict), collections.Counter()

    def edge(a, b, kind, key):
        if a is not b:
            edges[a].setdefault(b, "%s(%s)" % (kind, key))
            counts[kind] += 1

    for (key, value), t in writers.items():
        if t.committed and value not in final.get(key, []):
            raise Anomaly("lost write", "%s committed %s, which %s lacks in the end" % (t.name, value, key))
    for key, values in final.items():
        check_state("the end", key, values, writers)
        for a, b in zip(values, values[1:]):
            edge(writers[key, a], writers[key, b], "ww", key)
    for t in history:
        for key, values in reads_of(t):
            order = final.get(key, [])
            check_state(t.name, key, values, writers)
            if order[:len(values)] != values:
                raise Anomaly("another order", "%s read %s = %s, which ends as %s" % (t.name, key, values, order))
            if values and writers[key, values[-1]] is t:
                raise Anomaly("future read", "%s read %s = %s before it appended that" % (t.name, key, values))
            if values:
                edge(writers[key, values[-1]], t, "wr", key)
            if len(values) < len(order):
                edge(t, writers[key, order[len(values)]], "rw", key)
    cycle = find_cycle(edges)
    if cycle:
        raise Anomaly("cycle", " ".join("%s -%s->" % (t.name, how) for t, how in cycle) +
                      "".join("\n%s" % t for t, _ in cycle[:10]))
    return counts
