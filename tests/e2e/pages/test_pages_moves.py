"""Which host runs the application: --move-to, --priority, and the record of each change."""
import json
import os
import random
import re
import signal
import subprocess
from pathlib import Path

import directory_hosts
import pytest
from conftest import E2E, PATIENCE, wait_until
from test_healing import build_library
from pages_hosts import PYTHON, SHORT_LEASE, USER, empty_site, site  # noqa: F401 (fixtures)

LEASE = "--lease", "10s"


@pytest.fixture
def named(site):
    """Each launcher that start() starts takes its directory's name for that of its host."""
    library = build_library("host_name", site.directory)
    site.env["LD_PRELOAD"] = " ".join(filter(None, [site.env.get("LD_PRELOAD"), str(library)]))
    return site


def name(host):
    return host.directory.name


def start(host, *words, flags=(), domain=""):
    host.site.env["HOST_NAME"] = name(host) + domain
    return host.start(*words, flags=[*LEASE, *flags])


def status(site):
    return json.loads(site.operator.run(flags=["--status", "--json"]).stdout)["applications"][0]


def wait_ready(*hosts):
    wanted = {f"process {host.process.pid}" for host in hosts}
    wait_until(lambda: wanted <= {each["host"].split(", ")[1] for each in status(hosts[0].site)["standbys"] if each["ready"]},
               "ready standbys")
    return hosts


def move(site, target, **options):
    return site.operator.run(flags=["--move-to", target], **options).stderr


def start_move(site, target):
    site.processes.append(subprocess.Popen(site.operator.command((), ["--move-to", target]), cwd=site.operator.directory, text=True,
                                           stderr=subprocess.PIPE, start_new_session=True, **USER))
    return site.processes[-1]


def history(node):
    rows = node.query("SELECT serial FROM _rqlite_terms WHERE token < 0 ORDER BY serial ->> 'number'")
    return [json.loads(text) for text, in rows]


def test_a_move_reaches_the_named_host_and_the_former_owner_stands_by(named, node):
    owner = start(named.create())
    owner.connect("INSERT INTO t VALUES(1)")
    other, target = wait_ready(start(named.host(), flags=["--priority", "5"]), start(named.host(), domain=".example.com"))
    assert f"app.db runs on {name(target)}.example.com, process" in move(named, name(target).upper())
    assert status(named)["owner"].startswith(name(target))
    target.connect("INSERT INTO t VALUES(2)")
    assert re.search(rf"took over app.db from {name(owner)}, process {owner.process.pid}, after \d\.\d s without an owner: it was moved", target.log())
    owner.wait_log(f"stopped the program, and standing by: it was moved to {name(target)}")
    wait_ready(owner)
    move(named, name(owner))
    assert owner.connect()("SELECT v FROM t") == [(1,), (2,)] and "took over" not in other.log()
    assert [(each["host"].split(",")[0].split(".")[0], each["reason"], each["planned"]) for each in history(node)[-2:]] == [
        (name(host), "it was moved with --move-to", 1) for host in (target, owner)]


@pytest.mark.soak
def test_a_move_that_cannot_succeed_stops_nothing(named):
    owner = named.create()
    assert "has no owner" in move(named, "nowhere", status=125)
    db = start(owner).connect()
    standby, = wait_ready(start(named.host()))
    assert f"no standby on host; nothing was stopped; it has standbys on {name(standby)}" in move(named, "host", status=125)
    assert f"runs on {name(owner)}" in move(named, name(owner))
    twin = named.host()
    wait_ready(twin.start(flags=LEASE))
    assert "several standbys" in move(named, name(standby), status=125)
    # The roster still lists a standby that has just stopped responding.
    standby.process.send_signal(signal.SIGSTOP)
    assert "nothing was stopped" in move(named, f"{name(standby)}, process {standby.process.pid}", status=125)
    standby.process.send_signal(signal.SIGCONT)
    wait_ready(standby)
    db("INSERT INTO t VALUES(1)")
    assert "stopping" not in owner.log()


@pytest.mark.exhaustive
def test_the_request_of_a_killed_command_expires(named, node):
    owner = start(named.create())
    db = owner.connect()
    standby, = wait_ready(start(named.host()))
    standby.process.send_signal(signal.SIGSTOP)
    command = start_move(named, name(standby))
    wait_until(lambda: "successor" in history(node)[-1], "the request")
    command.kill()
    node.write("UPDATE _rqlite_terms SET serial = json_set(serial, '$.void_at', unixepoch() - 1) WHERE token < 0")
    requested = history(node)[-1]["state"]
    standby.process.send_signal(signal.SIGCONT)
    wait_until(lambda: history(node)[-1]["state"] < requested, "the request to be dropped")
    db("INSERT INTO t VALUES(1)")
    assert "stopping" not in owner.log()


@pytest.mark.soak
def test_a_move_waits_for_the_programs_last_files_and_for_its_health(named):
    wiki = directory_hosts.use_directory(named)
    script = 'trap "sleep 1; echo saved > data/state; exit" TERM; touch started; while :; do sleep .05; done'
    flags = "--health", "test -e started -a ! -e sick", "--health-timeout", "300ms"
    owner = start(directory_hosts.create(wiki), "sh", "-c", script, flags=flags[:2])
    wait_until((owner / "started").exists, "the program")
    standby, = wait_ready(start(wiki.host(), "sh", "-c", script, flags=flags))
    (standby / "sick").touch()
    error = move(wiki, name(standby), status=125)
    assert "never passed its health check" in error or "failed its health check" in error or "has taken over" in error
    assert (standby / "data/state").read_text() == "saved\n"


@pytest.mark.soak
def test_an_owner_refuses_a_move_that_would_lose_files(named):
    wiki = directory_hosts.use_directory(named)
    owner, flags = directory_hosts.create(wiki), ["--max-size", "100KB"]
    db = start(owner, flags=flags).connect()
    standby, = wait_ready(start(wiki.host(), flags=flags))
    directory_hosts.shell(db, "head -c 200000 /dev/zero > large")
    wait_until(lambda: wiki.operator.run(flags=["--status", "--check"], status=None).returncode, "the failure to show")
    assert "changes that it cannot replicate" in move(wiki, name(standby), status=125)
    directory_hosts.shell(db, "mv large small; truncate -s 1 small; sync small")
    wait_until(lambda: "runs on" in move(wiki, name(standby), status=None), "the move")
    assert (standby / "data/small").stat().st_size == 1


def move_under_load(site, n_moves):
    seed = int(os.environ.get("SEED") or random.randrange(1 << 30))
    print(f"SEED={seed}")
    choose, log = random.Random(seed), site.directory / "events"
    log.touch()
    log.chmod(0o666)
    words = PYTHON, "-S", site.install(Path(E2E, "pages", "counter.py")), site.database, log

    def events():
        return [(event, int(value), float(at)) for event, value, at in map(str.split, log.read_text().splitlines())]

    def wait_for_commit():
        before = len(events())
        wait_until(lambda: any(event == "commit" for event, _, _ in events()[before:]), "a commit")

    first = site.create() if site.files else directory_hosts.create(site)
    hosts = [start(host, *words, flags=SHORT_LEASE) for host in (first, site.host(), site.host())]
    pauses = []
    for number in range(n_moves):
        wait_for_commit()
        owner = wait_until(lambda: next((host for host in hosts if status(site)["owner"] == f"{name(host)}, process {host.process.pid}"), None), "an owner")
        target, _ = wait_ready(*choose.sample([host for host in hosts if host is not owner], 2))
        n_stops = owner.log().count("stopping the program")
        command = start_move(site, name(target))
        if number % 5 == 1:
            victim = (owner, target)[number // 5 % 2]
            wait_until(lambda: owner.log().count("stopping the program") > n_stops, "the move to begin")  # noqa: B023
            victim.crash()
            start(victim, *words, flags=SHORT_LEASE)
        error = command.communicate(timeout=PATIENCE)[1]
        if number % 5 != 1:
            assert command.returncode == 0 and status(site)["owner"].startswith(name(target)), error
            wait_for_commit()
            last = max(i for i, (event, _, _) in enumerate(events()) if event == "start")
            pauses.append(events()[last][2] - events()[last - 1][2])
    wait_for_commit()
    acknowledged = 0
    for event, value, _ in events():
        assert event != "overlap"
        # A commit may be stored without being acknowledged.
        assert value >= acknowledged if event == "start" else value == acknowledged + 1
        acknowledged = value
    print(f"from the last commit to the next program's first read: median {sorted(pauses)[len(pauses) // 2]:.3f} s, longest {max(pauses):.3f} s")


@pytest.mark.soak
@pytest.mark.parametrize(("mode", "n_moves"), [("dir", 7), ("dir", 100), ("db", 100)])
def test_moves_under_load_lose_no_commit_and_never_run_two_programs(named, mode, n_moves):
    move_under_load(directory_hosts.use_directory(named) if mode == "dir" else named, n_moves)


@pytest.mark.soak
def test_the_ready_standby_with_the_highest_priority_takes_over(named):
    owner = start(named.create())
    owner.connect()
    low, high, middle = wait_ready(*(start(named.host(), flags=["--priority", each]) for each in ("-1", "7", "0")))
    for leaving, arriving in (owner, high), (high, middle), (middle, low):
        leaving.stop()
        arriving.connect()
        assert f"from {name(leaving)}, process {leaving.process.pid}, after" in arriving.log()
        assert "without an owner: the launcher was stopped with SIGTERM" in arriving.log()
    db = low.connect()
    wait_ready(start(high, flags=["--priority", "7"]))
    db("INSERT INTO t VALUES('nothing moves back')")


@pytest.mark.soak
def test_lower_priorities_keep_their_order_when_the_highest_fails_with_the_owner(named, node):
    owner = start(named.create())
    owner.connect()
    _, high, middle = wait_ready(*(start(named.host(), flags=["--priority", each]) for each in ("-1", "7", "0")))
    high.crash()
    owner.crash()
    middle.connect()
    assert "without an owner: the owner's lease expired" in middle.log()
    assert history(node)[-1]["down_ms"] >= 10000 and not history(node)[-1]["planned"]


@pytest.mark.parametrize(("script", "code", "reason"), [("exit 3", 3, "the program exited with status 3"),
                                                        ("kill -9 $$", -9, "the program was killed by signal 9 (Killed)")])
def test_the_programs_end_is_logged_and_is_the_reason_for_the_next_owner(site, node, script, code, reason):
    host = site.create()
    assert host.run("sh", "-c", script, status=code).stderr == f"rqlite-run: {reason}\n"
    assert host.run("true").stderr == ""
    assert [(each["reason"], each["planned"]) for each in history(node)] == [
        ("the application was created", 1), ("the import had finished", 1), (reason, 0)]


@pytest.mark.exhaustive
def test_only_the_latest_terms_are_kept(site, node):
    host = site.create()
    for _ in range(11):
        host.run("true")
    assert [each["number"] for each in history(node)] == list(range(3, 13))


@pytest.mark.exhaustive
def test_a_signal_to_the_owner_warns_if_no_standby_is_ready(site, node):
    owner = site.create().start()
    owner.connect()
    standby, = wait_ready(site.host().start())
    standby.crash()
    node.write("UPDATE _rqlite_apps SET standbys = json_set(standbys, '$[0].lag_ms', -1)")
    owner.stop()
    assert "no standby is ready, so app.db is down until" in owner.log()


@pytest.mark.exhaustive
def test_a_standby_logs_that_the_cluster_is_back(site, node):
    site.create().start().connect()
    standby, = wait_ready(site.host().start(flags=["--timeout", "0"]))
    node.kill()
    standby.wait_log("waiting for the cluster")
    node.start()
    standby.wait_log("the cluster is available again")


@pytest.mark.parametrize("value", ["high", "1.5", "1001"])
def test_an_invalid_priority_is_refused(empty_site, value):
    empty_site.operator.ports = [1]
    assert "--priority must be an integer" in empty_site.operator.run("true", flags=["--priority", value], status=125).stderr
