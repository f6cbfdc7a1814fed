"""The console in a browser.  Needs chromium, chromium-driver and python3-selenium (`make deps-console`); without them
the tests with a browser are skipped, those of what is served run all the same."""
import json
import os
import re
import shutil
import sqlite3
import subprocess
import tempfile
import time

import pytest

from certificates import Authority
from conftest import E2E, PATIENCE, wait_until
from tiers import not_in_quick

try:
    from selenium import webdriver
    from selenium.webdriver.chrome.options import Options
    from selenium.webdriver.chrome.service import Service
    from selenium.webdriver.common.by import By
    from selenium.webdriver.common.keys import Keys
except ImportError:
    webdriver = None

# The headless shell is the same engine without the browser's own interface, which costs more CPU than the pages do.
CHROMIUM, DRIVER = shutil.which("chromium-headless-shell") or shutil.which("chromium"), shutil.which("chromedriver")
FILES = {"": "text/html; charset=utf-8", "static/console.css": "text/css; charset=utf-8",
         "static/console.js": "text/javascript; charset=utf-8", "static/sql.js": "text/javascript; charset=utf-8",
         "static/editor.js": "text/javascript; charset=utf-8", "static/transaction.js": "text/javascript; charset=utf-8",
         "static/applications.js": "text/javascript; charset=utf-8", "static/login.js": "text/javascript; charset=utf-8",
         "static/status.js": "text/javascript; charset=utf-8", "static/backup.js": "text/javascript; charset=utf-8",
         "static/activity.js": "text/javascript; charset=utf-8", "static/charts.js": "text/javascript; charset=utf-8",
         "static/live.js": "text/javascript; charset=utf-8", "static/theme.js": "text/javascript; charset=utf-8", "static/icon.svg": "image/svg+xml"}


def test_what_is_served_may_load_nothing_else(node):
    node.start()
    for name, kind in FILES.items():
        r = node.get("/console/" + name)
        assert (r.status, r.headers["Content-Type"]) == (200, kind)
        policy = r.headers["Content-Security-Policy"]
        assert "default-src 'none'" in policy and "unsafe" not in policy and "*" not in policy
        assert r.headers["X-Content-Type-Options"] == "nosniff"
        assert b"http://" not in r.body.replace(b"http://www.w3.org/", b"") and b"innerHTML" not in r.body
        again = node.get("/console/" + name, headers={"If-None-Match": r.headers["ETag"]})
        assert (again.status, again.body) == (304, b"")
    page = node.get("/console/").text
    assert "style=" not in page and " onclick" not in page and "<style" not in page and "<script>" not in page
    assert node.get("/console/static/nope.js").status == 404
    assert node.ask("HEAD", "/console/").status == 200


def by_console(expression, value):
    """What sql.js makes of a value, which the expression calls `it`."""
    not_in_quick("Node.js")
    if not shutil.which("node"):
        pytest.skip("needs Node.js")
    script = os.path.join(E2E, "../../gateway/console/sql.js")
    ask = "const it = JSON.parse(require('fs').readFileSync(0)); console.log(JSON.stringify(%s))" % expression
    with open(script) as f:
        done = subprocess.run(["node", "-e", f.read() + ask], input=json.dumps(value).encode(), capture_output=True, check=True)
    return json.loads(done.stdout)


@pytest.mark.exhaustive
def test_csv_has_null_as_the_shell_reads_it():
    assert by_console("toCsv(['a'], it)", [[None], ["NULL"], [""], ["sep=;"]]) == '"a"\r\nNULL\r\n"NULL"\r\n""\r\n"sep=;"\r\n'


@pytest.mark.exhaustive
def test_a_trigger_stays_whole():
    """What it would do one day must not be run now."""
    triggers = ["CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT 1%s; DELETE FROM t;%sEND" % ends
                for ends in [("", " "), ("", "\ufeff"), (" AS\u00a0END", "\n"), (" AS END\u3000", "\n")]]
    triggers += ["CREATE TEMP TRIGGER r AFTER INSERT ON shift BEGIN %s; END" % body for body in (
        "UPDATE shift SET start=end", "DELETE FROM shift WHERE start>end; SELECT 1", "SELECT CASE WHEN new.end THEN 1 END; SELECT 2")]
    triggers += ["EXPLAIN " + triggers[0], "explain query plan " + triggers[-1]]
    assert by_console("it.map(splitStatements)", ["\ufeff%s; SELECT 1" % t for t in triggers]) == [[t, "SELECT 1"] for t in triggers]


@pytest.mark.exhaustive
def test_an_attached_database_must_be_detached():
    refused = "it.map(text => !!whyApart([{list: splitStatements(text).map((sql, number) => ({sql, number}))}]))"
    texts = ["ATTACH '' AS 'a''b'; " + rest for rest in ("SELECT 1", "DETACH b", "DETACH DATABASE [a'b]")]
    assert by_console(refused, texts) == [True, True, False]


@pytest.mark.soak
def test_long_texts_are_read():
    """A write whose answer could not be read would seem to have failed."""
    for text in ("a" * 10_000_000, "'\"\\\n" * 2_000_000):
        assert by_console("String(parseExact(it)[0]) === JSON.parse(it)[0] && parseExact(it)[1].text", json.dumps([text, 1.0])) == "1.0"
        for quote in "'\"`":
            sql = "SELECT " + quote + text.replace(quote, 2 * quote) + quote
            assert by_console("splitStatements(it + '; SELECT 2').map(s => s.length)", sql) == [len(sql), 8]


@pytest.mark.soak
def test_a_large_blob_costs_little_beside_other_values():
    """Its bytes come as numbers, none of which has to be kept as it was written."""
    plain, exact, *value = by_console("""(() => {
        const bytes = '[[' + '255,'.repeat(it) + '0],', times = [process.cpuUsage().user];
        let value;
        for (const real of ['0.5]', '1.0]']) {
            value = parseExact(bytes + real);
            times.push(process.cpuUsage().user);
        }
        return [times[1] - times[0], times[2] - times[1], value[0].length, value[1].text];
    })()""", 5_000_000)
    assert value == [5_000_001, "1.0"] and exact < 5 * plain, (plain, exact)


NAMES = "namesOf([['people', ['id', 'name', 'order']], ['pet shop', ['nick']]], ['count', 'nullif', '->'])"


@pytest.mark.exhaustive
def test_what_is_offered_fits_the_place():
    offered = {"sel|": ["select"], "SELECT * FROM pe|": ["people", '"pet shop"'], "SELECT p.| FROM people AS p": ["id", "name", '"order"'],
               'SELECT s.n| FROM people, "pet shop" s': ["nick"], "SELECT NA| FROM people": ["name", "NATURAL"], "SELECT ni|": ["nick"],
               'SELECT * FROM "pet shop"; SELECT ni| FROM people': [], "SELECT cou|": ["count("], "SELECT 'pe|": [], "-- pe|": [],
               "SELECT * FROM pe|ople": [], "SELECT * FROM people|": [], "SELECT 1.|": [], "SELECT nope.|": []}
    ask = "it.map(t => completions(t.replace('|', ''), t.indexOf('|'), %s).choices.map(c => c.text))" % NAMES
    assert dict(zip(offered, by_console(ask, list(offered)))) == offered


@pytest.mark.exhaustive
def test_only_names_of_the_schema_are_coloured():
    text = "select count(ID), nmae, 'it''s', 1.5e3 FROM [pet shop] -- people\n\"open"
    pieces = by_console("colours(it, %s)" % NAMES, text)
    assert "".join(piece for piece, _ in pieces) == text
    assert [p for p in pieces if p[1]] == [["select", "keyword"], ["count", "function"], ["ID", "column"], ["'it''s'", "literal"],
                                           ["1.5e3", "literal"], ["FROM", "keyword"], ["[pet shop]", "table"], ["-- people", "comment"]]


SIZE = (1280, 860)
OPEN, LOST, UNSURE = "Transaction open.", "Transaction lost.", "Outcome unknown."


class Browser:
    def __init__(self, directory, *arguments):
        options = Options()
        options.binary_location = CHROMIUM
        if CHROMIUM.endswith("headless-shell"):
            options.set_capability("browserName", "chrome-headless-shell")
        downloads = os.path.join(directory, "downloads")
        os.mkdir(downloads)
        for a in ("--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run",
                  "--disable-background-networking", "--disable-component-update", "--disable-sync",
                  "--disable-dev-shm-usage", "--user-data-dir=" + os.path.join(directory, "profile"),
                  "--remote-debugging-pipe", "--window-size=%d,%d" % SIZE, *arguments):
            options.add_argument(a)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        self.downloads = downloads
        self.expected = ()
        self.driver = webdriver.Chrome(options=options, service=Service(DRIVER))
        self.driver.set_script_timeout(PATIENCE)
        self.driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": downloads})

    def open(self, node, tab="", login=""):
        self.driver.get("http://%s127.0.0.1:%d/console/%s" % (login, node.http, "#" + tab if tab else ""))
        wait_until(lambda: self.id("raft-state").text == "Leader", "the state in the head")
        return self

    def id(self, name):
        return self.driver.find_element(By.ID, name)

    def all(self, css, within=None):
        return (within or self.driver).find_elements(By.CSS_SELECTOR, css)

    def wait(self, css, n=1):
        return wait_until(lambda: len(self.all(css)) >= n and self.all(css), "%d of %s" % (n, css))

    def run(self, sql):
        before = self.all("#results > *")
        self.id("sql").clear()
        self.id("sql").send_keys(sql)
        self.id("sql").send_keys(Keys.CONTROL, Keys.ENTER)
        wait_until(lambda: self.id("outcome").text not in ("", "Running …") and self.id("run").is_enabled()
                   and self.all("#results > *") != before, "an outcome")
        return self.all("#results > .result")

    def paste(self, sql):
        """The outcome of a text, however it came about."""
        return self.driver.execute_async_script("""$('sql').value = arguments[0];
            run().then(() => arguments[1]($('outcome').textContent))""", sql)

    def transaction(self):
        """What the bar says of it; empty if there is none."""
        return self.id("tx-title").text

    def press(self, button):
        """The outcome of a button of that bar."""
        self.id(button).click()
        wait_until(lambda: self.id("run").is_enabled(), "an outcome")
        return self.id("outcome").text

    def value(self, sql):
        self.paste(sql)
        return self.rows(self.all("#results > .result")[-1])[0][0][0]

    def rows(self, card):
        """Texts of the cells, and their classes."""
        return [[(c.text, c.get_attribute("class")) for c in self.all("td:not(.row-number):not(.rest)", r)]
                for r in self.all("tbody tr", card)]

    def expect(self, *words):
        """Errors with all these patterns are none until the test's end: the page goes on asking by itself."""
        self.expected = words

    def errors(self):
        return [e for e in self.driver.get_log("browser")
                if e["level"] == "SEVERE" and not (self.expected and all(re.search(w, e["message"]) for w in self.expected))]


@pytest.fixture(scope="module")
def one_browser():
    """Started once: that takes longer than the tests."""
    not_in_quick("a browser")
    if webdriver is None or not CHROMIUM or not DRIVER:
        pytest.skip("no chromium, chromium-driver or python3-selenium: make deps-console")
    with tempfile.TemporaryDirectory(prefix="console.") as directory:
        b = Browser(directory)
        yield b
        b.driver.quit()


@pytest.fixture
def browser(one_browser):
    b = one_browser
    b.driver.set_window_size(*SIZE)
    b.expect()
    yield b
    b.driver.execute_script("localStorage.clear(); if (window.sql) sql.value = ''")  # another node may have this port
    b.driver.get("about:blank")  # first: nothing of this page may be left for the next test
    assert b.errors() == []


@pytest.mark.exhaustive
def test_queries_show_every_kind_of_value(node, browser):
    node.start()
    node.execute("CREATE TABLE t (i INTEGER, r REAL, s TEXT, b BLOB)",
                 "INSERT INTO t VALUES (9223372036854775807, 0.5, 'NULL', x'00ff'), (NULL, NULL, NULL, NULL)")
    browser.open(node)
    [card] = browser.run("SELECT * FROM t")
    assert [h.text.split("\n") for h in browser.all("thead th", card)] == [
        ["i", "integer"], ["r", "real"], ["s", "text"], ["b", "blob"]]
    first, second = browser.rows(card)
    assert first == [("9223372036854775807", "number"), ("0.5", "number"), ("NULL", ""), ("blob, 2 bytes00ff", "blob")]
    assert [c[0] for c in second] == ["NULL"] * 4 and all("null" in c[1].split() for c in second)


@pytest.mark.soak
def test_values_are_shown_as_they_are_stored(node, browser):
    node.start()
    node.execute("CREATE TABLE t (d DATETIME, b BOOLEAN, r REAL, x)",
                 "INSERT INTO t VALUES ('garbage', 7, 1, x'00ff'), ('2024-01-02', 0, 9e999, -9e999)")
    browser.open(node)
    [card] = browser.run("SELECT * FROM t")
    assert [[c[0] for c in row] for row in browser.rows(card)] == [
        ["garbage", "7", "1.0", "blob, 2 bytes00ff"], ["2024-01-02", "0", "9e999", "-9e999"]]
    browser.all("header button", card)[0].click()
    path = os.path.join(browser.downloads, "result.csv")
    wait_until(lambda: os.path.exists(path), "the file")
    with open(path, encoding="utf-8-sig") as f:
        assert f.read().split() == ["d,b,r,x", "garbage,7,1.0,00ff", "2024-01-02,0,9e999,-9e999"]
    assert "blobs have become text" in card.text


@pytest.mark.exhaustive
def test_default_csv_has_no_formulas_and_exact_csv_is_unchanged(node, browser):
    node.start()
    browser.open(node)
    [card] = browser.run("SELECT '=1+1' AS [=a], '@A1' b, 'é;=1' c, -1.0 d, '-1' e, NULL f")
    buttons = {button.text: button for button in browser.all("header button", card)}
    for label, name, expected in [("CSV", "result.csv", "\ufeff'=a,b,c,d,e,f\n'=1+1,'@A1,\"é;=1\",-1.0,'-1,\n"),
                                  ("Exact CSV", "result-exact.csv", '"=a","b","c","d","e","f"\n=1+1,@A1,é;=1,-1.0,-1,NULL\n')]:
        path = os.path.join(browser.downloads, name)
        if os.path.exists(path):
            os.remove(path)
        buttons[label].click()
        wait_until(lambda: os.path.exists(path) and os.path.getsize(path), name)
        with open(path, encoding="utf-8") as f:
            assert f.read() == expected
        os.remove(path)


@pytest.mark.exhaustive
def test_nothing_is_run_after_what_failed(node, browser):
    node.start()
    node.execute("CREATE TABLE t (a)", "INSERT INTO t VALUES (1)")
    browser.open(node)
    copy, delete = "INSERT INTO archiv SELECT * FROM t; ", "DELETE FROM t; "
    for text, outcome in (
            (copy + delete, "Nothing was done, as statement 1 failed."),
            (delete + copy + "SELECT 1", "Nothing was done, as statement 2 failed."),
            ("BEGIN; " + copy + delete + "COMMIT;", "Nothing was done, as statement 2 failed."),
            ("PRAGMA user_version=0; " + copy + delete, "Nothing from statement 2 on was done, as statement 2 failed."),
            ("ATTACH 1 AS a b; " + delete + "DETACH b", "Nothing was done, as statement 1 failed.")):
        cards = browser.run(text)
        assert (browser.id("outcome").text, node.one("SELECT count(*) FROM t")) == (outcome, 1)
        assert "error in statement" in cards[0].text and len(cards) == 1 + text.startswith("PRAGMA")


@pytest.mark.soak
def test_an_error_of_a_whole_request_says_what_was_done(node, browser):
    node.start()
    node.execute("CREATE TABLE p(a PRIMARY KEY)", "CREATE TABLE c(a REFERENCES p DEFERRABLE INITIALLY DEFERRED)")
    browser.open(node)
    assert browser.paste("PRAGMA foreign_keys=ON; INSERT INTO c VALUES(1); SELECT 1").startswith("Nothing from statement 2 on was done")
    cards = browser.run("INSERT INTO p VALUES(1); UPDATE p SET a=2; DELETE FROM p")
    assert ["last insert ID" in c.text for c in cards] == [True, False, False]
    cards = browser.run("INSERT INTO p VALUES('DO UPDATE'); INSERT INTO p VALUES('DO UPDATE') ON CONFLICT DO UPDATE SET a=3")
    assert ["last insert ID" in c.text for c in cards] == [True, False]


@pytest.mark.soak
def test_a_pragma_that_only_reads_ends_no_transaction(node, browser):
    node.start()
    node.execute("CREATE TABLE t (a)", "INSERT INTO t VALUES (1)")
    browser.open(node)
    for asks in "table_info(t)", "foreign_keys", "integrity_check", "foreign_key_check", "journal_mode":
        assert browser.paste("DELETE FROM t; PRAGMA %s; INSERT INTO nope VALUES(1)" % asks) == "Nothing was done, as statement 3 failed."
    assert node.one("SELECT count(*) FROM t") == 1


@pytest.mark.soak
def test_keys_are_deferred_for_the_transaction_that_comes_next(node, browser):
    node.start()
    node.execute("PRAGMA foreign_keys=ON")
    node.execute("CREATE TABLE p(i INTEGER PRIMARY KEY)", "CREATE TABLE k(p REFERENCES p)")
    browser.open(node)
    for n, (begin, end) in enumerate([("BEGIN", "COMMIT"), ("SAVEPOINT a", "RELEASE a"), ("BEGIN", "ROLLBACK")]):
        said = browser.paste(f"PRAGMA defer_foreign_keys=ON; {begin}; INSERT INTO k VALUES({n}); INSERT INTO p VALUES({n}); {end}")
        assert " results in " in said
    assert node.one("SELECT count(*) FROM k") == 2


@pytest.mark.soak
def test_only_what_is_selected_is_run(node, browser):
    node.start()
    node.execute("CREATE TABLE t (a)", "INSERT INTO t VALUES (1)")
    browser.open(node)
    browser.id("sql").send_keys("DELETE FROM t;\nSELECT 42")
    browser.id("sql").send_keys(Keys.SHIFT, Keys.HOME)
    wait_until(lambda: browser.id("run-what").text == "Run selection", "the button to say so")
    browser.id("run").click()
    assert (browser.rows(browser.wait("#results > .result")[0])[0][0][0], node.one("SELECT count(*) FROM t")) == ("42", 1)
    browser.id("sql").send_keys(Keys.END)
    wait_until(lambda: browser.id("run-what").text == "Run", "the button as before")


@pytest.mark.soak
def test_a_draft_comes_back_after_browse(node, browser):
    node.start()
    node.execute("CREATE TABLE t (a)")
    browser.open(node)
    browser.id("sql").send_keys("SELECT 'a draft'")
    browser.id("tab-schema").click()
    browser.wait("#schema-list button")[0].click()
    browser.wait("#schema-detail button.primary")[0].click()
    browser.wait("#results > .result")
    assert browser.id("sql").get_attribute("value") == 'SELECT * FROM "t" LIMIT 100'
    browser.id("sql").send_keys(Keys.CONTROL, "z")
    assert browser.id("sql").get_attribute("value") == "SELECT 'a draft'"


@pytest.mark.soak
def test_nothing_is_run_after_what_failed_behind_a_rollback(node, browser):
    node.start()
    node.execute("CREATE TABLE t (a)", "INSERT INTO t VALUES (1)")
    browser.open(node)
    for undo in ("ROLLBACK", "/* back to the old rows */ ROLLBACK", "ROLLBACK /* to be sure */",
                 "SAVEPOINT s; ROLLBACK TO s; ROLLBACK"):
        browser.run("BEGIN; DELETE FROM t; %s; INSERT INTO archiv SELECT * FROM t; DELETE FROM t" % undo)
        failed = 4 + undo.count(";")
        assert browser.id("outcome").text == "Nothing from statement %d on was done, as statement %d failed." % (failed, failed)
        assert node.one("SELECT count(*) FROM t") == 1


@pytest.mark.soak
def test_nothing_is_run_after_what_ended_its_transaction(node, browser):
    node.start()
    node.execute("CREATE TABLE t (a UNIQUE)", "INSERT INTO t VALUES (1)")
    browser.open(node)
    for end in ("ROLLBACK", "ROLLBACK; SELECT 1"):
        cards = browser.run("BEGIN; INSERT OR ROLLBACK INTO t VALUES (1); DELETE FROM t; " + end)
        assert (len(cards), node.one("SELECT count(*) FROM t")) == (2, 1)
        assert "UNIQUE constraint failed" in cards[0].text


@pytest.mark.soak
def test_no_statement_is_taken_for_what_it_only_begins_as(node, browser):
    node.start()
    node.execute("CREATE TABLE t (a)", "CREATE TABLE arch (a)", "INSERT INTO t VALUES (1)")
    browser.open(node)
    copy, delete = "INSERT INTO arch SELECT * FROM t;", "DELETE FROM t;"
    for text in ("BEGIN\n" + copy + delete + "COMMIT;", "BEGIN TRANSACTION\n" + copy + "COMMIT;", "BEGIN;" + delete + "COMMIT\n" + copy,
                 "BEGIN;" + delete + "END\n" + copy, "DETACH x\n" + copy + delete, "BEGIN TRAN;" + delete + "ROLLBACK;", "BEGIN WORK;" + delete,
                 "SAVEPOINT;" + delete + "ROLLBACK", "SAVEPOINT a\n" + copy + delete, "BEG\u0131N;" + delete + "ROLLBACK",
                 "BEGIN; SAVEPOINT s; ROLLBACK s;" + delete + "COMMIT", "SAVEPOINT s;" + delete + "RELEASE x s"):
        assert browser.paste(text).startswith("Nothing was run: statement "), text
        assert node.query("SELECT count(*) FROM t UNION ALL SELECT count(*) FROM arch") == [[1], [0]], text
        browser.paste("ROLLBACK")
    browser.paste("SELECT 1")
    assert browser.paste("begin /* c */ immediate transaction; end transaction").startswith("0 results")
    assert browser.all("#results > .result") == []


@pytest.mark.soak
def test_nothing_stays_behind_a_beginning_or_an_end_that_failed(node, browser):
    node.start()
    node.execute("CREATE TABLE t (a UNIQUE)", "INSERT INTO t VALUES (1)")
    browser.open(node)
    for text in ("SAVEPOINT select; DELETE FROM t; ROLLBACK", "SAVEPOINT select; DELETE FROM t", "BEGIN\vTRANSACTION; DELETE FROM t; ROLLBACK",
                 "/* \0 */ BEGIN; DELETE FROM t", "BEGN; DELETE FROM t; ROLLBACK", "BEGIN; DELETE FROM t; ROLBACK; COMMIT",
                 "BEGIN; DELETE FROM t; COMIT; DELETE FROM t", "DETACH nope; DELETE FROM t", "BEGIN; INSERT OR FAIL INTO t VALUES (2), (1); COMMIT",
                 "ATTACH ':memory:' AS m; CREATE TABLE m.k (a); DETACH m; INSERT INTO k SELECT * FROM t; DELETE FROM t",
                 "SAVEPOINT \u00e4; SAVEPOINT \u00c4; DELETE FROM t; ROLLBACK TO \u00e4; RELEASE \u00c4; DELETE FROM t"):
        outcome = browser.paste(text)
        browser.paste("ROLLBACK")
        assert node.query("SELECT a FROM t") == [[1]], (text, outcome)
    browser.paste("SELECT 1; SAVEPOINT s; DELETE FROM t; nope; ROLLBACK")
    assert "error in statement 4" in browser.all("#results > .result")[0].text


@pytest.mark.soak
def test_there_may_be_more_results_than_a_call_has_arguments(node, browser):
    node.start()
    browser.open(node)
    many = 130_000
    browser.driver.execute_script("document.getElementById('sql').value = arguments[0]; run()", "DROP TABLE IF EXISTS t;" * many + "nope")
    wait_until(lambda: browser.id("run").is_enabled(), "an outcome", timeout=60)
    assert browser.id("outcome").text == "Nothing was done, as statement %d failed." % (many + 1)


@pytest.mark.soak
def test_a_migration_that_failed_is_not_marked_as_done(node, browser):
    node.start()
    browser.open(node)
    for mark in ("user_version", "application_id"):
        browser.run("PRAGMA %s = 2; ALTER TABLE nope ADD COLUMN y; PRAGMA %s = 3" % (mark, mark))
        assert node.one("PRAGMA " + mark) == 2


@pytest.mark.soak
def test_what_was_set_for_a_text_is_set_back_though_it_fails(node, browser):
    node.start()
    node.execute("CREATE TABLE t (a)", "PRAGMA foreign_keys=ON")
    browser.open(node)
    browser.run("PRAGMA foreign_keys=OFF; BEGIN; CREATE TABLE new (a); INSERT INTO new SELECT b FROM t; DROP TABLE t; COMMIT; "
                "PRAGMA foreign_keys = ON; DELETE FROM t")
    assert "Nothing from statement 2 on was done" in browser.id("outcome").text
    assert "PRAGMA foreign_keys=ON has set it back." in browser.id("outcome").text
    assert (node.one("PRAGMA foreign_keys"), node.one("SELECT count(*) FROM sqlite_schema")) == (1, 1)


@pytest.mark.exhaustive
def test_transactions_do_what_they_say(node, browser):
    node.start()
    node.execute("CREATE TABLE t (a INTEGER PRIMARY KEY, b)")
    browser.open(node)
    cards = browser.run("INSERT INTO t VALUES (7, 0); INSERT INTO t(b) VALUES (last_insert_rowid()); VACUUM; SELECT b FROM t")
    assert [r[0][0] for r in browser.rows(cards[3])] == ["0", "7"]
    cards = browser.run("BEGIN; DELETE FROM t; SELECT count(*) FROM t; ROLLBACK; SELECT count(*) FROM t")
    assert [browser.rows(cards[i])[0][0][0] for i in (2, 4)] == ["0", "2"]
    browser.run("BEGIN; DELETE FROM t WHERE a = 7; COMMIT; BEGIN; INSERT INTO t VALUES (1, 1); END")
    assert node.query("SELECT a FROM t") == [[1], [8]]


@pytest.mark.soak
def test_counters_and_temp_objects_last_between_runs(node, browser):
    node.start()
    node.execute("CREATE TABLE t (a)")
    browser.open(node)
    browser.paste("INSERT INTO t VALUES (1), (2) RETURNING a")
    node.execute("INSERT INTO t VALUES (3)")
    assert browser.value("SELECT changes() || last_insert_rowid() || total_changes()") == "222"
    back = "INSERT INTO t SELECT * FROM keep"
    for text in ("ATTACH ':memory:' AS m; CREATE TABLE m.keep AS SELECT * FROM t; DELETE FROM t; " + back + "; DETACH m",
                 "CREATE TEMP TABLE keep AS SELECT * FROM t; DELETE FROM t; VACUUM", back):
        outcome = browser.paste(text)
        assert browser.id("outcome").get_attribute("class") == "outcome", outcome
    assert node.query("SELECT a FROM t") == [[1], [2], [3]]
    assert browser.value("PRAGMA journal_mode=WAL") == "wal"


@pytest.mark.soak
def test_settings_belong_to_the_page_and_status_shows_effective_values(node, browser):
    node.start("-fk")
    browser.open(node)
    browser.paste("PRAGMA foreign_keys=OFF")
    assert (browser.value("PRAGMA foreign_keys"), node.one("PRAGMA foreign_keys")) == ("0", 1)
    browser.id("tab-status").click()
    wait_until(lambda: "keys\nenabled\nForeign keys on this page\ndisabled" in browser.id("figures").text, "both values")
    node.execute("PRAGMA foreign_keys=OFF")
    browser.id("status-refresh").click()
    wait_until(lambda: "Foreign keys\ndisabled" in browser.id("figures").text, "the cluster's new value")


@pytest.mark.soak
@pytest.mark.exhaustive("compress&fmt=sql-SQL text")
@pytest.mark.parametrize("query, kind", [("compress", "a SQLite database"), ("compress&fmt=sql", "SQL text")])
def test_a_compressed_backup_is_restored(node, browser, tmp_path, query, kind):
    node.start()
    node.execute("CREATE TABLE t AS SELECT 7 AS a")
    (tmp_path / "backup.gz").write_bytes(node.get("/db/backup?" + query).body)
    node.execute("DROP TABLE t")
    browser.open(node, "restore")
    browser.id("restore-file").send_keys(str(tmp_path / "backup.gz"))
    wait_until(lambda: kind in browser.id("restore-what").text, "the file's kind")
    browser.id("restore").click()
    wait_until(lambda: browser.id("confirm-text").is_displayed(), "the question")
    browser.all("#confirm button[value=yes]")[0].click()
    wait_until(lambda: "Loaded" in browser.id("restore-outcome").text, "the outcome")
    assert node.one("SELECT a FROM t") == 7


@pytest.mark.soak
def test_a_dump_that_fails_leaves_foreign_keys_as_they_were(node, browser):
    node.start("-fk")
    node.execute("CREATE TABLE t (a)")
    browser.open(node)
    for text in ("PRAGMA foreign_keys=OFF; BEGIN TRANSACTION; CREATE TABLE t(a); COMMIT;", "PRAGMA foreign_keys=OFF; BEGIN; nope; ROLLBACK",
                 "PRAGMA foreign_keys=ON; nope; PRAGMA foreign_keys=OFF"):
        assert ("has set it back" in browser.paste(text), node.one("PRAGMA foreign_keys")) == ("BEGIN" in text, 1)


@pytest.mark.soak
def test_savepoints_end_as_in_sqlite(node, browser):
    browser.expect("400")  # the nested BEGIN
    node.start()
    node.execute("CREATE TABLE t (a)")
    browser.open(node)
    for text, left in (
            ("SAVEPOINT a; INSERT INTO t VALUES (2); COMMIT", [1, 2]),
            ("SAVEPOINT a; INSERT INTO t VALUES (2); ROLLBACK TO a; INSERT INTO t VALUES (3); END; INSERT INTO t VALUES (4)", [1, 3, 4]),
            ("SAVEPOINT a; SAVEPOINT b; INSERT INTO t VALUES (2); RELEASE b; ROLLBACK; INSERT INTO t VALUES (3)", [1, 3]),
            ("SAVEPOINT a; INSERT INTO t VALUES (2)", [1]),
            ("SAVEPOINT a; DELETE FROM t; PRAGMA foreign_keys; ROLLBACK TO SAVEPOINT a; RELEASE \"A\"", [1]),
            ("CREATE TEMP TABLE x AS SELECT 2 AS a; SAVEPOINT a; INSERT INTO t SELECT a FROM x; RELEASE a; INSERT INTO t SELECT a FROM x; DROP TABLE x", [1, 2, 2]),
            ("SAVEPOINT a; DELETE FROM t; BEGIN; COMMIT", [1])):
        node.execute("DELETE FROM t", "INSERT INTO t VALUES (1)")
        outcome = browser.paste(text)
        assert [a for a, in node.query("SELECT a FROM t")] == left, (text, outcome)
        browser.paste("ROLLBACK")
    for copy in ("INSERT INTO archiv SELECT * FROM t; DELETE FROM t", "DELETE FROM t; INSERT INTO archiv SELECT * FROM t"):
        browser.run("SAVEPOINT a; " + copy + "; COMMIT")
        assert "Nothing was done" in browser.id("outcome").text and node.query("SELECT a FROM t") == [[1]]


@pytest.mark.soak
def test_only_what_writes_rows_tells_of_them(node, browser):
    node.start()
    browser.open(node)
    cards = browser.run("CREATE TABLE t (a); INSERT INTO t VALUES (1), (2); /* new */ CREATE TABLE c (x); DELETE FROM t")
    assert ["%d rows changed" % n in card.text for n, card in zip((0, 2, 0, 2), cards)] == [True] * 4
    assert "last insert ID" not in cards[2].text


@pytest.mark.soak
def test_several_statements_have_a_result_each(node, browser):
    node.start()
    browser.open(node)
    cards = browser.run("CREATE TABLE t (a); -- one;\nINSERT INTO t VALUES ('x;y'), (2);\nSELECT * FROM t")
    assert len(cards) == 3
    assert "2 rows changed" in cards[1].text
    assert [r[0][0] for r in browser.rows(cards[2])] == ["x;y", "2"]
    cards = browser.run("SELECT nope; SELECT 1")  # reads harm nobody
    assert "no such column: nope" in cards[0].text and browser.all(".error", cards[0])
    assert browser.id("outcome").text.startswith("1 result, 1 error in ")
    trigger = "CREATE TRIGGER g AFTER INSERT ON t BEGIN UPDATE t SET a = CASE a WHEN 1 THEN 2 END; SELECT 1; END; SELECT 5"
    cards = browser.run(trigger)
    assert [r[0][0] for r in browser.rows(cards[1])] == ["5"]
    assert node.one("SELECT count(*) FROM sqlite_master WHERE type = 'trigger'") == 1


@pytest.mark.exhaustive
def test_nothing_from_the_database_is_taken_for_html(node, browser):
    node.start()
    evil = "<img src=x onerror=\"window.evil=1\"><script>window.evil=1</script>"
    name = '"><img src=x onerror=window.evil=1>'
    node.post("/db/execute", [['CREATE TABLE "%s" ("%s" TEXT DEFAULT \'%s\')' % (name.replace('"', '""'), evil.replace('"', '""'), evil)]])
    node.post("/db/execute", [['INSERT INTO "%s" VALUES (?)' % name.replace('"', '""'), evil]])
    browser.open(node)
    [card] = browser.run('SELECT * FROM "%s"' % name.replace('"', '""'))
    assert browser.rows(card)[0][0][0] == evil
    browser.run("SELECT '" + evil)  # the error quotes it
    browser.id("tab-schema").click()
    browser.wait("#schema-list button")[0].click()
    browser.wait("#schema-detail pre")
    assert evil in browser.id("schema-detail").text
    browser.id("tab-status").click()
    browser.wait("#figures .card", 4)
    time.sleep(0.2)  # for what should not run
    assert browser.driver.execute_script("return window.evil") is None
    assert browser.all("main img") == [] and browser.all("main script") == []


@pytest.mark.soak
def test_large_results_are_shown_in_part(node, browser):
    node.start()
    browser.open(node)
    [card] = browser.run("WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c WHERE x<2500) SELECT x FROM c")
    assert len(browser.all("tbody tr", card)) == 1000
    assert "Showing 1,000 of 2,500 rows." in card.text
    for _ in range(2):
        browser.all(".more button", card)[0].click()
    assert len(browser.all("tbody tr", card)) == 2500 and not browser.all(".more", card)[0].is_displayed()
    [card] = browser.run("SELECT printf('%.*c', 50000, 'x')")
    assert "50,000 characters in all" in card.text and len(card.text) < 3000


@pytest.mark.soak
def test_many_results_are_shown_in_part(node, browser):
    node.start()
    browser.open(node)
    browser.driver.execute_script("document.getElementById('sql').value = 'SELECT 1;'.repeat(249) + 'SELECT nope'; run()")
    more = browser.wait("#results > .more")[0]
    cards = browser.all("#results > .result")
    assert len(cards) == 100 and "no such column: nope" in cards[0].text and "Showing 100 of 250 results." in more.text
    for _ in range(2):
        browser.all("button", more)[0].click()
    assert len(browser.all("#results > .result")) == 250 and not more.is_displayed()


@pytest.mark.soak
def test_level_and_endpoint_are_what_was_chosen(node, browser):
    node.start()
    browser.open(node)
    browser.id("endpoint").send_keys("read only")
    [card] = browser.run("CREATE TABLE t (a)")
    assert "attempt to change database via query operation" in card.text
    browser.id("endpoint").send_keys("write")
    assert not browser.id("level").is_enabled()
    [card] = browser.run("CREATE TABLE t (a)")
    assert "0 rows changed" in card.text


@pytest.mark.soak
def test_the_history_is_kept_and_brought_back(node, browser):
    node.start()
    browser.open(node)
    browser.run("SELECT 1")
    browser.run("SELECT 2")
    browser.open(node)
    browser.all("#history-menu summary")[0].click()
    assert [b.text for b in browser.all("#history button")] == ["SELECT 2", "SELECT 1"]
    browser.all("#history button")[1].click()
    assert browser.id("sql").get_attribute("value") == "SELECT 1"


@pytest.mark.soak
def test_schema_tells_of_columns_indexes_and_keys(node, browser):
    node.start()
    node.execute("CREATE TABLE p (id INTEGER PRIMARY KEY, name VARCHAR(10) NOT NULL DEFAULT 'x', up REFERENCES p (id))",
                 "CREATE UNIQUE INDEX p_name ON p (name)", "CREATE VIEW v AS SELECT 1", "INSERT INTO p (id) VALUES (1)")
    browser.open(node, "schema")
    assert [b.text.split("\n") for b in browser.wait("#schema-list button", 2)] == [["p"], ["v", "view"]]
    browser.all("#schema-list button")[0].click()
    browser.wait("#schema-detail table", 3)
    text = browser.id("schema-detail").text
    for part in ("VARCHAR(10)", "'x'", "primary", "p_name", "p (id)", "CREATE TABLE p"):
        assert part in text, part
    browser.all("#schema-detail .bar button")[0].click()
    wait_until(lambda: "1 row" in browser.id("schema-detail").text, "the count")
    browser.all("#schema-detail .bar button")[1].click()
    browser.wait("#results .result")
    assert browser.id("sql").get_attribute("value") == 'SELECT * FROM "p" LIMIT 100'
    browser.id("tab-schema").click()
    browser.id("schema-filter").send_keys("V")
    assert [b.text.split("\n")[0] for b in browser.all("#schema-list button")] == ["v"]


@pytest.mark.soak
def test_a_broken_view_does_not_show_the_table_before_it(node, browser):
    node.start()
    node.execute("CREATE TABLE p (a)", "CREATE TABLE gone (a)", "CREATE VIEW v AS SELECT * FROM gone", "DROP TABLE gone")
    browser.open(node, "schema")
    browser.wait("#schema-list button", 2)[0].click()
    browser.wait("#schema-detail table")
    browser.all("#schema-list button")[1].click()
    wait_until(lambda: "no such table" in browser.all("body")[0].text, "the error")
    assert browser.id("schema-detail").text == "v\nSQL\nCREATE VIEW v AS SELECT * FROM gone;"


@pytest.mark.soak
def test_schema_knows_which_keys_take_null(node, browser):
    node.start()
    browser.open(node)
    for i, (columns, null) in enumerate((("(a INTEGER PRIMARY KEY)", "no"), ("(a INTEGER, b INTEGER, PRIMARY KEY (a, b))", "yes"),
                                         ("(a INTEGER PRIMARY KEY DESC)", "yes"), ("(a INTEGER, b, PRIMARY KEY (a, b)) WITHOUT ROWID", "no"))):
        node.execute("CREATE TABLE t%d %s" % (i, columns))
        assert null == browser.driver.execute_async_script("""showTable({name: arguments[0]}).then(() =>
            arguments[1](document.querySelector('#schema-detail td:nth-child(3)').textContent))""", "t%d" % i), columns


@pytest.mark.exhaustive
def test_nodes_and_status(cluster, browser):
    cluster.start(2)
    leader = cluster.leader()
    browser.open(leader, "nodes")
    browser.wait("#nodes tbody tr", 2)
    other = "2" if leader.id == "1" else "1"
    rows = {r.text.split()[0]: r.text for r in browser.all("#nodes tbody tr")}
    assert "Leader" in rows[leader.id] and "Voter" in rows[other] and "entr" in rows[other]
    browser.id("tab-status").click()
    text = wait_until(lambda: len(browser.all("#figures .card")) == 5 and browser.id("figures").text, "figures")
    assert "in memory" in text and "SQLite" in text
    browser.all("#panel-status summary")[0].click()
    assert '"store": {' in browser.id("status-raw").text
    assert browser.id("node-id").text == leader.id
    cluster[int(other)].kill()
    wait_until(lambda: browser.id("raft-state").text != "Leader", "a node without a leader")
    browser.id("status-refresh").click()
    wait_until(lambda: "leader does not exist" in browser.id("figures").text, "why there is no leader")
    browser.id("tab-nodes").click()
    rows = wait_until(lambda: len(browser.all("#nodes tbody tr")) == 2 and "Leader" not in browser.id("nodes").text
                      and browser.id("nodes").text, "nodes without a leader")
    assert "known to the leader" not in rows
    browser.expect("readyz", "503")


@pytest.mark.soak
def test_the_status_tab_warns_of_problems(cluster, browser, directory):
    ca, config = Authority(directory), os.path.join(directory, "backup.json")
    pair = ca.issue("node", days=5)
    tls = ["-node-cert", pair.cert, "-node-key", pair.key, "-node-ca-cert", ca.cert]
    os.mkdir(store := os.path.join(directory, "store"))
    with open(config, "w", encoding="ascii") as f:
        json.dump({"version": 1, "type": "file", "interval": "100ms", "sub": {"dir": store, "name": "db.gz"}}, f)
    leader = cluster.add(*tls, "-auto-backup", config)
    cluster.start(3, *tls)
    browser.open(leader, "status")

    def shows(*texts):
        browser.id("status-refresh").click()
        return all(text in browser.id("figures").text for text in texts)

    wait_until(lambda: shows("A certificate expires soon") and not shows("One more failure"), "a healthy cluster")
    cluster[3].kill()
    os.rename(store, store + ".away")
    with open(store, "w", encoding="ascii"):
        leader.write("CREATE TABLE t(v)")
    wait_until(lambda: shows("One more failure would stop writes", "Not responding: node 3", "The last backup failed: "), "the warnings")


@pytest.mark.soak
def test_the_nodes_tab_shows_read_lease_holders_and_their_delay(cluster, browser):
    leader, replica = cluster.add(), cluster.add("-raft-non-voter", "-read-lease=10s")
    wait_until(lambda: replica.get("/status?key=store.read_lease.held").json, "a read lease")
    leader.execute("CREATE TABLE t (a)")
    browser.open(leader, "nodes")
    holder, period, expires, expiries, delay = (cell.text for cell in browser.wait("#read-leases td", 5))
    assert (holder, period, expires[:3], expiries, delay[-1]) == ("2", "10.00 s", "in ", "0", "s")


@pytest.mark.exhaustive
def test_a_backup_is_downloaded(node, browser):
    node.start()
    node.execute("CREATE TABLE t (a)", "INSERT INTO t VALUES (42)")
    browser.open(node, "backup")
    browser.all("#backup-form button")[0].click()
    name = wait_until(lambda: next((f for f in os.listdir(browser.downloads) if f.endswith(".sqlite")), None), "the file")
    path = os.path.join(browser.downloads, name)
    wait_until(lambda: os.path.getsize(path), "its content")  # Chromium first reserves the name with an empty file
    with sqlite3.connect(path) as db:
        assert db.execute("SELECT a FROM t").fetchall() == [(42,)]


@pytest.mark.exhaustive
def test_a_restore_asks_first(node, browser, directory):
    node.start()
    node.execute("CREATE TABLE before (a)")
    path = os.path.join(directory, "new.sqlite")
    db = sqlite3.connect(path)
    db.executescript("CREATE TABLE t (a); INSERT INTO t VALUES (7);")
    db.close()
    browser.open(node, "restore")
    assert not browser.id("restore").is_enabled()
    browser.id("restore-file").send_keys(path)
    wait_until(lambda: "a SQLite database" in browser.id("restore-what").text, "the file's kind")
    browser.id("restore").click()
    assert "All that is in it now is lost" in wait_until(lambda: browser.id("confirm-text").text, "the question")
    browser.all("#confirm button[value=no]")[0].click()
    assert node.one("SELECT name FROM sqlite_master") == "before"
    browser.id("restore").click()
    wait_until(lambda: browser.id("confirm-text").is_displayed(), "the question")
    browser.all("#confirm button[value=yes]")[0].click()
    wait_until(lambda: "Loaded" in browser.id("restore-outcome").text, "the outcome")
    assert node.one("SELECT a FROM t") == 7
    wait_until(lambda: browser.id("example-sql").get_attribute("textContent") == "SELECT * FROM t LIMIT 10;", "an example of the restored data")
    assert "unpack" not in browser.id("panel-backup").get_attribute("textContent")
    browser.expect("db/load", "400")
    bad = os.path.join(directory, "bad.sql")
    with open(bad, "w") as f:
        f.write("CREATE NONSENSE;")
    browser.id("restore-file").send_keys(bad)
    wait_until(lambda: "SQL text" in browser.id("restore-what").text, "the file's kind")
    browser.id("restore").click()
    wait_until(lambda: browser.id("confirm-text").is_displayed(), "the question")
    browser.all("#confirm button[value=yes]")[0].click()
    wait_until(lambda: "syntax error" in browser.id("restore-outcome").text, "the error")
    assert "What ran before this stays" in browser.id("restore-outcome").text


@pytest.mark.soak
def test_the_keyboard_is_enough_and_colours_stay(node, browser):
    node.start()
    browser.open(node)
    browser.id("tab-query").send_keys(Keys.ARROW_RIGHT)
    assert browser.driver.switch_to.active_element.get_attribute("id") == "tab-schema"
    assert browser.id("panel-schema").is_displayed() and not browser.id("panel-query").is_displayed()
    browser.driver.switch_to.active_element.send_keys(Keys.END)
    assert browser.id("tab-restore").get_attribute("aria-selected") == "true"
    dark = browser.driver.execute_script
    browser.id("theme").click()
    browser.id("theme").click()
    assert dark("return document.documentElement.dataset.theme") == "dark"
    browser.open(node)
    assert dark("return document.documentElement.dataset.theme") == "dark"
    assert browser.id("theme").get_attribute("aria-label") == "Colours: dark"
    unnamed = dark("""return [...document.querySelectorAll('input,select,textarea')]
        .filter(e => !e.labels.length && !e.getAttribute('aria-label')).map(e => e.id)""")
    assert unnamed == []


@pytest.mark.soak
def test_it_fits_a_narrow_window(node, browser):
    node.start()
    node.execute("CREATE TABLE wide (%s)" % ", ".join("column_%d" % i for i in range(30)))
    browser.open(node)
    browser.run("SELECT * FROM wide")
    # A window cannot be that narrow, a telephone is.
    browser.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                   {"width": 360, "height": 800, "deviceScaleFactor": 1, "mobile": False})
    try:
        for tab in ("query", "schema", "nodes", "status", "backup", "restore"):
            browser.id("tab-" + tab).click()
            size = browser.driver.execute_script("return [document.documentElement.scrollWidth, innerWidth]")
            assert size[0] <= size[1] == 360, (tab, size)
    finally:
        browser.driver.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})


@pytest.mark.soak
def test_a_running_query_can_be_cancelled(node, browser):
    node.start()
    browser.open(node)
    browser.id("sql").send_keys(
        "SELECT count(*) FROM (WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT * FROM c)")
    browser.id("run").click()
    wait_until(lambda: browser.id("cancel").is_displayed(), "the button")
    browser.driver.execute_script("browse('t')")
    assert "RECURSIVE" in browser.id("sql").get_attribute("value")  # the result that comes is of this text
    browser.id("cancel").click()
    wait_until(lambda: browser.id("outcome").text == "Cancelled.", "the outcome, without a warning of writes")
    assert browser.id("run").is_enabled()


ENDLESS = "CREATE TABLE IF NOT EXISTS t(a); INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT count(*) FROM c"


def committed(node):
    return node.get("/status").json["store"]["raft"]["commit_index"]


def begin_to_write(browser):
    browser.id("sql").send_keys(ENDLESS)
    browser.id("run").click()
    wait_until(lambda: browser.id("cancel").is_displayed(), "the button")


@pytest.mark.soak
def test_a_cancelled_write_holds_up_others_no_longer_than_it_may(node, browser):
    node.start("-db-max-write-time", "1h")
    browser.open(node)
    browser.driver.execute_script("document.getElementById('limit').selectedOptions[0].value = '1s'")  # instead of 30
    before = committed(node)
    begin_to_write(browser)
    wait_until(lambda: committed(node) > before, "the write in the log")
    browser.id("cancel").click()
    wait_until(lambda: "may still be executed" in browser.id("outcome").text, "the outcome")
    node.execute("CREATE TABLE other(a)")


@pytest.mark.exhaustive
def test_a_write_whose_answer_is_lost_may_have_been_carried_out(node, browser, directory):
    node.start()
    browser.open(node)
    begin_to_write(browser)
    node.kill()
    wait_until(lambda: "it is unknown whether it was executed" in browser.id("outcome").text, "the outcome")
    browser.id("tab-restore").click()
    path = os.path.join(directory, "new.sql")
    with open(path, "w") as f:
        f.write("CREATE TABLE t(a);")
    browser.id("restore-file").send_keys(path)
    wait_until(lambda: browser.id("restore").is_enabled(), "the file's kind")
    browser.id("restore").click()
    wait_until(lambda: browser.id("confirm-text").is_displayed(), "the question")
    browser.all("#confirm button[value=yes]")[0].click()
    wait_until(lambda: "it is unknown whether the file was loaded" in browser.id("restore-outcome").text, "the outcome")
    browser.expect("ERR_")


@pytest.mark.exhaustive
def test_what_only_reads_is_known(node, browser):
    """So that no write is warned of when it is cancelled."""
    node.start()
    browser.open(node)

    def reads(sql):
        return browser.driver.execute_script("return isQuery(arguments[0])", sql)
    for sql in ("SELECT 1", " /* a */ values(1)", "EXPLAIN DELETE FROM t",
                "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c) SELECT count(*) FROM c",
                "with a as (select 1), b as (values(2)) -- insert\nselect * from a, b", "PRAGMA user_version",
                "pragma main.table_info(t)", "PRAGMA integrity_check", "PRAGMA table_info = 't'"):
        assert reads(sql), sql
    for sql in ("DELETE FROM t", "WITH a AS (SELECT 1) INSERT INTO t SELECT * FROM a", "WITH a AS (SELECT 1) DELETE FROM t",
                "PRAGMA user_version = 3", "PRAGMA user_version(3)", "PRAGMA main.wal_checkpoint", "PRAGMA optimize", "", "WITH"):
        assert not reads(sql), sql


@pytest.mark.soak
def test_a_comment_alone_has_no_results(node, browser):
    """Those of the statement before would be taken for its own."""
    node.start()
    browser.open(node)
    assert len(browser.run("SELECT 1")) == 1
    assert browser.run("-- DELETE FROM t") == []
    assert browser.id("outcome").text == "There is no statement, only a comment."


@pytest.mark.soak
def test_what_fails_is_what_one_sees(node, browser):
    node.start()
    browser.open(node)
    assert len(browser.run("SELECT 1")) == 1
    node.kill()
    assert browser.run("SELECT 2") == []  # nor what was there before
    assert "cannot be reached" in browser.id("outcome").text
    assert browser.id("outcome").value_of_css_property("font-size") == "15px"
    browser.id("tab-backup").click()
    browser.all("#backup-form button")[0].click()
    wait_until(lambda: "cannot be reached" in browser.id("alert").text, "the failure")
    browser.expect("ERR_")


def start_with_user(node, directory, name, *perms):
    """Everybody else may only ask if the node is ready."""
    users = os.path.join(directory, "users.json")
    with open(users, "w", encoding="ascii") as f:
        json.dump([{"username": name, "password": "secret", "perms": perms}, {"username": "*", "perms": ["ready"]}], f)
    node.start("-auth", users)


@pytest.mark.soak
def test_a_user_may_stand_in_the_address(node, browser, directory):
    start_with_user(node, directory, "bob", "all")
    browser.open(node, login="bob:secret@")
    [card] = browser.run("SELECT 40 + 2")
    assert [c[0] for c in browser.rows(card)[0]] == ["42"]


@pytest.mark.exhaustive
def test_who_may_only_read_can_read(node, browser, directory):
    start_with_user(node, directory, "eve", "query", "status", "ui")
    browser.open(node, login="eve:secret@")
    for sql in ("-- the answer\nSELECT 40 + 2", "WITH c(x) AS (SELECT 42) SELECT x FROM c", "PRAGMA user_version"):
        [card] = browser.run(sql)
        assert [c[0] for c in browser.rows(card)[0]] == ["0" if "PRAGMA" in sql else "42"]
    assert browser.run("CREATE TABLE t(x)") == []
    assert "Not allowed" in browser.id("outcome").text
    [card] = browser.run("selec * from t")
    assert "syntax error" in card.text
    browser.paste("BEGIN")
    assert "Not allowed" in browser.paste("CREATE TABLE t(x)")
    assert (browser.value("SELECT 7"), browser.transaction()) == ("7", OPEN)
    assert browser.paste("COMMIT").startswith("1 result") and browser.transaction() == ""
    browser.expect("403")


@pytest.mark.soak
def test_who_may_only_write_can_write(node, browser, directory):
    start_with_user(node, directory, "eve", "execute", "status", "ui")
    browser.open(node, login="eve:secret@")
    browser.run("CREATE TABLE t(x); INSERT INTO t VALUES(1)")
    assert "2 results" in browser.id("outcome").text
    browser.expect("403")


@pytest.mark.soak
def test_who_may_not_see_the_status_is_told_so_once(node, browser, directory):
    start_with_user(node, directory, "eve", "query", "ui")
    # The page's clock is ours.
    script = browser.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument",
                                            {"source": "window.setInterval = f => { window.tick = f; };"})
    try:
        browser.driver.get("http://eve:secret@127.0.0.1:%d/console/" % node.http)
        wait_until(lambda: browser.id("not-seen").is_displayed(), "the note")
        for _ in range(3):
            browser.driver.execute_script("tick()")
        [card] = browser.run("SELECT 40 + 2")
        assert [c[0] for c in browser.rows(card)[0]] == ["42"]
        assert not browser.id("alert").is_displayed()
        assert browser.driver.execute_script(
            "return performance.getEntriesByType('resource').filter(e => e.name.endsWith('/status')).length") == 1
    finally:
        browser.driver.execute_cdp_cmd("Page.removeScriptToEvaluateOnNewDocument", script)
    browser.expect("403")


@pytest.mark.soak
def test_what_failed_among_several_is_shown_first(node, browser):
    node.start()
    browser.open(node)
    browser.paste("SELECT 1; SELECT 2; SELECT nope; SELECT 4")
    assert [c.text for c in browser.all("#results code")] == ["SELECT nope", "SELECT 1", "SELECT 2", "SELECT 4"]
    assert "error in statement 3" in browser.all("#results > .result")[0].text
    assert "error" in browser.id("outcome").get_attribute("class")


@pytest.mark.soak
def test_names_are_completed_as_the_schema_changes(node, browser):
    node.start()
    node.execute("CREATE TABLE gone (a)", "CREATE VIEW broken AS SELECT * FROM gone", "DROP TABLE gone")
    browser.open(node)
    browser.run("CREATE TABLE people (name, nation)")
    browser.wait("#sql-colours .column", 2)
    sql = browser.id("sql")
    sql.clear()
    sql.send_keys("SEL", Keys.TAB, " * FROM pe", Keys.TAB, " p WHERE p.na")
    assert [c.text for c in browser.all("#sql-choices span")] == ["name", "nation"]
    sql.send_keys(Keys.DOWN, Keys.ENTER, " = na", Keys.ENTER)  # which takes nothing that was not chosen
    assert sql.get_attribute("value") == "SELECT * FROM people p WHERE p.nation = na\n"
    assert not browser.id("sql-choices").is_displayed()
    assert [c.text for c in browser.all("#sql-colours .table, #sql-colours .column")] == ["people", "nation"]


@pytest.mark.soak
def test_the_first_visit_has_an_example(node, browser):
    node.start()
    browser.open(node)
    wait_until(lambda: browser.id("example").is_displayed(), "the example")
    browser.id("example-take").click()
    browser.id("run").click()
    assert "Ada Lovelace" in browser.wait("#results > .result", 3)[2].text
    assert not browser.id("example").is_displayed()
    browser.driver.execute_script("localStorage.clear()")
    browser.driver.refresh()
    wait_until(lambda: browser.id("example-sql").text == "SELECT * FROM people LIMIT 10;", "an example that only reads")


@pytest.mark.soak
def test_rows_are_copied_as_json(node, browser):
    node.start()
    browser.open(node)
    browser.paste("""SELECT 9223372036854775807 AS a, 1.0 AS a, 'x"' AS s, NULL AS n, x'00ff' AS b""")
    browser.all("#results header button")[1].click()
    browser.id("sql").clear()
    browser.id("sql").send_keys(Keys.CONTROL, "v")
    copied = wait_until(lambda: browser.id("sql").get_attribute("value"), "what was copied")
    assert json.loads(copied, parse_float=str) == [{"a": 9223372036854775807, "a:1": "1.0", "s": 'x"', "n": None, "b": [0, 255]}]


@pytest.mark.soak
def test_freshness_goes_with_level_none_only(node, browser):
    node.start()
    browser.open(node)

    def asked():
        assert browser.value("SELECT 1") == "1"
        return browser.driver.execute_script("return window.asked")
    browser.driver.execute_script("""const real = fetch;
        window.fetch = (url, options) => { if (url.includes('timings')) window.asked = url; return real(url, options); }""")
    assert not browser.id("freshness").is_displayed()
    browser.id("level").send_keys("none")
    browser.all("#freshness option")[1].click()
    browser.id("strict").click()
    assert asked().endswith("level=none&freshness=1s&freshness_strict")
    browser.all("#level option")[0].click()
    assert asked().endswith("level=weak")


@pytest.fixture
def begun(node, browser):
    """The console in a transaction that has deleted the only row of t."""
    node.start()
    node.execute("CREATE TABLE t (a UNIQUE)", "INSERT INTO t VALUES (1)")
    browser.open(node)
    assert browser.transaction() == ""
    browser.run("BEGIN CONCURRENT")  # typed: only a page that somebody has touched may ask before it is left
    browser.paste("DELETE FROM t")
    assert browser.transaction() == OPEN
    return browser


@pytest.mark.exhaustive
def test_begin_delete_rollback_one_by_one_leave_everything(node, begun):
    assert (begun.value("SELECT count(*) FROM t"), node.one("SELECT count(*) FROM t")) == ("0", 1)
    begun.paste("ROLLBACK")
    assert (begun.transaction(), begun.value("SELECT count(*) FROM t")) == ("", "1")
    for button, left in ("tx-rollback", 1), ("tx-commit", 0):
        begun.paste("BEGIN IMMEDIATE; DELETE FROM t")
        assert begun.press(button).startswith("1 result")
        assert (begun.transaction(), node.one("SELECT count(*) FROM t")) == ("", left)


@pytest.mark.soak
def test_an_error_leaves_the_transaction_open_and_stops_the_text(node, begun):
    assert begun.paste("INSERT INTO t VALUES (2); nope; COMMIT") == "Nothing was done, as statement 2 failed."
    assert begun.paste("BEGIN; INSERT INTO t VALUES (2)") == "Nothing was done, as statement 1 failed."
    assert begun.paste("COMMIT now").startswith("Nothing was run: ")
    begun.paste("INSERT INTO t VALUES (3); SAVEPOINT s; INSERT INTO t VALUES (4)")
    begun.paste("ROLLBACK TO s; INSERT INTO t VALUES (5)")
    assert (begun.transaction(), node.query("SELECT a FROM t")) == (OPEN, [[1]])
    begun.paste("END; INSERT INTO t VALUES (6); BEGIN; DELETE FROM t")
    assert (begun.transaction(), node.query("SELECT a FROM t")) == (OPEN, [[3], [5], [6]])


@pytest.mark.soak
def test_a_conflict_ends_the_transaction(node, begun):
    node.execute("INSERT INTO t VALUES (2)")
    assert begun.paste("COMMIT; DELETE FROM t").startswith("transaction conflict")
    assert (begun.transaction(), node.one("SELECT count(*) FROM t")) == ("", 2)
    begun.expect("409")


@pytest.mark.soak
def test_a_lost_transaction_refuses_everything_until_rollback(node, begun):
    assert begun.paste("INSERT OR ROLLBACK INTO t VALUES (2), (2); DELETE FROM t").startswith("transaction lost")
    for text in "DELETE FROM t", "SELECT 1", "COMMIT", "BEGIN", "DELETE FROM t; ROLLBACK":
        assert (begun.paste(text), begun.transaction()) == ("Nothing was run: the transaction is lost. ROLLBACK ends it.", LOST)
    assert (begun.value("ROLLBACK; SELECT count(*) FROM t"), begun.transaction()) == ("1", "")
    begun.expect("409")


@pytest.mark.soak
def test_a_transaction_that_was_to_begin_and_has_not_is_lost(node, begun):
    node.execute("INSERT INTO t VALUES (2)")
    for text in ("COMMIT; BEGIN", "BEGIN TRANSACTON", "START TRANSACTION", "begn", "selct 1; BEGIN", "select 1\nBEGIN;", "\u200bBEGIN", "SAVEPOINT a", "SAVEPOINT",
                 "SAVEPOINT a; SAVEPOINT b; RELEASE b", "BEGIN; nope; COMMIT; BEGIN", "COMMIT; BEGIN", "ATTACH '' AS x; BEGIN"):
        begun.paste(text)
        assert (begun.paste("DELETE FROM t"), begun.transaction()) == ("Nothing was run: the transaction is lost. ROLLBACK ends it.", LOST), text
        begun.paste("ROLLBACK")
    for text in "nope", "BEGIN TRANSACTON; COMMIT", "BEGIN; nope; ROLLBACK", "SAVEPOINT a; nope; RELEASE a":
        begun.paste(text)
        assert begun.transaction() == "", text
    assert node.one("SELECT count(*) FROM t") == 2
    begun.expect("409")


@pytest.mark.soak
def test_what_needs_a_transaction_asks_for_begin(node, begun):
    begun.paste("ROLLBACK")
    for text, why in (("DELETE FROM t; ROLLBACK", "statement 2 has no transaction to roll back. Run"),
                      ("SELECT 1; ROLLBACK; DELETE FROM t", "statement 2 has no transaction to roll back. Run"),
                      ("BEGIN; DELETE FROM t; COMMIT; END", "statement 4 has no transaction to commit. Run"),
                      ("SAVEPOINT a", "the SAVEPOINT of statement 1 opens no transaction. Roll back, and run")):
        assert (begun.paste(text), node.one("SELECT count(*) FROM t")) == ("Nothing was run: %s BEGIN first." % why, 1)


@pytest.mark.soak
def test_savepoints_and_commit_are_sent_as_the_node_takes_them(node, begun):
    """The former not among others that stand or fall together, the latter not as a query."""
    assert begun.paste("""SAVEPOINT a; SAVEPOINT b; INSERT INTO t VALUES (2); ROLLBACK TO b; RELEASE a; INSERT INTO t VALUES (3);
        CREATE TRIGGER r AFTER DELETE ON t BEGIN SELECT 1; END""").startswith("7 results in")
    begun.driver.execute_script("$('endpoint').value = 'query'")
    assert begun.paste("SELECT 1; COMMIT").startswith("2 results in")
    assert (begun.transaction(), node.query("SELECT a FROM t")) == ("", [[3]])


@pytest.mark.soak
def test_commit_and_roll_back_stay_side_by_side(begun):
    try:
        for width in range(320, 521, 20):
            begun.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                         {"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": False})
            commit, back = begun.id("tx-commit").rect, begun.id("tx-rollback").rect
            assert abs(commit["y"] - back["y"]) < 5 and back["x"] + back["width"] <= width, width
    finally:
        begun.driver.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})
    begun.paste("ROLLBACK")


@pytest.mark.soak
def test_without_its_node_a_transaction_is_lost_and_none_begins(node, begun):
    node.kill()
    for text in "SELECT 1", "BEGIN":
        assert (begun.paste(text), begun.transaction()) == ("The node cannot be reached.", LOST)
        begun.press("tx-rollback")
        assert begun.transaction() == ""
    begun.expect("ERR_")


@pytest.mark.soak
def test_a_commit_without_an_answer_is_asked_again(node, begun):
    begun.paste("INSERT INTO t VALUES (random())")
    begun.driver.execute_script("""const real = fetch;
        window.fetch = async (url, options) => {
            const answer = await real(url, options);
            if (options.body !== '["COMMIT"]') return answer;
            window.fetch = real;
            throw new TypeError();
        }""")
    assert "it is unknown" in begun.press("tx-commit") and begun.transaction() == UNSURE
    assert begun.paste("DELETE FROM t").startswith("Nothing was run: ")
    assert begun.press("tx-commit").startswith("1 result")
    assert (begun.transaction(), node.one("SELECT count(*) FROM t WHERE a <> 1")) == ("", 1)


@pytest.mark.soak
def test_leaving_the_page_rolls_back(node, begun):
    begun.driver.refresh()
    wait_until(lambda: node.get("/status").json["store"]["transactions"]["open"] == 0, "the end of the transaction")
    assert (begun.transaction(), node.one("SELECT count(*) FROM t")) == ("", 1)


@pytest.mark.soak
def test_a_live_table_keeps_itself_up_to_date(node, browser, directory):
    node.login = "bob:secret"
    start_with_user(node, directory, "bob", "all")
    node.execute("CREATE TABLE t (a)", "INSERT INTO t VALUES (1)")
    browser.open(node, login="bob:secret@")
    [card] = browser.run("SELECT a FROM t")
    shown = lambda: browser.driver.execute_script(
        "return [...arguments[0].querySelectorAll('.live .badge, td.number, p.error')].map(e => e.textContent)", card)

    def watchers():
        node.execute("INSERT INTO t VALUES (0)")  # that one has left shows soonest when he is sent something
        return node.get("/status?key=http.watch").json["watchers"]

    [switch] = browser.all(".live input", card)
    switch.click()
    wait_until(lambda: shown() == ["up to date", "1"], "it to be live")
    node.execute("INSERT INTO t VALUES (9223372036854775807)")
    wait_until(lambda: shown() == ["up to date", "1", "9223372036854775807"], "the new row")
    assert "2 rows" in card.text and browser.driver.switch_to.active_element == switch
    browser.expect("net::ERR_|status of 503")  # while the node is down, and while it starts
    node.stop()
    wait_until(lambda: shown()[0].startswith("not live") and len(shown()) == 3, "it to say so, and to keep its rows")
    start_with_user(node, directory, "bob", "all")
    node.execute("DROP TABLE t")
    wait_until(lambda: shown() == ["the query fails", "no such table: t"], "it to come back")
    node.execute("CREATE TABLE t (a)")
    switch.click()
    wait_until(lambda: watchers() == 0, "the watch to end")
    switch.click()
    wait_until(lambda: watchers() == 1, "another")
    [card] = browser.run("CREATE TABLE u (a)")
    wait_until(lambda: watchers() == 0, "it to end with its card")
    assert browser.all(".live", card) == []
