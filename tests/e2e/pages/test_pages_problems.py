"""Problems of a launcher's own host, and the table that they come from."""
import contextlib
import datetime
import json
import re
import subprocess
import time
from pathlib import Path

import pytest
import toolbox
from conftest import ROOT, wait_until
from directory_hosts import create, shell, stored, use_directory, wiki  # noqa: F401 (fixture)
from pages_hosts import SQLITE3, Failed, empty_site, site  # noqa: F401 (fixtures)
from problem_signals import (LEASE, SAMPLE, exported, filled, listed, metric, mount_small_disk, scrape, start, status, wait_check, wait_end,
                             wait_start)

MODES = pytest.mark.parametrize("has_directory", [False, True], ids=["pages", "dir"])


def imported(site, has_directory):
    return create(use_directory(site)) if has_directory else site.create()


def small_host(request, site):
    host = site.host()
    mount_small_disk(request, host.directory)
    return host


def table(site):
    """Name and level of each problem, from a launcher."""
    host = start(site.create())
    host.connect()
    return [(name, level) for name, level, _ in SAMPLE.findall(scrape(host))]


def test_the_manual_lists_each_problem_with_its_level(site):
    problems = Path(ROOT, "clients/run/README.md").read_text().split("\n### Problems\n")[1]
    assert re.findall(r"^\| `(\w+)` \| (failure|warning) \|", problems, re.MULTILINE) == table(site) != []
    manual = Path(ROOT, "docs/rqlite-run/troubleshooting.md").read_text()
    for alert in re.findall(r"alert: (\w+)", Path(ROOT, "deploy/grafana/application-alerts.yml").read_text()):
        assert f"| `{alert}` |" in manual


@pytest.mark.soak
def test_each_problem_fires_one_alert(site, tmp_path):
    problems = table(site)
    series = [{"series": f'rqlite_run_problem{{instance="{host}",problem="{name}",level="{level}"}}', "values": values}
              for name, level in problems for host, values in (("ill", "1x10"), ("well", "0x10"))]
    series += [{"series": 'rqlite_run_problem{application="single",problem="no_spare_voter",level="warning"}', "values": "1x10"},
               {"series": 'rqlite_run_cluster_voters{application="single"}', "values": "1x10"},
               {"series": "rqlite_run_cluster_voters", "values": "2x10"}]
    expected = [{"labels": f'{{alertname="RqliteRun{level.title()}",instance="ill",problem="{name}"}}', "value": 1} for name, level in problems]
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [f"{ROOT}/deploy/grafana/application-alerts.yml"], "tests": [{
        "interval": "1m", "input_series": series, "promql_expr_test": [
            {"expr": 'count by (alertname, instance, problem) (ALERTS{alertstate="firing"})', "eval_time": "10m", "exp_samples": expected}]}]}))
    done = subprocess.run([toolbox.debian_program("promtool", "promtool", "prometheus"), "test", "rules", tmp_path / "test.yml"],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_a_directory_warns_near_its_limit_and_fails_above_it(wiki):
    owner = start(create(wiki), flags=["--max-size", "1MB"])
    worker = owner.connect()
    shell(worker, "head -c 850000 /dev/zero > first")
    assert "the largest is first" in wait_start(owner, "near_size_limit")["detail"]
    assert (metric(owner, "directory_bytes"), metric(owner, "directory_max_bytes")) == (850000, 1000000)
    assert status(wiki)[0] == 1
    began = datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(seconds=2)
    shell(worker, "head -c 500000 /dev/zero > second")
    found = wait_start(owner, "not_replicating")
    assert found["level"] == "failure" and found["host"].endswith(f"process {owner.process.pid}") and "--max-size" in found["detail"]
    assert began <= datetime.datetime.fromisoformat(found["since"]) <= datetime.datetime.now(datetime.timezone.utc)
    text = wiki.operator.run(flags=["--status", "--check"], status=3).stdout
    assert f"failure not_replicating on {found['host']}, since " in text and f"to do: {found['advice']}" in text
    shell(worker, "rm first")
    wait_end(owner, "near_size_limit")
    wait_end(owner, "not_replicating")
    assert status(wiki)[0] == 1 and len(stored(wiki)["second"]) == 500000


@pytest.mark.exhaustive
@MODES
def test_an_owner_with_a_full_disk_is_a_failure(request, site, has_directory):
    other = imported(site, has_directory)
    owner = start(small_host(request, site))
    worker = owner.connect()
    start(other)
    wait_check(site, 0)
    with filled(owner.directory):
        with pytest.raises(Failed, match="full"):
            worker("INSERT INTO t VALUES(1)")
        wait_start(owner, "owner_disk_full")
        assert status(site)[0] == 3
    wait_end(owner, "owner_disk_full")
    assert status(site)[0] == 0


@pytest.mark.exhaustive
def test_a_full_disk_fails_the_health_check(request, site):
    flags = "--health", "true", "--health-timeout", "1s"
    other = site.create()
    owner = start(small_host(request, site), flags=flags)
    owner.connect("INSERT INTO t VALUES(1)")
    start(other, flags=flags)
    wait_check(site, 0)
    with filled(owner.directory):
        assert other.connect()("SELECT v FROM t") == [(1,)]
        wait_start(owner, "standby_disk_full")
        assert "owner_disk_full has ended" in owner.log()


@pytest.mark.exhaustive
@pytest.mark.parametrize("has_standby", [False, True], ids=["alone", "full-standby"])
def test_a_full_disk_passes_the_health_check_while_no_standby_has_space(request, site, has_standby):
    checks = site.create() / "checks"
    owner = start(small_host(request, site), flags=["--health", f"echo >> {checks}"])
    wait_until(lambda: metric(owner, "healthy"), "a check to pass")
    with contextlib.ExitStack() as stack:
        if has_standby:
            standby = start(small_host(request, site), flags=LEASE)
            wait_check(site, 0)
            stack.enter_context(filled(standby.directory))
            wait_start(standby, "standby_disk_full")
            wait_check(site, 1)
        stack.enter_context(filled(owner.directory, leaving=40000))
        wait_start(owner, "owner_disk_full")
        before = checks.stat().st_size
        wait_until(lambda: checks.stat().st_size >= before + 2, "two more checks")
        assert metric(owner, "healthy") and "health check has failed" not in owner.log() and status(site)[0] == 3


@pytest.mark.soak
@MODES
def test_a_standby_with_a_full_disk_waits_and_is_not_ready(request, site, has_directory):
    owner = imported(site, has_directory).start()
    worker = owner.connect()
    standby = start(small_host(request, site), flags=LEASE)
    wait_check(site, 0)
    with filled(standby.directory, leaving=20000):
        wait_start(standby, "standby_disk_full")
        wait_check(site, 1)
        assert metric(standby, "standby") == 0
        worker("INSERT INTO t VALUES(zeroblob(300000))")
        standby.wait_log("waiting for free disk space")
        worker("INSERT INTO t VALUES('later')")
        time.sleep(9)  # its earlier reports expire
        assert listed(site, "standby_disk_full")
    wait_end(standby, "standby_disk_full")
    wait_check(site, 0)
    owner.stop()
    assert standby.connect()("SELECT length(v) FROM t") == [(300000,), (5,)] and "set-aside" not in standby.log()


@pytest.mark.exhaustive
def test_a_standby_with_a_full_disk_lets_a_ready_one_take_over(request, site):
    owner = site.create().start()
    owner.connect()
    full, ready = start(small_host(request, site), flags=[*LEASE, "--priority", "5"]), site.host().start(flags=LEASE)
    wait_until(lambda: [each["ready"] for each in status(site)[1]["standbys"]] == [True, True], "both standbys", pause=0.3)
    with filled(full.directory):
        wait_until(lambda: [each["priority"] for each in status(site)[1]["standbys"] if each["ready"]] == [0], "one to be ready", pause=0.3)
        owner.stop()
        ready.connect()


@pytest.mark.exhaustive
def test_a_crash_loop_is_a_warning_until_ten_minutes_have_passed(site, node):
    host = site.create()
    for _ in range(2):
        host.run("sh", "-c", "exit 7", status=7)
    assert not listed(site, "frequent_takeovers")
    for _ in range(2):
        host.run("sh", "-c", "exit 7", status=7)
    assert listed(site, "frequent_takeovers")["since"]  # although no launcher runs
    start(host).connect()
    standby = start(site.host())
    wait_until(lambda: "frequent_takeovers" in exported(host), "the owner's metric")
    assert "4 unplanned changes of owner within 10 minutes; the latest: the program exited with status 7" in wait_start(standby, "frequent_takeovers")["detail"]
    found = status(site)[1]
    assert found["owner_count"] == 6 and [each["planned"] for each in found["history"]] == [True, True, False, False, False, False]
    assert metric(host, "owner_changes_total") == 5
    assert metric(host, "owner_change_timestamp_seconds") == datetime.datetime.fromisoformat(found["history"][-1]["at"]).timestamp()
    assert f"{found['owner']}: the program exited with status 7 (unplanned" in host.run(flags=["--status"]).stdout
    node.execute("UPDATE _rqlite_terms SET serial = json_set(serial, '$.at', (serial ->> 'at') - 601) WHERE token < 0")
    wait_end(standby, "frequent_takeovers")
    wait_end(host, "frequent_takeovers")


@pytest.mark.soak
@MODES
def test_a_command_on_a_standby_is_a_warning_that_dies_with_its_launcher(site, has_directory):
    imported(site, has_directory).start().connect()
    standby = start(site.host(), flags=["--lease", "2s"])
    wait_check(site, 0)
    standby.outside(SQLITE3, site.database, "CREATE TABLE IF NOT EXISTS t(v)")
    assert str(standby / site.database) in wait_start(standby, "written_on_standby")["detail"]
    (standby / site.database).unlink()
    wait_end(standby, "written_on_standby")
    standby.outside(SQLITE3, site.database, "CREATE TABLE IF NOT EXISTS t(v)")
    wait_until(lambda: listed(site, "written_on_standby"), "the problem to return", pause=0.3)
    standby.crash()
    wait_until(lambda: not listed(site, "written_on_standby"), "the problem to go", pause=0.3)


@pytest.mark.exhaustive
def test_another_database_is_a_failure_until_the_program_uses_its_own(site):
    host = start(site.create())
    worker = wait_until(host.try_worker, "the program")
    worker.evaluate("connect('other.db')")
    worker("CREATE TABLE t(v)")
    problem = wait_start(host, "unreplicated_database")
    assert "other.db" in problem["detail"] and problem["level"] == "failure"
    host.connect("INSERT INTO t VALUES(1)")
    wait_end(host, "unreplicated_database")


@pytest.mark.soak
def test_a_problem_is_written_once_and_again_if_the_cluster_loses_it(site, node):
    host = site.create()
    (host / "app.db.set-aside-1").write_text("old")
    start(host).connect()
    wait_start(host, "files_set_aside")
    wait_until(lambda: "no_spare_voter" in node.one("SELECT reports FROM _rqlite_apps"), "the cluster's problem")
    before = node.one("SELECT reports FROM _rqlite_apps")
    time.sleep(7)  # two rounds of checks
    assert node.one("SELECT reports FROM _rqlite_apps") == before and "no_spare_voter" not in host.log()
    assert metric(host, "cluster_voters") == 1
    node.execute("UPDATE _rqlite_apps SET reports = NULL")
    wait_start(host, "files_set_aside")


def test_strict_needs_check(empty_site):
    assert "--strict needs" in empty_site.host().run(flags=["--status", "--strict"], status=125).stderr
