"""The small files of a data directory decide what the rest is taken for.  A damaged one is noticed, never believed."""
import json
import os
import subprocess

import pytest

from conftest import wait_until

FILES = ["cluster-id", "cluster-secret", "settings-id", "format", "node-id", "wal/directory-id", "wal/settings-id"]
ROW = [[7]]


def fill(node):
    """With a row that nobody could write under -fk."""
    node.execute("CREATE TABLE p(i INTEGER PRIMARY KEY)", "CREATE TABLE c(i REFERENCES p)", "INSERT INTO c VALUES(7)")
    wait_until(lambda: os.path.exists(node.in_data("cluster-secret")), "the last file that a leader writes")


def text_of(path):
    with open(path, "rb") as f:
        return f.read()


def put(path, data):
    with open(path, "wb") as f:
        f.write(data)


def without_checksum(node):
    """As an earlier version left them."""
    for name in FILES:
        path = node.in_data(name)
        if name == "wal/settings-id":
            os.unlink(path)
        else:
            put(path, b"1\n" if name == "format" else text_of(path).split(b"\nchecksum ")[0])


@pytest.mark.soak
@pytest.mark.quick("cluster-id")
@pytest.mark.parametrize("name", FILES)
def test_a_damaged_small_file_is_written_anew(node, name):
    node.start()
    fill(node)
    path = node.in_data(name)
    good = text_of(path)
    first = good.split(b"\nchecksum ")[0].rstrip(b"\n")
    for bad in (good[:len(first) - 1] + bytes([good[len(first) - 1] ^ 1]) + good[len(first):],  # 2 to 3, 1 to 0
                bytes([good[0] ^ 4]) + good[1:], good[:-3] + b"z" + good[-2:], b"", b"\0" * len(good)):
        node.kill()
        put(path, bad)
        node.start()
        assert node.query("SELECT * FROM c") == ROW
        wait_until(lambda: os.path.exists(path) and text_of(path) != bad, "a new " + name)
        said = [line for line in node.log().splitlines() if path in line]
        assert len(said) == 1 and " corrupt" in said[0], (bad, said)
        node.restart()
        assert path not in node.log()
        assert node.query("SELECT * FROM c") == ROW


def test_a_node_is_known_by_its_log_without_being_named(node):
    node.start()
    fill(node)
    node.kill()
    put(node.in_data("node-id"), b"")
    unnamed = [word for word in node.command() if word not in ("-node-id", node.id)]
    node.start(command=unnamed)
    assert node.query("SELECT * FROM c") == ROW
    assert text_of(node.in_data("node-id")).startswith(node.id.encode() + b"\nchecksum ")


@pytest.mark.parametrize("name,text", [("settings-id", b"0000000000000012\n"), ("format", b"5\n"), ("node-id", b"3")])
def test_one_of_an_earlier_version_is_noticed_by_what_it_says(node, name, text):
    node.start()
    fill(node)
    node.kill()
    without_checksum(node)
    put(node.in_data(name), text)
    node.start()
    assert node.query("SELECT * FROM c") == ROW
    assert " corrupt" in node.log()
    for name in FILES:
        assert b"\nchecksum " in text_of(node.in_data(name)), name


def test_e7_no_single_file_lets_the_log_be_applied_with_other_settings(node, directory):
    library = os.path.join(directory, "none.so")
    with open(library + ".c", "w", encoding="ascii") as f:
        f.write("int sqlite3_none_init(void *db, char **e, const void *api) { (void)db; (void)e; (void)api; return 0; }")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, library + ".c"], check=True)
    node.start()
    fill(node)
    for name in ("settings-id", "wal/settings-id"):
        node.kill()
        os.unlink(node.in_data(name))
        node.launch("-extensions-path", library)
        assert node.wait_end() == 1
        assert "made with other extensions" in node.log()
        node.start("-fk=false")
        assert node.query("SELECT * FROM c") == ROW


def test_the_advice_is_no_trap_where_an_earlier_version_wrote_the_file(node):
    node.start()
    fill(node)
    node.kill()
    without_checksum(node)
    put(node.in_data("settings-id"), b"0123456789abcdee\n")  # other extensions
    node.launch()
    assert node.wait_end() == 1
    assert "If this node never ran so, %s is corrupt: remove that file alone" % node.in_data("settings-id") in node.log()
    os.unlink(node.in_data("settings-id"))
    node.start()
    assert node.query("SELECT * FROM c") == ROW


def test_a_recovery_draws_no_number_that_others_would_not_know(node):
    node.start()
    fill(node)
    node.kill()
    path = node.in_data("cluster-id")
    put(path, b"")
    put(node.in_data("wal", "cluster-id"), b"")
    me, other = ({"id": i, "address": "127.0.0.1:%d" % port} for i, port in ((node.id, node.raft), ("2", 1)))
    for members in [me, other], [me]:
        with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
            json.dump(members, f)
        if len(members) > 1:
            node.launch()
            assert node.wait_end() == 1
            assert "or else cluster-id of another, to cluster-id: %s is corrupt" % path in node.log()
    node.start()
    assert node.query("SELECT * FROM c") == ROW


def test_a_recovery_takes_the_number_of_its_cluster_from_the_log(node):
    fill(node.start())
    before = text_of(node.kill().in_data("cluster-id"))
    put(node.in_data("cluster-id"), b"")
    with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
        json.dump([{"id": node.id, "address": "127.0.0.1:%d" % node.raft}], f)
    assert node.start().query("SELECT * FROM c") == ROW
    assert text_of(node.in_data("recovered-from")) == before
