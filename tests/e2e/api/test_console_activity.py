"""The console's Activity tab in a browser."""
from concurrent.futures import ThreadPoolExecutor

import pytest
from activity import ENDLESS_WRITE, listed, wait_listed
from conftest import wait_until
from test_console import browser, one_browser, start_with_user  # noqa: F401

pytestmark = pytest.mark.exhaustive

MARKUP = "<img src=x><b>bold</b>"


def wait_text(browser, name, text):
    wait_until(lambda: browser.driver.execute_script("Activity.poll(false); return $(arguments[0]).innerText.includes(arguments[1])",
                                                     name, text), text)


def test_cancel_button_stops_a_statement(node, browser):
    node.start()
    sql = f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*), '{MARKUP}' FROM n"
    browser.open(node, "activity")
    with ThreadPoolExecutor() as pool:
        read = pool.submit(node.post, "/db/query", [sql])
        wait_text(browser, "running", sql)
        assert not browser.all("#running img, #running b")
        browser.all("#running button")[0].click()
        assert "statement cancelled" in read.result().text
    wait_text(browser, "running-note", "Nothing is running.")


def test_costliest_statements_sort_and_show_plans_as_text(node, browser):
    node.start()
    node.execute(f"CREATE TABLE [{MARKUP}](a)")
    sql = f"DELETE FROM [{MARKUP}] WHERE a = ?"
    node.execute([sql, 1], [sql, 2])
    browser.open(node, "activity").wait("#top summary", 2)
    browser.all("#top-calls button")[0].click()
    browser.wait("#top-calls[aria-sort=descending]")
    assert [cell.text for cell in browser.all("#top td")[:2]] == [sql, "2"]
    browser.all("#top summary")[0].click()
    wait_text(browser, "top", "SCAN " + MARKUP)
    node.query("SELECT 1")
    wait_text(browser, "top", "SELECT ?")
    assert "SCAN" in browser.id("top").text and len(browser.all("#top summary")) == 3
    assert not browser.all("#top img, #top b")
    browser.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {"width": 360, "height": 800, "deviceScaleFactor": 1, "mobile": False})
    width = browser.driver.execute_script("return Math.max(document.documentElement.scrollWidth, $('top').scrollWidth)")
    browser.driver.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})
    assert width <= 360
    browser.id("top-reset").click()
    wait_text(browser, "top-note", "No statements yet.")


@pytest.mark.soak
def test_missing_permission_is_explained(node, browser, directory):
    start_with_user(node, directory, "eve", "query", "ui")
    browser.expect("status of 40")
    browser.driver.get(f"http://eve:secret@127.0.0.1:{node.http}/console/#activity")
    for name, text in [("charts-note", "status permission"), ("top-note", "status permission"),
                       ("running-scope", "your own"), ("running-note", "Nothing is running.")]:
        wait_text(browser, name, text)
    assert not browser.id("top-reset").is_displayed()


@pytest.mark.soak
def test_cancel_in_the_query_tab_stops_a_write(cluster, browser):
    cluster.start(2).leader().execute("CREATE TABLE t(a)")
    node = cluster.follower()
    browser.driver.get(f"http://127.0.0.1:{node.http}/console/")
    wait_until(lambda: browser.id("raft-state").text == "Follower", "the page")
    browser.driver.execute_script("$('limit').selectedOptions[0].value = '1h'; $('sql').value = arguments[0]", ENDLESS_WRITE)
    browser.id("run").click()
    wait_listed(node)
    browser.id("cancel").click()
    wait_until(lambda: not listed(node), "the write to stop")
    assert node.query("SELECT a FROM t") == []
