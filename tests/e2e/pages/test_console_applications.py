"""The console's Applications tab in a browser."""
import pytest
from conftest import wait_until
from directory_hosts import create, shell, wiki  # noqa: F401 (fixture)
from pages_hosts import empty_site, site  # noqa: F401 (fixtures)
from test_console import browser, one_browser, start_with_user  # noqa: F401 (fixtures)

pytestmark = pytest.mark.exhaustive
MARKUP = "<img src=x><b>bold"


def text_of(browser, selector):
    return browser.driver.execute_script("return document.querySelector(arguments[0])?.innerText ?? ''", selector)


def wait_text(browser, selector, *texts):
    wait_until(lambda: all(text in text_of(browser, selector) for text in texts), f"{texts} in {selector}", pause=0.3)


@pytest.mark.soak
def test_the_tab_shows_owner_standbys_size_problems_and_history(wiki, node, browser):
    browser.open(node, "applications")
    wait_text(browser, "#applications-note", "no applications")
    assert not browser.id("tab-applications").is_displayed()
    owner = create(wiki).start(flags=["--max-size", "1MB"])
    shell(owner.connect(), f"head -c 850000 /dev/zero > '{MARKUP}'")
    standby = wiki.host()
    standby.outside("sh", "-c", "mkdir -p data-rqlite/set-aside-1; echo x > data-rqlite/set-aside-1/old")
    standby.start(flags=["--lease", "2s", "--priority", "7"])
    node.execute(["UPDATE _rqlite_terms SET serial = json_set(serial, '$.host', ?) WHERE token < 0 AND serial ->> 'number' = 1", MARKUP])
    browser.driver.get("about:blank")
    browser.open(node).wait("#tab-applications:not([hidden])")[0].click()
    wait_text(browser, ".application header", "wiki", "running", f"process {owner.process.pid}")
    wait_text(browser, ".standbys", f"process {standby.process.pid}\tready\t0.", "\t7")
    wait_text(browser, ".size", "850 kB", "85 % of 1.0 MB")
    wait_text(browser, ".problems", "near_size_limit", f"the largest is {MARKUP}", "To do: shrink", "files_set_aside")
    wait_text(browser, ".history", "the import had finished", MARKUP)
    assert not browser.all("#applications :is(img, b, button, input, a)")
    browser.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {"width": 360, "height": 800, "deviceScaleFactor": 1, "mobile": False})
    width = browser.driver.execute_script("return document.documentElement.scrollWidth")
    browser.driver.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})
    assert width <= 360
    standby.crash()
    wait_text(browser, ".standbys", "None.")
    assert "files_set_aside" not in text_of(browser, ".problems")
    owner.stop()
    wait_text(browser, ".application header", "no owner")
    assert "near_size_limit" not in text_of(browser, ".problems")


@pytest.mark.soak
def test_the_tab_reads_tables_of_the_last_release_and_corrects_a_wrong_clock(site, node, browser):
    site.create()
    node.execute("ALTER TABLE _rqlite_apps DROP COLUMN reports", "ALTER TABLE _rqlite_apps DROP COLUMN standbys", "DELETE FROM _rqlite_terms",
                 "UPDATE _rqlite_apps SET lease_ms = 3000, renewed = unixepoch() - 3600")
    browser.open(node, "applications")
    wait_text(browser, ".application", "no owner", "8.2 kB", "None recorded.")
    wait_until(lambda: node.execute("UPDATE _rqlite_apps SET renewed = renewed + 1") and "running" in text_of(browser, ".application header"),
               "renewals to count", pause=1)
    wait_text(browser, ".application header", "no owner")


@pytest.mark.soak
def test_the_tab_names_the_permission_that_it_needs(node, browser, directory):
    start_with_user(node, directory, "eve", "status", "ui")
    browser.expect("status of 40")
    browser.driver.get(f"http://eve:secret@127.0.0.1:{node.http}/console/#applications")
    wait_text(browser, "#applications-note", "needs the query permission")
