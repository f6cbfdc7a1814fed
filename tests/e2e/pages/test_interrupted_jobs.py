"""After an outage of the cluster, a service runs again and a job does not."""
import pytest
from conftest import PATIENCE, free_ports, wait_until
from directory_hosts import create, stored, wiki  # noqa: F401 (fixture)
from pages_hosts import SQLITE3, empty_site, site  # noqa: F401 (fixtures)

pytestmark = pytest.mark.usefixtures("brisk")
LEASE = "--lease", "4s"
PROGRAM = "sh", "-ec", f"{SQLITE3} data/app.db 'CREATE TABLE IF NOT EXISTS t(v); INSERT INTO t VALUES(1)'; echo committed >&2; exec sleep {10 * PATIENCE}"


def count(hosts, text):
    return sum(host.log().count(text) for host in hosts)


def interrupt(node, hosts):
    stops = count(hosts, "stopped the program")
    node.stop()
    wait_until(lambda: count(hosts, "stopped the program") > stops, "the lease to end")
    node.start()


@pytest.mark.soak("empty")
@pytest.mark.parametrize("is_new", [False, True], ids=["imported", "empty"])
def test_a_job_is_not_run_again(wiki, node, is_new):
    host = (wiki.host() if is_new else create(wiki)).start(*PROGRAM, flags=LEASE)
    host.wait_log("committed")
    interrupt(node, [host])
    wait_until(lambda: host.process.poll() is not None or count([host], "committed") > 1, "the launcher to decide")
    assert host.process.poll() == 125 and "is not run again" in host.log()
    assert stored(wiki) == {"app.db": [1]}


@pytest.mark.exhaustive
def test_a_job_that_has_waited_for_another_is_not_run_again(wiki, node):
    first = create(wiki).start("sh", "-c", "echo started >&2; until test -e done; do sleep 0.1; done", flags=LEASE)
    first.wait_log("started")
    second = wiki.host().start(*PROGRAM, flags=LEASE)
    second.wait_log("standing by")
    beat = node.one("SELECT renewed FROM _rqlite_apps")
    wait_until(lambda: node.one("SELECT renewed FROM _rqlite_apps") > beat + 1, "a renewal")
    (first / "done").touch()
    second.wait_log("committed")
    interrupt(node, [second])
    assert second.process.wait(PATIENCE) == 125 and stored(wiki) == {"app.db": [1]}


@pytest.mark.exhaustive
@pytest.mark.parametrize("outage", ["freeze", "restart"])
def test_an_interrupted_job_is_not_run_again_because_another_was_waiting(wiki, node, outage):
    first = create(wiki).start(*PROGRAM, flags=[*LEASE, "--priority", "9"])
    first.wait_log("committed")
    second = wiki.host().start(SQLITE3, "data/app.db", "INSERT INTO t VALUES(2)", flags=LEASE)
    wait_until(lambda: f"process {second.process.pid}" in wiki.operator.run(flags=["--status"]).stdout, "the second launcher's report")
    if outage == "freeze":
        node.freeze()
        first.wait_log("stopped the program")
        node.wake()
    else:
        interrupt(node, [first])
    wait_until(lambda: first.process.poll() is not None or count([first], "committed") > 1, "the launcher to decide")
    assert first.process.poll() == 125 and "is not run again" in first.log()
    assert second.process.wait(PATIENCE) == 0 and stored(wiki) == {"app.db": [1, 2]}


@pytest.mark.soak
def test_a_job_that_is_repeated_after_the_waiting_one_has_failed_fails_too(wiki, node):
    first = create(wiki).start("sh", "-c", "echo started >&2; until test -e done; do sleep 0.1; done", flags=LEASE)
    first.wait_log("started")
    second = wiki.host().start("false", flags=LEASE)
    wait_until(lambda: f"process {second.process.pid}" in wiki.operator.run(flags=["--status"]).stdout, "the second launcher's report")
    interrupt(node, [first])
    (first / "done").touch()
    assert first.process.wait(PATIENCE) == 125 and "done twice" in first.log()
    assert second.process.wait(PATIENCE) == 1


@pytest.mark.soak
@pytest.mark.exhaustive("standby")
@pytest.mark.parametrize("sign", ["standby", "http", "health", "systemd"])
def test_a_service_outlasts_three_outages(wiki, node, sign):
    flags = {"http": ["--http", f"127.0.0.1:{free_ports(1)[0]}"], "health": ["--health", "true"]}.get(sign, [])
    hosts = [create(wiki).start(*PROGRAM, flags=[*LEASE, *flags], is_service=sign == "systemd")]
    hosts[0].wait_log("committed")
    if sign == "standby":
        hosts.append(wiki.host().start(*PROGRAM, flags=LEASE))
        wait_until(lambda: f"process {hosts[1].process.pid}" in wiki.operator.run(flags=["--status"]).stdout, "the standby's report")
    for _ in range(3):
        starts = count(hosts, "committed")
        interrupt(node, hosts)
        wait_until(lambda starts=starts: count(hosts, "committed") > starts, "the service to restart")
    assert [host.process.poll() for host in hosts] == [None] * len(hosts)
