"""Which certificates raise a warning or an alert: bundles, start dates and short lifetimes."""
import json
import re
import subprocess
import time
from pathlib import Path

import pytest
import toolbox
from certificates import Authority, bundle
from conftest import ROOT, wait_until

HOUR, DAY = 3600, 86400


def listed(node):
    return [each["subject"] for each in node.get("/status").json["certificates"] if "obsolete" not in each]


def test_an_expired_authority_counts_only_if_it_is_needed(node, directory):
    ca, other = Authority(directory), Authority(directory, "other")
    pair, old_ca, old_other = ca.issue("node", days=10), ca.expired_copy(), other.expired_copy()
    path = bundle(f"{directory}/bundle.pem", old_other, old_ca, ca.cert)
    node.start("-node-cert", pair.cert, "-node-key", pair.key, "-node-ca-cert", path)
    assert listed(node) == ["/CN=node", "/CN=ca"] and " expired at" not in node.log()
    for name in "expiry_timestamp_seconds", "obsolete":
        assert re.search(rf'^rqlite_tls_certificate_{name}{{.*"/CN=other".*}} [1-9]', node.get("/metrics").text, re.M)
    wait_until(lambda: round(node.get("/status").json["store"].get("health", {}).get("certificate_seconds", 0) / DAY) == 10, "10 days")

    bundle(path, old_other, old_ca, other.cert)
    wait_until(lambda: listed(node) == ["/CN=ca", "/CN=node", "/CN=other"], "the node's own expired authority")
    bundle(path, old_other)
    wait_until(lambda: listed(node) == ["/CN=other", "/CN=node"], "the only authority")


def test_a_certificate_that_is_not_valid_yet_is_reported(node, directory):
    ca, start = Authority(directory), int(time.time()) + DAY
    pair = ca.issue("node")
    node.start("-node-cert", pair.cert, "-node-key", pair.key, "-node-ca-cert", ca.cert)
    assert "not valid before" not in node.log()
    ca.issue("early", days=20, start=time.strftime("%Y%m%d%H%M%SZ", time.gmtime(start))).install(pair)
    date = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(start))
    node.wait_log(f"certificate /CN=early in {pair.cert} is not valid before {date}")
    assert node.get("/status").json["certificates"][0]["starts"] == date
    assert re.search(rf'^rqlite_tls_certificate_start_timestamp_seconds{{.*"/CN=early".*}} {start}$', node.get("/metrics").text, re.M)


@pytest.mark.soak
def test_the_alerts_allow_for_a_certificates_lifetime(tmp_path):
    soon, critical, now = "RqliteCertificateExpiresSoon", "RqliteCertificateExpires", 600
    obsolete = (-100 * DAY, 365 * DAY)
    cases = {  # the time left and the lifetime of each certificate; an older node reports no lifetime
        "fresh": ([(23 * HOUR, DAY), (300 * DAY, 365 * DAY)], []),
        "fresh-in-a-bundle": ([(23 * HOUR, DAY), obsolete], []),
        "overdue": ([(5 * HOUR, DAY)], [soon]),
        "late": ([(2 * HOUR, DAY)], [soon, critical]),
        "expired": ([(-HOUR, DAY)], [soon, critical]),
        "beside-a-fresh-one": ([(23 * HOUR, DAY), (20 * DAY, 365 * DAY)], [soon]),
        "yearly": ([(2 * DAY, 365 * DAY)], [soon, critical]),
        "older-node": ([(23 * HOUR, None)], [soon, critical])}
    series, expected = {}, []
    for case, (certificates, alerts) in cases.items():
        series[f'rqlite_cluster_certificate_remaining_seconds{{namespace="{case}"}}'] = certificates[0][0]
        series[f'rqlite_run_problem{{namespace="{case}",problem="certificate_expiring",level="warning"}}'] = 1
        for i, (left, lifetime) in enumerate(certificates):
            name = f'rqlite_tls_certificate_%s{{namespace="{case}",fingerprint="{i}"}}'
            series[name % "expiry_timestamp_seconds"] = now + left
            if lifetime:
                series[name % "start_timestamp_seconds"] = now + left - lifetime
            if (left, lifetime) == obsolete:
                series[name % "obsolete"] = 1
        expected += [(alert, case) for alert in alerts] + [("RqliteRunWarning", case)] * bool(alerts)
    for case, share in ("own-fresh", 0.9), ("own-overdue", 0.2):
        series[f'rqlite_run_problem{{namespace="{case}",problem="launcher_certificate_expiring",level="warning"}}'] = 1
        series[f'rqlite_run_certificate_lifetime_left_ratio{{namespace="{case}"}}'] = share
    series['rqlite_run_problem{namespace="no-nodes",problem="certificate_expiring",level="warning"}'] = 1
    expected += [("RqliteRunWarning", "own-overdue"), ("RqliteRunWarning", "no-nodes")]
    samples = [{"labels": f'{{alertname="{alert}",namespace="{case}"}}', "value": 1} for alert, case in expected]
    rules = [f"{ROOT}/deploy/grafana/{name}.yml" for name in ("alerts", "application-alerts")]
    query = 'count by (alertname, namespace) (ALERTS{alertstate="firing", alertname=~"RqliteCertificate.*|RqliteRunWarning"})'
    Path(tmp_path, "test.yml").write_text(json.dumps({"rule_files": rules, "tests": [{
        "interval": "1m", "input_series": [{"series": name, "values": f"{value}+0x10"} for name, value in series.items()],
        "promql_expr_test": [{"expr": query, "eval_time": f"{now}s", "exp_samples": samples}]}]}))
    done = subprocess.run([toolbox.debian_program("promtool", "promtool", "prometheus"), "test", "rules", tmp_path / "test.yml"],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
