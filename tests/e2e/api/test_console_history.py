"""The console's history in a browser, with TLS and a login."""
import json
import ssl
from collections.abc import Iterator
from pathlib import Path

import pytest
from certificates import self_signed
from conftest import Cluster, Node, wait_until
from test_console import Browser, browser, one_browser  # noqa: F401
from wrong_clock import Clock

pytestmark = pytest.mark.exhaustive

SLOW = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) AS payroll, 'secret' FROM n"
# The page's own queries are recent.
OLD_REQUESTS = "return Charts.nodes.map(n => n.points.filter(p => Charts.end - p.at > 540e3).reduce((sum, p) => sum + p.period.requests, 0))"
USERS = [{"username": "root", "password": "pw", "perms": ["all"]},
         {"username": "ana", "password": "pw", "perms": ["ui", "status", "query:orders"]}]


@pytest.fixture
def page(browser: Browser) -> Iterator[Browser]:  # noqa: F811
    browser.driver.execute_cdp_cmd("Security.setIgnoreCertificateErrors", {"ignore": True})
    yield browser
    browser.driver.execute_cdp_cmd("Security.setIgnoreCertificateErrors", {"ignore": False})


def start(cluster: Cluster, directory: str) -> None:
    pair, users = self_signed(directory, "node"), Path(directory, "users.json")
    users.write_text(json.dumps(USERS))
    for i in 1, 2, 3:
        node = cluster.make_node(str(i))
        node.login, node.context = "root:pw", ssl.create_default_context(cafile=pair.cert)
        join = ["-join", f"127.0.0.1:{cluster[1].raft}", "-join-as", "root"] if cluster.nodes else []
        cluster.nodes.append(node.start("-auth", str(users), "-http-cert", pair.cert, "-http-key", pair.key, *join))
    cluster.wait_voters(3)


def show(page: Browser, node: Node, user: str) -> None:
    page.driver.get("about:blank")
    page.driver.get(f"https://{user}:pw@127.0.0.1:{node.http}/console/#activity")
    page.wait("#charts-key [class^=series]", 3)


def test_a_new_page_shows_what_happened_before_a_rolling_restart(cluster: Cluster, page: Browser, clock: Clock, directory: str) -> None:
    start(cluster, directory)
    for _ in range(120):
        cluster[2].query("SELECT 1")
    assert "error" in cluster[2].post("/db/query?db_timeout=1100ms", [SLOW]).text
    for node in cluster.nodes:
        node.restart()
        cluster.leader()
    clock.ahead(9 * 60)
    cluster.follower().restart()
    run = page.driver.execute_script
    for node in cluster.nodes:
        show(page, node, "root")
        events = run("return $('events').innerText")
        assert "slow query" in events and "AS payroll" in events and "root" in events and "secret" not in events
        assert run(OLD_REQUESTS) == [0, 121, 0]
        # Node 2's line in the first chart: its peak is nine minutes old, and its restart is a gap.
        path = run("return document.querySelector('#charts path.series-1').getAttribute('d')")
        x, y = min(([*map(float, p.split())] for p in path.replace("h0", "").replace("L", "M").split("M")[1:]), key=lambda p: p[1])
        assert 60 < x <= 70 and y < 60 and path.count("M") > 1
    wait_until(lambda: "new leader" in run("Activity.poll(true); return $('events').innerText"), "the change of leader")
    assert run("return document.querySelector('#charts .leader-change').getAttribute('d')")
    shown = run("""const p = Charts.nodes[1].points.find(p => p.period.requests);
        Charts.point(1 - (Charts.end - (p.from + p.at) / 2) / Charts.range.ms);
        return ['time', 'strong'].map(tag => $('charts').querySelector(tag).textContent)""")
    assert ":" in shown[0] and float(shown[1]) > 0
    page.all("#charts-range option")[1].click()
    wait_until(lambda: "24 h ago" in run("return $('charts').innerText"), "the day")
    assert run(OLD_REQUESTS) == [0, 121, 0]

    cluster[1].query("SELECT 1 AS payroll")
    wait_until(lambda: "payroll" in run("Activity.poll(false); return $('top').innerText"), "the statement")
    show(page, cluster[3], "ana")
    wait_until(lambda: "does not see" in page.id("top-note").text, "the statistics")
    assert page.id("user").text == "ana" and "payroll" not in page.driver.page_source


def test_a_lone_request_is_a_dot_and_events_show_their_outcome(node: Node, browser: Browser) -> None:  # noqa: F811
    node.start().post("/db/execute", ["CREATE TABLE t(a)", "DROP TABLE missing", "BEGIN", "DROP TABLE t", "ROLLBACK"])
    browser.open(node.restart(), "activity")
    browser.wait("#events .badge.bad")
    run = browser.driver.execute_script
    assert run("return [...$('events').querySelectorAll('.badge')].map(b => b.textContent).filter(t => t.startsWith('schema')).sort()") == [
        "schema change, applied", "schema change, failed", "schema change, rolled back"]
    path, width = run("const p = $('charts').children[2].querySelector('.dots'); return [p.getAttribute('d'), getComputedStyle(p).strokeWidth]")
    assert path.endswith("h0") and "L" not in path and width == "6px"
