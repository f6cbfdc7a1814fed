"""In a browser: the console shows what is true now, and says what to do."""
import json
import os
import re
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from activity import listed, wait_listed
from conftest import wait_until
from test_console import LOST, OPEN, browser, by_console, one_browser, start_with_user  # noqa: F401

pytestmark = pytest.mark.exhaustive

ENDLESS_READ = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*), '%s' FROM n"


def shown(browser, name):
    return browser.driver.execute_script("return $(arguments[0]).checkVisibility() ? $(arguments[0]).innerText : ''", name)


def wait_shown(browser, name, *texts):
    """Polls as the page's timer does, but without its pauses."""
    def check():
        browser.driver.execute_script("pollStatus(); Transaction.check()")
        return all(text in shown(browser, name) for text in texts)
    wait_until(check, " and ".join(texts))


def warnings(browser):
    return browser.driver.execute_script("return [...document.querySelectorAll('#figures .error')].map(p => p.textContent)")


def set_user(directory, name, password, *perms):
    Path(directory, "users.new").write_text(json.dumps([{"username": name, "password": password, "perms": perms}, {"username": "*", "perms": ["ready"]}]))
    os.rename(Path(directory, "users.new"), Path(directory, "users.json"))


def test_status_names_missing_replicas_and_a_lost_majority(cluster, browser):
    browser.expect("ERR_|503")
    leader = cluster.start(3).leader()
    replica = cluster.add("-raft-non-voter")
    browser.open(leader, "status")
    replica.kill()
    wait_shown(browser, "figures", f"Read replica not responding: node {replica.id}.")
    others = [cluster[n] for n in (1, 2, 3) if cluster[n] is not leader]
    for node in others:
        node.kill()
    wait_shown(browser, "figures", "Writes have stopped")
    wait_until(lambda: any(w.startswith("Not responding") and all(node.id in w for node in others) for w in warnings(browser)), "the voters")


@pytest.mark.soak("19")
@pytest.mark.parametrize("stop", [signal.SIGKILL, signal.SIGSTOP])
def test_the_figures_of_a_silent_node_are_marked_as_old(cluster, browser, stop):
    browser.expect("ERR_")
    leader = cluster.start(2).leader()
    browser.open(leader, "status")
    wait_shown(browser, "figures", "Voters")
    leader.process.send_signal(stop)
    wait_shown(browser, "old", "The metrics are old")
    assert (shown(browser, "raft-state"), shown(browser, "leader-id")) == ("unreachable", "unknown")
    assert [a.get_attribute("href").split(":")[-1] for a in browser.all("#old a")] == [f"{cluster[3 - int(leader.id)].http}/console/"]
    if stop == signal.SIGSTOP:
        leader.process.send_signal(signal.SIGCONT)
        wait_until(lambda: not shown(browser, "old"), "fresh figures")


def test_status_warns_of_each_list_in_the_leaders_report(node, browser):
    node.start()
    status = node.get("/status").json
    status["store"]["health"] |= {"full_voters": ["a"], "lagging_voters": ["b", "c"], "wrong_clocks": ["d"]}
    browser.open(node, "backup").driver.execute_script("$('figures').append(healthCard(arguments[0], []))", status)
    assert warnings(browser) == ["Out of space: node a.", "Lagging: node b, c.", "Wrong clock: node d."]


def test_a_double_click_cancels_only_one_statement(node, browser):
    node.start()
    browser.open(node, "activity")
    with ThreadPoolExecutor() as pool:
        reads = [pool.submit(node.post, "/db/query", [ENDLESS_READ % name]) for name in "ab"]
        wait_until(lambda: browser.driver.execute_script("Activity.poll(false); return $('running').querySelectorAll('button').length") == 2, "both")
        label = browser.driver.execute_async_script("""const first = () => $('running').querySelector('button');
            first().click();
            const again = () => first().textContent === 'Cancel' && first().disabled ? setTimeout(again, 10) : (first().click(), arguments[0](first().textContent));
            Activity.refresh('running').then(again)""")
        assert label == "Cancelled"
        wait_until(lambda: len(browser.all("#running button")) == 1 and any(read.done() for read in reads), "one to end")
        [left] = listed(node)
        assert not left.get("cancelled") and not shown(browser, "alert")
        node.ask("DELETE", "/db/activity/" + left["id"])


def test_a_double_click_starts_one_backup(node, browser):
    node.start()
    browser.open(node, "backup")
    assert browser.driver.execute_script("$('backup').click(); $('backup').click(); return $('backup-outcome').textContent") == "Downloading …"
    wait_until(lambda: browser.id("backup").is_enabled(), "the end")
    assert browser.driver.execute_script("return performance.getEntriesByType('resource').filter(e => e.name.includes('db/backup')).length") == 1
    for name in wait_until(lambda: [f for f in os.listdir(browser.downloads) if f.endswith(".sqlite")], "the file"):
        os.remove(Path(browser.downloads, name))


def test_a_refusal_names_the_permission_or_the_password(node, browser, directory):
    browser.expect("403")
    start_with_user(node, directory, "eve", "query", "ui")
    browser.driver.get(f"http://eve:secret@127.0.0.1:{node.http}/console/")
    wait_shown(browser, "user", "eve")
    assert browser.paste("CREATE TABLE t(a)") == "Not allowed: this needs the permission execute."
    browser.id("tab-backup").click()
    browser.id("backup").click()
    wait_shown(browser, "alert", "permission backup")
    assert "permission load" in browser.driver.execute_async_script("upload(new Blob(['SELECT 1']), 'sql').catch(e => arguments[0](e.message))")
    browser.id("tab-status").click()
    wait_shown(browser, "alert", "permission status")
    set_user(directory, "eve", "secret", "all")
    wait_shown(browser, "figures", "Voters")
    assert not shown(browser, "not-seen")
    set_user(directory, "eve", "another", "all")
    wait_until(lambda: "password is wrong" in browser.paste("SELECT 1"), "the refusal")


@pytest.mark.parametrize("perms, refusals", [
    (["query:Artist"], {"INSERT INTO Artist VALUES(1)": "execute:Artist", "CREATE TABLE q(a)": "schema:q"}),
    (["query"], dict.fromkeys(["PRAGMA user_version=3", "PRAGMA optimize", "PRAGMA secure_delete=1"], "execute")),
    ([], {"INSERT INTO Artist VALUES(1)": "execute", "SELECT 1": "query"})], ids=["limited", "reader", "ui"])
def test_the_server_says_which_permission_a_statement_lacks(node, browser, directory, perms, refusals):
    browser.expect("403")
    node.start().execute("CREATE TABLE Artist(name)")
    start_with_user(node.stop(), directory, "eve", "ui", *perms)
    browser.driver.get(f"http://eve:secret@127.0.0.1:{node.http}/console/")
    wait_shown(browser, "user", "eve")
    for sql, missing in refusals.items():
        said = browser.paste(sql) + " " + shown(browser, "results")
        assert re.search(f"the permission {missing}(?![:,\\w])", said), (sql, said)


def test_a_failed_restore_shows_the_error_and_what_stays(node, browser):
    browser.expect("400")
    said = browser.open(node.start(), "backup").driver.execute_async_script(
        "upload(new Blob(['INSERT INTO missing VALUES(1)']), 'sql').catch(e => arguments[0](e.message))")
    assert said.startswith("no such table: missing. What ran before this stays")


def start_with_two_users(node, directory, *public):
    users = Path(directory, "users.json")
    users.write_text(json.dumps([{"username": name, "password": "secret", "perms": ["all"]} for name in ("eve", "bob")]
                                + [{"username": "*", "perms": ["ready", *public]}]))
    node.start("-auth", str(users))


def sign_in(browser, node, name):
    """As the browser's dialog does."""
    browser.driver.get(f"http://{name}:secret@127.0.0.1:{node.http}/leader")
    wait_shown(browser.open(node), "user", name)


def stored(browser):
    return browser.driver.execute_script("return JSON.stringify([$('sql').value, $('history').innerHTML, localStorage, sessionStorage])")


def test_a_users_sql_outlasts_a_reload_but_is_not_shown_to_the_next(node, browser, directory):
    browser.expect("401")
    start_with_two_users(node, directory)
    sign_in(browser, node, "eve")
    browser.paste("SELECT 'private'")
    wait_shown(browser.open(node), "user", "eve")
    assert browser.id("sql").get_property("value") == "SELECT 'private'" and len(browser.all("#history li")) == 1
    sign_in(browser, node, "bob")
    assert "private" not in stored(browser)


def test_signing_out_forgets_the_login_and_the_sql_in_every_tab(node, browser, directory):
    browser.expect("401")
    start_with_two_users(node, directory, "ui", "status", "query")
    node.login, tabs = "bob:secret", [browser.driver.current_window_handle]
    sign_in(browser, node, "eve")
    browser.paste("SELECT 'private'")
    browser.driver.switch_to.new_window()
    wait_shown(browser.open(node), "user", "eve")
    browser.paste("BEGIN; CREATE TABLE private(a)")
    browser.id("sign-out").click()
    for tab in browser.driver.current_window_handle, *tabs:
        browser.driver.switch_to.window(tab)
        wait_until(lambda: browser.driver.execute_script("return typeof Login === 'object' && Login.name === ''"), "a page without a login")
        assert "private" not in stored(browser) + shown(browser, "results") and not shown(browser, "sign-out")
        if tab not in tabs:
            browser.driver.close()
    wait_until(lambda: not listed(node), "the rollback")
    sign_in(browser, node, "bob")


def test_a_double_click_or_a_held_key_runs_a_write_once(node, browser):
    node.start()
    node.execute("CREATE TABLE acc AS SELECT 100 AS b")
    browser.open(node).driver.execute_async_script("""const done = arguments[0];
        const idle = () => new Promise(function check(resolve) { running ? setTimeout(check, 5, resolve) : resolve(); });
        let now = 5000;
        performance.now = () => now;
        (async () => {
            $('sql').value = 'UPDATE acc SET b = b - 10';
            for (now of [5000, 5150, 7000]) { $('run').click(); await idle(); }
            $('sql').dispatchEvent(new KeyboardEvent('keydown', {key: 'Enter', ctrlKey: true, repeat: true, bubbles: true}));
            await idle();
        })().then(done)""")
    assert node.one("SELECT b FROM acc") == 80


def choose_table(browser, name):
    browser.id("tab-schema").click()
    browser.wait(f"#schema-list button[data-name={name}]")
    browser.driver.execute_script(f"document.querySelector('#schema-list button[data-name={name}]').click()")


def test_a_select_never_reports_changed_rows(node, browser):
    node.start()
    browser.open(node).driver.execute_script("$('endpoint').value = 'execute'")
    browser.paste("CREATE TABLE t(a); INSERT INTO t VALUES (1), (2)")
    browser.paste("SELECT * FROM t")
    assert "sent as a write" in shown(browser, "results") and "changed" not in shown(browser, "results")
    choose_table(browser, "t")
    browser.wait("#schema-detail .primary")[0].click()
    assert len(browser.wait("#results tbody tr")) == 2


def test_schema_shows_triggers_in_any_case_and_the_sql_of_a_broken_view(node, browser):
    node.start()
    node.execute("CREATE TABLE d(a)", "CREATE TRIGGER tr AFTER INSERT ON D BEGIN SELECT 1; END", "CREATE VIEW v AS SELECT * FROM gone")
    choose_table(browser.open(node), "d")
    wait_shown(browser, "schema-detail", "CREATE TRIGGER tr")
    choose_table(browser, "v")
    wait_shown(browser, "schema-detail", "SELECT * FROM gone")
    wait_shown(browser, "alert", "no such table")


def test_schema_shows_what_the_open_transaction_has_created(node, browser):
    node.start()
    browser.open(node).paste("BEGIN; CREATE TABLE t(fresh)")
    choose_table(browser, "t")
    wait_shown(browser, "schema-detail", "Columns", "fresh")
    browser.press("tx-commit")
    assert (browser.transaction(), node.one("SELECT count(*) FROM t")) == ("", 0)


def test_a_limited_user_is_shown_what_that_user_may_read(node, browser, directory):
    browser.expect("40[13]")
    users = Path(directory, "users.json")
    admin, eve = {"username": "admin", "password": "a", "perms": ["all"]}, {"username": "eve", "password": "e", "perms": ["ui", "query:mine"]}
    users.write_text(json.dumps([admin, eve]))
    node.login = "admin:a"
    node.start("-auth", str(users))
    node.execute("CREATE TABLE forbidden(a)", "CREATE TABLE mine(a)")
    browser.driver.get(f"http://eve:e@127.0.0.1:{node.http}/console/")
    wait_shown(browser, "example", "FROM mine")
    wait_shown(browser, "not-seen", "permission status")
    assert shown(browser, "node-id") == shown(browser, "version") == "unknown" and shown(browser, "sign-out")
    browser.id("tab-schema").click()
    assert [b.text.split() for b in browser.wait("#schema-list button", 2)] == [["forbidden", "no", "access"], ["mine"]]
    browser.id("tab-query").click()
    browser.paste("SELECT * FROM forbidden")
    browser.wait("#results .live input")[0].click()
    wait_shown(browser, "results", "the query fails")


def test_a_result_of_a_frozen_node_is_not_up_to_date(node, browser):
    browser.expect("ERR_")
    node.start()
    browser.open(node).driver.execute_script("Live.SILENCE_MS = 2 ** 30")
    browser.paste("SELECT 1")
    browser.wait("#results .live input")[0].click()
    wait_shown(browser, "results", "up to date")
    node.freeze()
    wait_shown(browser, "results", "not live")
    node.wake()
    wait_shown(browser, "results", "up to date")


@pytest.mark.parametrize("theme", ["light", "dark"])
def test_null_has_the_contrast_that_wcag_requires(node, browser, theme):
    node.start()
    browser.open(node).paste("SELECT NULL")
    text, card, opacity = browser.driver.execute_script("""Theme.set(arguments[0]);
        const [cell, card] = ['td.null', '.result'].map(css => getComputedStyle(document.querySelector(css)));
        return [...[cell.color, card.backgroundColor].map(rgb => rgb.match(/\\d+/g).map(Number)), Number(cell.opacity)]""", theme)

    def luminance(rgb):
        return 0.05 + sum(weight * ((c / 255 + 0.055) / 1.055) ** 2.4 for weight, c in zip((0.2126, 0.7152, 0.0722), rgb, strict=True))
    dark, light = sorted([luminance(card), luminance([opacity * t + (1 - opacity) * c for t, c in zip(text, card, strict=True)])])
    assert light / dark >= 4.5


def test_refresh_shows_the_chosen_table_as_it_is_now(node, browser):
    node.start()
    node.execute("CREATE TABLE t(a)")
    browser.open(node, "schema").wait("#schema-list button")[0].click()
    wait_shown(browser, "schema-detail", "CREATE TABLE t(a)")
    for sql, text in ("ALTER TABLE t ADD b", "CREATE TABLE t(a, b)"), ("DROP TABLE t", "Choose a table."):
        node.execute(sql)
        browser.id("schema-refresh").click()
        wait_shown(browser, "schema-detail", text)


@pytest.mark.parametrize("end", ["cancel", "failover"])
def test_the_bar_shows_that_a_transaction_has_ended(cluster, browser, end):
    browser.expect("409")
    leader = cluster.start(3).leader()
    leader.execute("CREATE TABLE t(a)")
    browser.driver.get(f"http://127.0.0.1:{cluster.follower().http}/console/")
    browser.paste("BEGIN; INSERT INTO t VALUES (1)")
    wait_until(lambda: browser.driver.execute_script("return Transaction.listed.length"), "the page to find it")
    browser.driver.execute_async_script("Transaction.check().then(arguments[0])")
    assert browser.transaction() == OPEN
    if end == "cancel":
        leader.ask("DELETE", "/db/activity/" + listed(leader)[0]["id"])
    else:
        leader.kill()
    wait_shown(browser, "tx-title", LOST)
    browser.press("tx-rollback")
    assert browser.transaction() == ""


def test_cancel_stops_a_read(node, browser):
    node.start()
    browser.open(node).driver.execute_script("$('sql').value = arguments[0]; run()", ENDLESS_READ % "a")
    wait_listed(node)
    browser.id("cancel").click()
    wait_until(lambda: not listed(node), "the read to stop")
    assert browser.driver.execute_script("return performance.getEntriesByType('resource').some(e => e.name.includes('db/activity?tag='))")


def test_two_tabs_share_one_history(node, browser):
    node.start()
    browser.open(node).paste("SELECT 'secret'")
    first = browser.driver.current_window_handle
    browser.driver.switch_to.new_window()
    browser.open(node).driver.execute_script("$('history-clear').click()")
    browser.paste("SELECT 2")
    browser.driver.close()
    browser.driver.switch_to.window(first)
    wait_until(lambda: browser.driver.execute_script("return Past.list") == ["SELECT 2"], "the other tab's history")
    browser.paste("SELECT 3")
    assert json.loads(browser.driver.execute_script("return localStorage['rqlite-history']")) == ["SELECT 3", "SELECT 2"]


def test_a_null_in_a_single_column_is_no_blank_line():
    assert by_console("toSpreadsheetCsv(['a'], it)", [[None], ["x"]]) == '\ufeffa\r\n""\r\nx\r\n'


def test_navigation_keeps_the_tab_and_the_text(node, browser):
    node.start()
    browser.open(node).id("sql").send_keys("SELECT 1")
    for tab in "schema", "backup":
        browser.id("tab-" + tab).click()
    browser.driver.execute_script("$('skip').click()")
    assert browser.driver.switch_to.active_element.get_attribute("id") == "main" and shown(browser, "panel-backup")
    browser.driver.back()
    wait_until(lambda: shown(browser, "panel-schema"), "the previous tab")
    browser.driver.refresh()
    assert browser.id("sql").get_attribute("value") == "SELECT 1"


def test_a_long_value_expands_and_a_commit_is_reported(node, browser):
    node.start()
    browser.open(node).paste("SELECT zeroblob(100), printf('%.3000c', 'x')")
    for button in browser.all("#results button.all"):
        browser.driver.execute_script("arguments[0].click()", button)
    assert "00" * 100 in shown(browser, "results") and "x" * 3000 in shown(browser, "results")
    assert browser.paste("BEGIN; CREATE TABLE t(a); COMMIT").endswith("; committed")
    assert "committed" not in browser.paste("BEGIN; nope; COMMIT")


@pytest.mark.parametrize("content, is_sql", [(b"\x89PNG\r\n\x1a\n\0\0", False), (b"id,name\n1,tea\n", False), (b"update,name\n", False),
                                             (b"\xef\xbb\xbf-- dump\n/* x */ pragma a;", True), (b"--" + b"x" * 9000 + b"\nBEGIN;", True)],
                         ids=["png", "csv", "csv-with-a-verb", "sql", "long-comment"])
def test_restore_offers_only_databases_and_sql(node, browser, tmp_path, content, is_sql):
    node.start()
    (tmp_path / "file").write_bytes(content)
    browser.open(node, "restore").id("restore-file").send_keys(str(tmp_path / "file"))
    wait_shown(browser, *(("restore-what", "SQL text") if is_sql else ("alert", "neither a SQLite database nor SQL text")))
    assert browser.id("restore").is_enabled() == is_sql
