"""The checker of transactions (serialize.py) passes what is serializable, and names each fault that is planted."""
import copy
import random

import pytest

from serialize import Anomaly, Transaction, check_serializable


def history_of(text):
    """"x+1 y=23 | ! x=1": one appends 1 to x and reads y as [2, 3]; another, which does not commit, reads x."""
    return [Transaction("T%d" % i, "!" not in part,
                        [("append", op[0], op[2]) if op[1] == "+" else ("read", op[0], list(op[2:]))
                         for op in part.replace("!", "").split()])
            for i, part in enumerate(text.split("|"))]


def check(text, final):
    return check_serializable(history_of(text), {op[0]: list(op[2:]) for op in final.split()})


def test_a_serial_history_passes_in_whatever_order_it_is_told():
    assert check("x=12 y+3 | x= x+1 x=1 x+2 | ! x=12 x+9 x=129 y= | x+4", "x=124 y=3") == {"ww": 1, "wr": 3, "rw": 4}


FAULTS = {
    "writes that cross (G0)": ("x+1 y+1 | x+2 y+2", "x=12 y=21", "cycle"),
    "aborted read (G1a)": ("! x+1 | x=1", "x=", "aborted read"),
    "lost, and yet committed": ("! x+1", "x=1", "aborted read"),
    "intermediate read (G1b)": ("x+1 x+2 | x=1", "x=12", "intermediate read"),
    "each reads the other (G1c)": ("x+1 y=2 | y+2 x=1", "x=1 y=2", "cycle"),
    "lost update": ("x= x+1 | x= x+2", "x=12", "cycle"),
    "read skew (G-single)": ("x+1 y+1 | x= y=1", "x=1 y=1", "cycle"),
    "read skew in one that is rolled back": ("x+1 y+1 | ! x= y=1", "x=1 y=1", "cycle"),
    "a read that is not repeatable": ("x+1 | x= x=1", "x=1", "cycle"),
    "write skew (G2)": ("x= y+1 | y= x+2", "x=2 y=1", "cycle"),
    "long fork": ("x+1 | y+2 | x=1 y= | x= y=2", "x=1 y=2", "cycle"),
    "another between two of its writes": ("x+1 x+3 | x+2", "x=123", "cycle"),
    "half done": ("x+1 y+1", "x=1", "lost write"),
    "committed twice": ("x+1", "x=11", "written twice"),
    "out of nowhere": ("x=7", "x=", "never written"),
    "its own write is missing": ("x+1 x=", "x=1", "own write unseen"),
    "its own write is early": ("x=1 x+1", "x=1", "future read"),
    "two histories": ("x+1 | x+2 | x=2", "x=12", "another order"),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_a_planted_fault_is_named(fault):
    text, final, kind = FAULTS[fault]
    with pytest.raises(Anomaly) as caught:
        check(text, final)
    assert caught.value.kind == kind


def play(seed, compares):
    """A toy database with four transactions open, which compares at COMMIT the reads that compares(written) names."""
    rand, state, history, running = random.Random(seed), {key: [] for key in "abcdef"}, [], []
    for n in range(600):
        if len(running) < 4:
            history.append(Transaction("T%d" % n))
            running.append((history[-1], copy.deepcopy(state), {key: [] for key in state}))
        t, base, own = one = rand.choice(running)
        key = rand.choice("abcdef")
        if len(t.ops) == 3:
            running.remove(one)
            t.committed = all(base[k] == state[k] for what, k, _ in t.ops if what == "read" and compares(bool(own[k])))
            for k in own if t.committed else ():
                state[k] += own[k]
        elif rand.random() < 0.5:
            t.ops.append(("read", key, base[key] + own[key]))
        else:
            t.ops.append(("append", key, n))
            own[key].append(n)
    return history, state


@pytest.mark.parametrize("seed", range(5))
def test_a_database_that_compares_too_little_is_found_out(seed):
    check_serializable(*play(seed, lambda written: True))
    for compares in (lambda written: written), (lambda written: False):  # snapshot isolation, and less
        with pytest.raises(Anomaly):
            check_serializable(*play(seed, compares))
