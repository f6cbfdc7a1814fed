"""deploy/grafana: the rules and the dashboard's queries, run by promtool on what real nodes say."""
import json
import os
import re
import subprocess
import sys
import time

import pytest
import toolbox
from conftest import ROOT, wait_until
from test_healing import begin, tamper, wait_healed, write  # noqa: F401 (tamper is a fixture)

sys.path.insert(0, os.path.join(ROOT, "tests", "lib"))
from prom import Page  # noqa: E402

ALERTS = os.path.join(ROOT, "deploy", "grafana", "alerts.yml")
MINUTES = 45  # longer than any rule waits


def read(*path):
    with open(os.path.join(ROOT, *path), encoding="utf-8") as f:
        return f.read()


def promtool(*args, text=None):
    done = subprocess.run([toolbox.debian_program("promtool", "promtool", "prometheus"), *args], input=text, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False, timeout=300)
    return done.returncode, done.stdout


def queries():
    """Those of the dashboard, as Grafana would send them."""
    found = [t["expr"] for p in json.loads(read("deploy", "grafana", "dashboard.json"))["panels"] for t in p["targets"]]
    return [q.replace("$namespace", ".*").replace("$job", "rqlite").replace("$__rate_interval", "5m") for q in found]


def names_in(text):
    return set(re.findall(r"\b(?:rqlite|process)_\w+", text))


def scrape(nodes):
    """instance -> samples; None for who does not answer."""
    return {n.id: Page(n.get("/metrics").text).samples if n.alive() else None for n in nodes}


def series(before, after):
    """Many scrapes out of two: counters go on as they did between them, each minute, and the rest stays as it was last."""
    used, rows, now = names_in(read(ALERTS) + " ".join(queries())), [], time.time()
    for instance, samples in after.items():
        where = 'job="rqlite",instance="%s"' % instance
        rows.append({"series": "up{%s}" % where, "values": "%d+0x%d" % (samples is not None, MINUTES)})
        for (name, labels), value in (samples or {}).items():
            if name not in used:
                continue
            step = value - (before[instance] or {}).get((name, labels), 0) if name.endswith(("_total", "_bucket", "_count")) else 0
            if name.endswith(("_timestamp_seconds", "_time_seconds")) and value:  # promtool's time begins at 0
                value, step = 1, 60 * (name.endswith("_timestamp_seconds") and now - value < 600)
            rows.append({"series": "%s{%s}" % (name, ",".join([where] + ["%s=%s" % (k, json.dumps(v)) for k, v in labels])),
                         "values": "%f+%fx%d" % (value, step, MINUTES)})
    return rows


def holds(directory, rows, *conditions):
    """Each of these queries has a result at the end."""
    tests = [{"expr": "count(%s) > bool 0" % c, "eval_time": "%dm" % MINUTES, "exp_samples": [{"labels": "{}", "value": 1}]}
             for c in conditions]
    path = os.path.join(directory, "promtool.yml")
    with open(path, "w", encoding="utf-8") as f:
        json.dump({"rule_files": [ALERTS], "tests": [{"interval": "1m", "input_series": rows, "promql_expr_test": tests}]}, f)
    status, said = promtool("test", "rules", path)
    assert status == 0, said


def firing(*names):
    return ['ALERTS{alertname="Rqlite%s", alertstate="firing"}' % n for n in names]


def silent(but=()):
    """The machine that runs the tests may be slow or full, whatever the cluster does."""
    but = ["Rqlite" + n for n in (*but, "DiskSlow", "DiskFills", "SlowQueries")]
    return 'absent(ALERTS{alertname!~"%s"})' % "|".join(but)


@pytest.mark.exhaustive
def test_the_rules_are_sound_and_each_is_explained():
    status, said = promtool("check", "rules", ALERTS)
    assert status == 0, said
    operations = read("docs", "operations.md")
    assert [n for n in re.findall(r"alert: (\w+)", read(ALERTS)) if "`%s`" % n not in operations] == []


def backup_flags(directory, interval):
    path = os.path.join(directory, "backup.json")
    with open(path, "w", encoding="ascii") as f:
        json.dump({"version": 1, "type": "file", "interval": interval,
                   "sub": {"dir": os.path.join(directory, "backups"), "name": "db.gz"}}, f)
    return ["-auto-backup", path]


@pytest.mark.soak
def test_a_cluster_that_is_well_fills_each_panel_and_fires_nothing_until_it_loses_nodes(cluster, directory):
    promtool("--version")
    calm = ["-raft-heartbeat-timeout", "5s", "-raft-election-timeout", "5s", "-raft-leader-lease-timeout", "5s"]
    cluster.start(3, *calm, *backup_flags(directory, "200ms"))
    leader = cluster.leader()
    leader.execute("CREATE TABLE t (a)")
    wait_until(lambda: Page(leader.get("/metrics").text).get("rqlite_backups_total"), "a backup", pause=0.05)
    wait_until(lambda: all("rqlite_cluster_spare_voters 1" in n.get("/metrics").text for n in cluster.nodes), "a spare voter")
    before = scrape(cluster.nodes)
    leader.execute("INSERT INTO t VALUES (1)")
    cluster.wait_same("SELECT * FROM t")
    well = scrape(cluster.nodes)
    rows = series(before, well)
    holds(directory, rows, silent(but=["LeaderChangesOften"]), *queries())

    page = leader.get("/metrics").text
    status, said = promtool("check", "metrics", text=page)  # those of /debug/vars have the reference's names
    assert status in (0, 3) and not [line for line in said.splitlines() if not line.startswith("rqlite_vars_")], said
    known = {name for name, _ in Page(page).samples} | set(re.findall(r'"(rqlite_(?:restore|tls|cluster_certificate)_\w+)"', read("gateway", "rqlite", "metrics.c")))
    assert names_in(read(ALERTS)) - known == set()

    cluster.follower().stop()
    wait_until(lambda: Page(cluster.leader().get("/metrics").text).total("rqlite_raft_peer_connected") == 1, "a member that is missed")
    wait_until(lambda: Page(cluster.leader().get("/metrics").text).get("rqlite_cluster_spare_voters") == 0, "no spare voter")
    one_down, missed = scrape(cluster.nodes), ["NodeDown", "MemberUnreachable", "NoSpareVoter"]
    holds(directory, series(one_down, one_down), *firing(*missed), silent(but=missed))

    last = cluster.follower()
    cluster.leader().kill()
    last.kill().launch()
    wait_until(lambda: answers(last), "a node that is alone", pause=0.05)
    alone = scrape(cluster.nodes)
    holds(directory, series(alone, alone), *firing("NoLeader", "NodeNotReady", "BackupTooOld"))


def answers(node):
    try:
        return "rqlite_store_ready 0" in node.get("/metrics").text
    except OSError:
        return False


@pytest.mark.soak
def test_a_replica_that_differed_is_told_of(cluster, directory, tamper):  # noqa: F811
    promtool("--version")
    begin(cluster, flags=tamper.flags)
    bad, before = cluster.follower(), scrape(cluster.nodes)
    tamper(cluster, bad, 7)
    write(cluster, "UPDATE t SET x = x + 1")
    bad.wait_log("its database is rebuilt")
    wait_healed(cluster, *cluster.nodes)
    told = ['ALERTS{alertname="RqliteReplicaDiffered", instance="%s"}' % n.id for n in cluster.nodes]
    # Where a third voter is late with its opinion, it heals without having been outvoted.
    holds(directory, series(before, scrape(cluster.nodes)),
          *(t if "other data than the majority" in n.log() else "absent(%s)" % t for t, n in zip(told, cluster.nodes)))


@pytest.mark.soak
def test_each_other_rule_fires_at_what_it_is_for(directory):
    """Made-up figures, for what takes a broken machine."""
    def row(name, values, labels=""):
        return {"series": '%s{job="rqlite",instance="1"%s}' % (name, labels), "values": "%sx%d" % (values, MINUTES)}
    execute = ',endpoint="/db/execute"'
    rows = [row("rqlite_" + n, "1+0") for n in ("replica_split", "replica_healing", "backup_consecutive_failures", "restore_failed",
                                                "store_full", "disk_damaged_places_total", "raft_pending_entries", "cluster_split",
                                                "cluster_wrong_clocks", "cluster_certificate_remaining_seconds",
                                                "tls_certificate_expiry_timestamp_seconds")]
    rows += [row("rqlite_" + n, "0+1") for n in ("raft_leader_changes_total", "raft_skipped_entries", "snapshots_failed_total")]
    rows += [row("rqlite_raft_state", "1+0", ',state="Leader",copy="%d"' % i) for i in range(2)]
    rows += [row("rqlite_raft_peer_lag_entries", "9000+0", ',peer="2"'), row("rqlite_raft_peer_connected", "1+0", ',peer="2"'),
             row("rqlite_raft_apply_lag_seconds", "60+0"), row("rqlite_sqlite_db_bytes", "1e9+0"),
             row("rqlite_disk_free_bytes", "5e8+0"), row("rqlite_sqlite_room_bytes", "2e8+0"),
             row("rqlite_http_requests_total", "0+9", execute + ',code="2xx"'), row("rqlite_http_requests_total", "0+1", execute + ',code="5xx"')]
    for name, labels in (("wal_sync", ""), ("http_request", execute)):
        rows += [row("rqlite_%s_duration_seconds_bucket" % name, "0+%d" % n, labels + ',le="%s"' % le)
                 for le, n in (("1", 9), ("2.5", 10), ("+Inf", 10))]
    holds(directory, rows, *firing(
        "SeveralLeaders", "LeaderChangesOften", "MemberLags", "AppliesLate", "ReplicasDiffer", "HealingTakesLong", "EntrySkipped",
        "BackupFails", "RestoreFailed", "Full", "DiskFills", "DatabaseOutgrowsItsRoom", "DiskDamaged", "DiskSlow", "SnapshotsFail",
        "SlowQueries", "RequestsFail", "ClusterSplit", "ClockWrong", "CertificateExpiresSoon", "CertificateExpires"))


@pytest.mark.soak
def test_a_cluster_whose_targets_vanish_is_missed(directory):
    def up(job, values):
        return {"series": 'up{job="%s",instance="1"}' % job, "values": values}
    holds(directory, [up("other", "1x%d" % MINUTES)], *firing("TargetsGone"))
    holds(directory, [up("rqlite-a", "1x5 stale"), up("rqlite-b", "1x%d" % MINUTES)],
          'ALERTS{alertname="RqliteTargetsGone", job="rqlite-a"}', 'absent(ALERTS{alertname="RqliteTargetsGone", job!="rqlite-a"})')


def test_no_backup_at_all_is_not_green():
    panel, = (p for p in json.loads(read("deploy", "grafana", "dashboard.json"))["panels"] if p["title"] == "Not backed up for")
    assert panel["fieldConfig"]["defaults"]["thresholds"]["steps"][0] == {"color": "red", "value": None}  # that of no value


@pytest.mark.exhaustive
def test_restarts_do_not_hide_that_rare_backups_are_missed(directory):
    """One in three days is wanted, none is taken, and the node is restarted every other day."""
    def row(name, values):
        return {"series": name + '{job="rqlite",instance="1"}', "values": values}
    rows = [row("rqlite_backup_last_success_timestamp_seconds", "0x2304"), row("rqlite_backup_interval_seconds", "259200x2304"),
            row("process_start_time_seconds", " ".join("%dx575" % (day * 86400) for day in range(0, 8, 2)))]
    tests = [{"expr": "count(%s)" % firing("BackupTooOld")[0], "eval_time": when, "exp_samples": [{"labels": "{}", "value": 1}] * n}
             for when, n in (("5d", 0), ("7d", 1))]
    path = os.path.join(directory, "promtool.yml")
    with open(path, "w", encoding="utf-8") as f:
        json.dump({"rule_files": [ALERTS], "evaluation_interval": "6h",
                   "tests": [{"interval": "5m", "input_series": rows, "promql_expr_test": tests}]}, f)
    status, said = promtool("test", "rules", path)
    assert status == 0, said


@pytest.mark.exhaustive
def test_each_sign_of_lasting_overload_fires_the_alert_and_a_spike_does_not(directory):
    signs = {"write_backlog_delay_seconds": "3+0", "sqlite_read_queue_delay_seconds": "3+0", "raft_apply_backlog_seconds": "30+0",
             "write_backlog_abandoned_total": "0+600", "sqlite_reads_abandoned_total": "0+600"}
    rows = [{"series": 'rqlite_%s{job="rqlite",instance="%s"}' % (name, instance), "values": values} for name, lasting in signs.items()
            for instance, values in ((name, "%sx%d" % (lasting, MINUTES)), ("spike", "0+0x%d %sx1" % (MINUTES - 2, lasting)))]
    alert = 'ALERTS{alertname="RqliteOverloaded", alertstate="firing", instance="%s"}'
    holds(directory, rows, *(alert % name for name in signs), "absent(%s)" % (alert % "spike"))
