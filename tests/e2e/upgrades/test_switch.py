"""The switch of a cluster to the next SQLite (core/node/duties/succession.md)."""
import contextlib
import datetime
import json
import pathlib
import signal
import socket

import limited_users
import pytest
import releases
from conftest import RQLITED, SANITIZED, build_for_tests, run, wait_until
from json_connection import Connection
from switching import EARLIER, KEEP, release, rules_of, sqlite_of, wait_held_back, wait_switched
from test_disk_faults import Disk, library  # noqa: F401 (a fixture)
from test_old_build import SCHEMA, Writer, add, check_equal, lead, restores

pytestmark = [pytest.mark.usefixtures("brisk"), pytest.mark.skipif(SANITIZED, reason="sanitizer builds link no frozen program")]


@pytest.fixture
def new(request):
    """The pretended one is this tree as its own predecessor, which tests the half that the next raise freezes."""
    return build_for_tests("rqlited-later-pin") if getattr(request, "param", None) == "pretended" else RQLITED


both_halves = pytest.mark.parametrize("new", ["frozen", "pretended"], indirect=True)


def held_cluster(cluster, program, *flags):
    """Three voters on the earlier SQLite. Node 1 leads, and only node 3 holds the switch back."""
    add(cluster, program, KEEP, *flags).execute(*SCHEMA)
    add(cluster, program, *flags, via=cluster[1])
    add(cluster, program, KEEP, *flags, via=cluster[1])
    cluster.wait_secret()
    release(cluster[1]).wait_ready()
    lead(cluster, cluster[1])
    wait_held_back(cluster[1], "3", KEEP)
    return cluster


class QueueWriter(Writer):
    def send(self, n):
        self.enough.wait(0.002)
        return self.node.post("/db/execute?queue", [["INSERT INTO t(v) VALUES(?)", n]])


@contextlib.contextmanager
def losing_no_write(cluster, nodes=None, kind=Writer):
    writers = [kind(node) for node in nodes or cluster.nodes]

    def wait_writes():
        goals = {w: len(w.acked) + 10 for w in writers if w.node.alive()}
        wait_until(lambda: all(len(w.acked) >= goal for w, goal in goals.items()), "writes through every node that runs")

    for writer in writers:
        writer.start()
    try:
        wait_writes()
        yield wait_writes
        wait_writes()
    finally:
        for writer in writers:
            writer.enough.set()
        for writer in writers:
            writer.join()
    for writer in writers:
        assert writer.node.post("/db/execute?queue&wait", []).status == 200
    found = [v for v, in cluster.leader().query("SELECT v FROM t WHERE typeof(v) = 'integer'", params="?level=strong")]
    assert not {n for w in writers for n in w.acked} - set(found)
    assert len(found) == len(set(found))


def test_a_new_cluster_never_runs_the_frozen_program(node, new):
    node.program = new
    assert sqlite_of(node.start()) != EARLIER
    assert "next_sqlite" not in rules_of(node) and EARLIER not in node.log()


@pytest.mark.parametrize("end", ["kill", "stop"])
@both_halves
def test_a_node_switches_in_its_process_before_it_is_ready(node, new, mode, end):
    node.program = new
    node.start(KEEP, *mode).execute("CREATE TABLE t AS SELECT 'old' AS v", "CREATE INDEX i ON t(trim(v))")
    wait_held_back(node, "1", KEEP)
    wait_until(lambda: rules_of(node).get("indexes_to_check") == "i", "the indexes")
    name = pathlib.Path(f"/proc/{node.process.pid}/comm").read_text()
    release(node, end).wait_ready()
    assert sqlite_of(node) != EARLIER
    assert "held_back_by" not in rules_of(node)
    assert pathlib.Path(f"/proc/{node.process.pid}/comm").read_text() == name
    node.execute("INSERT INTO t VALUES('new')")
    assert node.kill().start(KEEP, *mode).query("SELECT v FROM t") == [["old"], ["new"]]
    assert sqlite_of(node) != EARLIER


def test_a_connection_that_retries_after_the_switch_gets_its_first_response(node):
    node.start(KEEP).execute("CREATE TABLE t(v)")
    wait_held_back(node, "1", KEEP)
    db = Connection(node)
    first = db.send(["INSERT INTO t VALUES(?) RETURNING rowid", "once"])["results"]
    release(node, "stop").wait_ready()
    assert sqlite_of(node) != EARLIER
    assert db.retry().get("results") == first
    assert node.query("SELECT v FROM t") == [["once"]]


@pytest.mark.parametrize("new", ["pretended"], indirect=True)
def test_a_schema_that_the_successor_cannot_open_holds_the_switch_back(node, new):
    node.program = new
    node.start(KEEP).execute("CREATE TABLE t(new_keyword)")
    wait_held_back(release(node), "schema", 'near "new_keyword": syntax error')
    node.wait_ready().execute("INSERT INTO t VALUES(7)", "ALTER TABLE t RENAME new_keyword TO a")
    wait_switched(node.stop().launch())
    assert node.one("SELECT a FROM t") == 7


@pytest.mark.parametrize("end", ["kill", "stop"])
def test_a_build_without_the_frozen_program_refuses_and_changes_nothing(node, end):
    node.start(KEEP).execute("CREATE TABLE t AS SELECT 7")
    getattr(node, end)().program = build_for_tests("rqlited-without-frozen")
    before, node.flags = releases.files(node.data), []
    assert node.launch().wait_end() == 1
    assert "lacks the frozen program" in node.log()
    assert releases.files(node.data) == before


@pytest.mark.parametrize("flags", [[], [KEEP]], ids=["current", "earlier"])
def test_a_log_runs_on_its_own_sqlite_without_the_engine_file(node, flags):
    node.start(*flags).execute("CREATE TABLE t AS SELECT date('2026-01-01 24:00')")
    day = node.one("SELECT * FROM t")
    pathlib.Path(node.kill().in_data("engine")).unlink()
    node.flags = []
    wait_switched(node.launch())
    assert node.one("SELECT * FROM t") == day == ("2026-01-01" if flags else "2026-01-02")


@both_halves
def test_a_cluster_switches_under_queued_writes_and_stays_complete(cluster, new):
    held_cluster(cluster, new, "-write-queue-timeout", "300ms", "-write-queue-batch-size", "1000")
    with losing_no_write(cluster, cluster.nodes[:2], QueueWriter):
        release(cluster[3])
        wait_switched(*cluster.nodes)
    check_equal(cluster)
    assert [restores(node) for node in cluster.nodes] == [0, 0, 0]


@pytest.mark.exhaustive
def test_the_switch_is_no_shutdown_and_refuses_no_connection(cluster, new):
    held_cluster(cluster, new)
    cluster[2].restart(*cluster[2].flags, "-raft-cluster-remove-shutdown")
    release(cluster[3])

    def has_switched():
        # A connection that was accepted just before the stop is closed as an idle one.
        with contextlib.suppress(ConnectionResetError):
            assert cluster[2].get("/readyz?noleader").status == 200
        return cluster[2].log().count("node HTTP API available") == 2

    wait_until(has_switched, "the next program", pause=0.001)
    wait_switched(*cluster.nodes)
    assert "initiating removal" not in cluster[2].log()
    cluster.wait_voters(3)
    cluster[2].kill()


@pytest.mark.soak
@pytest.mark.exhaustive("memory-kill")
@pytest.mark.parametrize("end", ["kill", "stop"])
def test_a_rolling_upgrade_ends_with_the_switch(cluster, new, previous_release, mode, end):
    add(cluster, previous_release, *mode).execute(*SCHEMA)
    for _ in range(2):
        add(cluster, previous_release, *mode, via=cluster[1])
    cluster.wait_secret()
    with losing_no_write(cluster) as wait_writes:
        for node in cluster.nodes:
            assert {sqlite_of(other) for other in cluster.nodes} == {EARLIER}
            getattr(node, end)().program = new
            node.start()
            wait_writes()
        wait_switched(*cluster.nodes)
    check_equal(cluster)


STEPS = {"preparing": "flush their queues", "proposed": "the barrier is in the log", "saving": "the barrier has committed",
         "recorded": "switching to SQLite", "closed": "store closed"}


@pytest.mark.soak
@pytest.mark.exhaustive("memory-all-saving")
@pytest.mark.parametrize("step", STEPS)
@pytest.mark.parametrize("victims", ["leader", "follower", "all"])
def test_a_kill_at_each_step_loses_no_write(cluster, new, mode, victims, step):
    held_cluster(cluster, new, *mode)
    killed = {"leader": [cluster[1]], "follower": [cluster[2]], "all": cluster.nodes}[victims]
    with losing_no_write(cluster, cluster.nodes[:2]):
        release(cluster[3])
        wait_until(lambda: any(STEPS[step] in node.log() for node in cluster.nodes), step, pause=0.001)
        for node in killed:
            node.process.kill()
        for node in killed:
            node.wait_end()
            node.launch()
        wait_switched(*cluster.nodes)
    check_equal(cluster, may_repair=killed)


@pytest.mark.soak
@pytest.mark.exhaustive("memory-snapshot")
@pytest.mark.parametrize("part, line", [("/snapshots/", "failed to generate"), ("/engine", "cannot record the switch")],
                         ids=["snapshot", "record"])
def test_a_node_with_a_full_disk_follows_once_it_has_space(cluster, new, library, directory, mode, part, line):  # noqa: F811
    disk = Disk(library, f"{directory}/fault")
    held_cluster(cluster, new, *mode)
    cluster[2].environment = disk.env()
    cluster[2].restart()
    with losing_no_write(cluster, [cluster[1]]) as wait_writes:
        disk.fail("write", "ENOSPC", part)
        release(cluster[3])
        wait_switched(cluster[1], cluster[3])
        wait_writes()
        cluster[2].wait_log(line)
        assert sqlite_of(cluster[2]) == EARLIER
        assert [cluster[2].get(path).status for path in ("/readyz", "/readyz?noleader")] == [503, 200]
        disk.heal()
        wait_switched(cluster[2])
    check_equal(cluster)


@pytest.mark.exhaustive
@both_halves
def test_a_voter_that_is_down_holds_the_switch_back_and_a_replica_does_not(cluster, new):
    held_cluster(cluster, new)
    replica = cluster.make_node("4")
    replica.program = new
    replica.start("-raft-non-voter", "-join", f"127.0.0.1:{cluster[1].raft}").kill()
    cluster[2].kill()
    release(cluster[3]).wait_ready()
    wait_held_back(cluster.leader(), "2", "down")
    cluster[1].write("INSERT INTO t(v) VALUES('old')")
    cluster[2].launch()
    wait_switched(*cluster.nodes)
    cluster.nodes.append(replica.launch())
    wait_switched(replica)
    assert "which this node has missed" in replica.log() and restores(replica) == 1
    check_equal(cluster, may_repair=[replica])
    assert replica.query("SELECT v FROM t WHERE v NOT NULL", params="?level=none") == [["old"]]


@pytest.mark.exhaustive
def test_a_node_that_has_missed_the_barrier_can_be_recovered_alone(cluster, new, library, directory):  # noqa: F811
    held_cluster(cluster, new)
    disk, replica = Disk(library, f"{directory}/fault"), cluster.make_node("4")
    replica.program, replica.environment = new, disk.env()
    replica.start("-raft-non-voter", "-join", f"127.0.0.1:{cluster[1].raft}")
    cluster[1].write("INSERT INTO t(v) VALUES('old')")
    cluster.wait_same("SELECT v FROM t", replica)
    replica.kill()
    release(cluster[3])
    wait_switched(*cluster.nodes)
    disk.fail("write", "ENOSPC", "/snapshots/")
    replica.launch()
    wait_until(lambda: sqlite_of(replica) != EARLIER, "the switch")
    replica.kill()
    cluster.kill()
    disk.heal()
    members = [{"id": "4", "address": f"127.0.0.1:{replica.raft}"}]
    pathlib.Path(replica.in_data("raft", "peers.json")).write_text(json.dumps(members))
    replica.flags = []
    wait_switched(replica.launch())
    assert replica.query("SELECT v FROM t") == [["old"]]


@pytest.mark.exhaustive
@both_halves
def test_an_empty_node_follows_its_cluster_and_moves_no_member(cluster, new):
    add(cluster, new, KEEP).execute(*SCHEMA)
    add(cluster, new, "-join-attempts", "1", via=cluster[1])
    assert [sqlite_of(node) for node in cluster.nodes] == [EARLIER, EARLIER]
    assert "switching to SQLite" not in cluster[1].log()
    release(cluster[1])
    wait_switched(*cluster.nodes)
    assert sqlite_of(add(cluster, new, KEEP, via=cluster[1])) != EARLIER
    check_equal(cluster)
    assert len({pathlib.Path(node.in_data("engine")).read_text() for node in cluster.nodes}) == 1


@pytest.mark.exhaustive
def test_a_voter_that_is_rolled_back_at_the_barrier_refuses_its_directory(cluster, new, previous_release, library, directory):  # noqa: F811
    disk, late = Disk(library, f"{directory}/fault"), held_cluster(cluster, new)[2]
    late.environment = disk.env()
    late.restart()
    with losing_no_write(cluster, [cluster[1]]):
        disk.fail("write", "ENOSPC", "/engine")
        release(cluster[3])
        late.wait_log("cannot record the switch")
        late.kill()
        disk.heal()
        late.program = previous_release
        assert late.launch().wait_end() == 1
        assert "start the newer version again" in late.log()
        late.program = new
        late.launch()
        wait_switched(*cluster.nodes)
    check_equal(cluster)


@pytest.mark.exhaustive
def test_a_node_starts_again_after_a_rollback_that_its_stored_users_prevent(cluster, previous_release, mode, tmp_path):
    node = limited_users.start(cluster, tmp_path, {}, *mode)
    node.execute("CREATE TABLE t AS SELECT 'kept' AS v")
    assert node.ask("PUT", "/users/bob", {"perms": ["query"]}).status == 200
    node.execute("DELETE FROM t WHERE 0")
    node.stop().program = previous_release
    assert node.launch().wait_end() == 1 and "of a later version" in node.log()
    node.program = RQLITED
    node.start()
    assert node.query("SELECT v FROM t") == [["kept"]]
    assert "bob" in [user["username"] for user in node.get("/users").json]


@pytest.mark.exhaustive
def test_a_stop_of_all_nodes_leads_back_and_forth_again(cluster, new, previous_release, mode):
    held_cluster(cluster, new, *mode)
    release(cluster[3])
    wait_switched(*cluster.nodes)
    for program, value in (previous_release, "new"), (new, "old"):
        cluster[1].write(["INSERT INTO t(v) VALUES(?)", value])
        for node in cluster.nodes:
            wait_until(lambda n=node: n.get("/readyz?sync").status == 200, "the last write")
        cluster.wait_same("SELECT v FROM t")
        for node in cluster.nodes:
            node.stop().program = program
        for node in cluster.nodes:
            node.launch()
        for node in cluster.nodes:
            node.wait_ready()
    wait_switched(*cluster.nodes)
    check_equal(cluster)
    assert cluster[1].query("SELECT v FROM t WHERE v NOT NULL") == [["new"], ["old"]]


def test_a_signal_during_the_switch_ends_the_process(node, new, library, directory):  # noqa: F811
    disk = Disk(library, f"{directory}/fault")
    node.program, node.environment = new, disk.env()
    node.start(KEEP).execute("CREATE TABLE t AS SELECT 7")
    node.stop().flags = []
    disk.fail("write", "HANG", "/engine")
    node.launch().wait_log("the barrier has committed")
    node.process.send_signal(signal.SIGTERM)
    node.wait_log("received signal")
    disk.heal()
    assert node.wait_end() == 0
    assert node.log().count("rqlited starting") == 1
    assert node.start().one("SELECT * FROM t") == 7 and sqlite_of(node) != EARLIER


def restored(config, make_node, *until):
    node = make_node()
    status, _, error = run("restore", "-from", config, *until, node.data)
    assert status == 0, error
    return [v for v, in node.start().query("SELECT v FROM t")]


def test_every_write_before_the_switch_is_restorable_and_no_log_crosses_it(node, make_node, directory):
    config = pathlib.Path(releases.backup_config(directory))
    config.write_text(config.read_text().replace("50ms", "1h"))
    node.start(KEEP).execute("CREATE TABLE t AS SELECT 'base' AS v")
    node.restart(KEEP, "-auto-backup", str(config)).wait_log("has a new base")
    days = ["INSERT INTO t VALUES(date('2026-01-01 24:00'))", "INSERT INTO t VALUES('last')"]
    first, last = (node.post("/db/execute?raft_index", [sql]).json["raft_index"] for sql in days)
    expected, before = [v for v, in node.query("SELECT v FROM t")], datetime.datetime.now(datetime.UTC).isoformat()
    node.kill().flags = []
    wait_switched(node.launch())
    node.execute("INSERT INTO t VALUES('new')")
    node.restart("-auto-backup", str(config)).wait_log("has a new base")
    assert "had left the log" not in node.kill().log()
    assert restored(config, make_node) == [*expected, "new"]
    assert restored(config, make_node, "-until", str(first)) == expected[:-1]
    assert restored(config, make_node, "-until", str(last)) == restored(config, make_node, "-until", before) == expected
    max(pathlib.Path(directory, "store").rglob("*.base*")).unlink()
    assert restored(config, make_node, "-until", before) == expected


@both_halves
def test_the_switch_does_not_wait_for_a_silent_collector(node, new):
    with socket.create_server(("127.0.0.1", 0)) as collector:
        node.program = new
        node.start(KEEP).execute("CREATE TABLE t(a)")
        wait_switched(node.stop().launch("-otlp-endpoint", f"127.0.0.1:{collector.getsockname()[1]}", "-otlp-insecure"))
        assert "error exporting metrics" not in node.kill().log()
