"""A launcher follows a recovery, and never returns to the cluster from before it."""
import os

import pytest
import released_pages
from conftest import PATIENCE, wait_until
from pages_hosts import SHORT_LEASE, SQLITE3, empty_site  # noqa: F401 (fixture)
from recovery import REFUSAL, lose_two, recover, recover_again, restore_images, revive, save_images, stop_level

pytestmark = pytest.mark.usefixtures("brisk")
QUICK = ["--timeout", "1s"]


@pytest.fixture
def site(cluster, empty_site):  # noqa: F811
    for number in "123":
        node = cluster.make_node(number)
        cluster.nodes.append(node.start(*["-join", f"127.0.0.1:{cluster[1].raft}"] if cluster.nodes else []))
    empty_site.nodes = cluster.nodes
    return empty_site


def values(host, *statements):
    return host.run(SQLITE3, "app.db", *statements, "SELECT group_concat(v) FROM t").stdout.strip()


def wait_record(host):
    """With old servers, the search for the count may outlast a short program."""
    wait_until(lambda: host.run("true") and (host / "app.db-rqlite-cluster").exists(), "the record")


def wait_refusal(host, node):
    """An attempt may time out before the node responds, but none may succeed."""
    flags = [*QUICK, "--nodes", f"127.0.0.1:{node.http}"]
    wait_until(lambda: REFUSAL in host.run("true", flags=flags, status=125).stderr, "the refusal")


def test_a_launcher_remembers_the_recovered_cluster_until_its_record_is_removed(site, cluster):
    host, sleeper = site.create("CREATE TABLE t(v)", "INSERT INTO t VALUES (1)"), site.host()
    assert values(sleeper) == "1" and not (sleeper / "app.db-rqlite-cluster").exists()
    old, recovered = lose_two(cluster)
    assert values(host, "INSERT INTO t VALUES (2)") == "1,2"
    revive(old)
    assert values(sleeper, "INSERT INTO t VALUES (3)") == "1,2,3", "it was down during the recovery, and lists an old node first"
    recovered.kill()
    for each in host, sleeper:
        wait_refusal(each, old[0])
    recover(recovered)
    record = host / "app.db-rqlite-cluster"
    assert values(host) == "1,2,3" and record.read_text().splitlines()[0].endswith("-2")
    recovered.kill()
    record.unlink()
    assert values(host) == "1"


@pytest.mark.soak
@pytest.mark.exhaustive("1-1")
@pytest.mark.parametrize("survivors, missed", [(1, 1), (1, 3), (3, 2)])
def test_a_launcher_follows_disk_images_once_they_have_as_many_recoveries(site, cluster, survivors, missed):
    host, nodes = site.create("CREATE TABLE t(v)", "INSERT INTO t VALUES (1)"), cluster.nodes[:survivors]
    save_images(cluster.nodes, "first")
    recover(*nodes)
    for _ in range(missed - 1):
        recover_again(*nodes)
    assert values(host, "INSERT INTO t VALUES (2)") == "1,2"
    wait_record(host)
    restore_images(nodes, "first")
    recover(*nodes)
    for _ in range(missed - 1):
        wait_refusal(host, nodes[0])
        recover_again(*nodes)
    assert values(host, "INSERT INTO t VALUES (3)") == "1,3"


@pytest.mark.exhaustive
def test_a_launcher_refuses_an_earlier_recovered_cluster_that_it_never_used(site, cluster):
    host, (abandoned, kept, _) = site.create("CREATE TABLE t(v)", "INSERT INTO t VALUES (1)"), cluster.nodes
    stop_level(cluster.nodes)
    recover(abandoned).stop()
    save_images([recover(kept)], "ancestor")
    recover_again(kept.start())
    assert values(host, "INSERT INTO t VALUES (2)") == "1,2"
    wait_record(host)
    restore_images([kept], "ancestor")
    wait_refusal(host, kept.start())
    wait_refusal(host, abandoned.start())


@pytest.mark.exhaustive
def test_a_launcher_follows_the_old_side_of_a_split_once_that_is_recovered(site, cluster):
    host = site.create("CREATE TABLE t(v)", "INSERT INTO t VALUES (1)")
    old, recovered = lose_two(cluster)
    assert values(host, "INSERT INTO t VALUES (2)") == "1,2"
    wait_record(host)
    recovered.stop()
    revive(old)
    wait_refusal(host, old[0])
    recover_again(*old)
    assert values(host, "INSERT INTO t VALUES (3)") == "1,3"


@pytest.mark.exhaustive
def test_a_running_owner_waits_for_the_recovered_cluster(site, cluster):
    host = site.create().start(flags=[*SHORT_LEASE, *QUICK])
    host.connect("INSERT INTO t VALUES (1)")
    first = host.log().count("stopped the program")
    old, recovered = lose_two(cluster)
    wait_until((host / "app.db-rqlite-cluster").exists, "the launcher to follow the recovery")
    revive(old)
    recovered.kill()
    host.wait_log(REFUSAL)
    wait_until(lambda: host.log().count("stopped the program") > first and not host.try_worker(), "the program to stop")
    beat = old[0].one("SELECT beat FROM _rqlite_apps")
    recovered.start()
    assert host.connect()("INSERT INTO t VALUES (2)", "SELECT v FROM t") == [(1,), (2,)]
    assert old[0].one("SELECT beat FROM _rqlite_apps") == beat


@pytest.mark.exhaustive
def test_a_launcher_that_runs_on_the_old_cluster_moves_to_the_recovered_one(site, cluster):
    host = site.create()
    old, recovered = lose_two(cluster)
    values(host, "INSERT INTO t VALUES ('recovered')")
    recovered.stop()
    revive(old)
    late = site.host().start(flags=SHORT_LEASE)
    assert late.connect()("SELECT v FROM t") == []
    recovered.start()
    assert late.process.wait(PATIENCE) == 125 and "start again to set it aside" in late.log()
    assert late.start(flags=SHORT_LEASE).connect()("SELECT v FROM t") == [("recovered",)]


@pytest.mark.exhaustive
def test_the_previous_launcher_opens_the_files_after_a_recovery(node, empty_site, previous_launcher):  # noqa: F811
    empty_site.nodes = [node.start()]
    host = empty_site.create()
    recover(node.stop())
    assert values(host, "INSERT INTO t VALUES (1)") == "1" and (host / "app.db-rqlite-cluster").exists()
    empty_site.launcher = released_pages.install(empty_site, previous_launcher)
    assert values(host, "INSERT INTO t VALUES (2)") == "1,2" and not list(host.directory.glob("*set-aside*"))


@pytest.mark.exhaustive
def test_a_launcher_corrects_the_count_from_a_lagging_member(node, empty_site):  # noqa: F811
    empty_site.nodes = [recover_again(recover(node.start().stop()))]
    host = empty_site.create()
    record = host / "app.db-rqlite-cluster"
    record.write_text(record.read_text().replace("-2\n", "-1\n"))
    host.run("true")
    assert record.read_text().splitlines()[0].endswith("-2")


@pytest.mark.exhaustive
def test_a_directory_keeps_the_record_with_its_state(node, empty_site):  # noqa: F811
    empty_site.nodes, empty_site.files, empty_site.flags = [recover(node.start().stop())], [], ["--app", "app", "--dir", "data"]
    host = empty_site.host()
    host.outside("sh", "-c", "mkdir data; echo 1 >data/file")
    host.run("true", flags=["--import"])
    assert (host / "data-rqlite/cluster").read_text().splitlines()[0].endswith("-1") and os.listdir(host / "data") == ["file"]


def test_a_launcher_follows_a_restore_after_a_recovery(node, make_node, empty_site):  # noqa: F811
    empty_site.nodes = [node.start()]
    host = empty_site.create("CREATE TABLE t(v)", "INSERT INTO t VALUES (1)")
    backup = node.get("/db/backup").body
    recover(node.stop())
    assert values(host, "INSERT INTO t VALUES (2)") == "1,2"
    empty_site.nodes = [make_node().start()]
    assert empty_site.nodes[0].post("/db/load", backup, headers={"Content-Type": "application/octet-stream"}).status == 200
    assert values(host) == "1"
    (host / "app.db-rqlite-cluster").write_text("2 from the future\n")
    assert "app.db-rqlite-cluster is corrupt, or from a newer version" in host.run("true", status=125).stderr
