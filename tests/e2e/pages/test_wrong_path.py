"""A launcher whose --dir or --db misses the program's database does not report success, and stops no replicated application."""
import contextlib
import sqlite3
import subprocess
import time

import pytest
from build_parts import forwarder
from conftest import PATIENCE, SANITIZED, wait_until
from directory_hosts import create, rows, stored, use_directory, wiki  # noqa: F401 (fixture)
from pages_hosts import SQLITE3, empty_site, site  # noqa: F401 (fixtures)

GRACE_S = 10
MODES = ["dir", "pages", pytest.param("forwarding", marks=pytest.mark.skipif(SANITIZED, reason="needs the sanitizer's runtime"))]
WRITE = "CREATE TABLE t(v); INSERT INTO t VALUES(1)"


class Application:
    """Its database belongs at data/app.db."""

    def __init__(self, site, mode):
        self.site, self.mode = site, mode
        site.files = ["data/app.db"]
        if mode == "dir":
            use_directory(site)
        self.host = site.host()
        self.host.outside("sh", "-c", "mkdir data; test $0 != dir || echo key >data/key", mode)
        self.options = {"user": {}} if mode == "forwarding" else {}

    def command(self, script, flags):
        if self.mode != "forwarding":
            return self.host.command(["sh", "-ec", script], ["--lease", "3s", *flags])
        return [forwarder(), "--nodes", f"127.0.0.1:{self.site.nodes[0].http}", "--db", "data/app.db", *flags, "--", "sh", "-ec", script]

    def run(self, script, *flags, status=0):
        return self.host.outside(*self.command(script, flags), status=status, **self.options)


def build_with_own_sqlite(host, *flags):
    """./own FILE SQL [wait]. Without arguments, it prints a long help text."""
    (host / "own.c").write_text("""#include <sqlite3.h>
#include <stdio.h>
#include <unistd.h>
int main(int n, char **a) {
    sqlite3 *db;
    if (n < 3) return printf("%9000s", "usage") < 0;
    return sqlite3_open(a[1], &db) || sqlite3_exec(db, a[2], 0, 0, 0) || (n > 3 && pause());
}""")
    subprocess.run(["cc", host / "own.c", "-l:libsqlite3.a", "-lm", "-o", host / "own", *flags], check=True, capture_output=True)


@pytest.fixture
def static(site):
    """Statement forwarding, and a program that the loader cannot reach."""
    if SANITIZED:
        pytest.skip("needs the sanitizer's runtime")
    application = Application(site, "forwarding")
    build_with_own_sqlite(application.host, "-static")
    return application


@pytest.fixture(params=MODES)
def app(request, site):
    return Application(site, request.param)


@pytest.mark.quick
def test_a_job_that_writes_only_another_database_fails(app):
    last = app.run(f"{SQLITE3} app.db '{WRITE}'", status=125).stderr.splitlines()[-1]
    assert f"writes {app.host / 'app.db'}," in last and str(app.host / "data") in last
    assert rows(app.host / "app.db") == [1]


@pytest.mark.exhaustive
@pytest.mark.parametrize("journal", ["WAL", "OFF"])
def test_the_journal_mode_does_not_hide_a_wrong_path(app, journal):
    app.run(f"{SQLITE3} app.db 'PRAGMA journal_mode={journal}; {WRITE}'", status=125)


@pytest.mark.soak
@pytest.mark.exhaustive("forwarding")
def test_a_service_with_a_wrong_path_is_stopped(app):
    assert "correct --d" in app.run(f"{SQLITE3} app.db '{WRITE}'; exec sleep {10 * PATIENCE}", status=125).stderr
    assert rows(app.host / "app.db") == [1]


@pytest.mark.exhaustive
def test_a_database_that_is_only_read_or_is_deleted_or_excluded_is_no_mistake(app):
    app.host.outside(SQLITE3, "words.db", f"PRAGMA journal_mode=WAL; {WRITE}")
    script = f"{SQLITE3} words.db 'SELECT v FROM t'; {SQLITE3} cache.db '{WRITE}'; {SQLITE3} scratch.db '{WRITE}'; rm scratch.db"
    assert "cache.db" not in app.run(script, "--exclude", app.host / "c*.db").stderr


@pytest.mark.exhaustive
def test_a_new_application_may_write_a_cache_first(app):
    app.run(f"{SQLITE3} cache.db '{WRITE}'; {SQLITE3} data/app.db '{WRITE}'")
    assert "cache.db" in app.run(f"{SQLITE3} cache.db 'INSERT INTO t VALUES(2)'").stderr


@pytest.mark.soak
def test_a_replicated_application_may_open_its_database_late(app):
    app.run(f"{SQLITE3} data/app.db '{WRITE}'")
    script = f"{SQLITE3} cache.db '{WRITE}'; echo started; read line; {SQLITE3} data/app.db 'INSERT INTO t VALUES(2); SELECT sum(v) FROM t'"
    process = subprocess.Popen(app.command(script, ["--lease", "120s"] * (app.mode != "forwarding")), cwd=app.host.directory, env=app.site.env,
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True)
    app.site.processes.append(process)
    assert process.stdout.readline() == "started\n"
    if app.mode != "forwarding":
        wait_until(lambda: app.site.operator.run(flags=["--status", "--check"], status=None).returncode == 3, "a failing check")
    time.sleep(6 * GRACE_S)  # nothing may happen
    assert process.communicate("\n", PATIENCE)[0] == "3\n" and process.returncode == 0


@pytest.mark.exhaustive
def test_a_new_application_has_opened_its_database_even_if_that_is_empty(app):
    app.run(f"{SQLITE3} data/app.db 'SELECT * FROM sqlite_master'; {SQLITE3} cache.db '{WRITE}'")


@pytest.mark.exhaustive
def test_a_lock_file_does_not_hide_a_wrong_path(site):
    Application(site, "dir").run(f"exec 3<>data/lock; {SQLITE3} app.db '{WRITE}'", status=125)


@pytest.mark.exhaustive
def test_a_corrected_directory_is_not_given_up_for_a_copy_without_a_database(site):
    app = Application(site, "dir")
    app.run(f"mkdir real; {SQLITE3} real/app.db '{WRITE}'", status=125)
    corrected = site.host()
    corrected.outside("mv", app.host / "real", "data")
    refusal = corrected.run("true", status=125).stderr
    assert "--reset" in refusal and "--import" in refusal and "empty the directory" not in refusal


def test_a_misplaced_database_is_imported_after_a_reset(site):
    app = Application(site, "dir")
    app.run(f"{SQLITE3} app.db '{WRITE}'", status=125)
    app.host.outside("mv", "app.db", "data")
    refusal = app.run("true", status=125).stderr
    assert "--reset" in refusal and "--import" in refusal and rows(app.host / "data/app.db") == [1]
    app.host.run(flags=["--reset"])
    app.host.run(flags=["--import"])
    assert stored(site) == {"key": b"key\n", "app.db": [1]}


@pytest.mark.exhaustive
def test_a_second_database_outside_the_directory_is_a_warning(wiki):
    done = create(wiki).run(SQLITE3, "data/app.db", "INSERT INTO t VALUES(1); ATTACH 'more.db' AS m; CREATE TABLE m.t(v)")
    assert "[database_outside_directory: " in done.stderr


@pytest.mark.exhaustive
@pytest.mark.skipif(SANITIZED, reason="needs the sanitizer's runtime")
def test_statement_forwarding_sees_the_wrong_path_of_a_program_with_its_own_sqlite(site):
    app = Application(site, "forwarding")
    build_with_own_sqlite(app.host)
    assert f"writes {app.host / 'app.db'}," in app.run(f"./own app.db '{WRITE}'", status=125).stderr
    assert rows(app.host / "app.db") == [1]
    app.run("./own app.db 'SELECT v FROM t'; ./own :memory: 'SELECT sqlite_version()'")
    app.run("./own app.db 'INSERT INTO t VALUES(2)'", "--exclude", app.host / "app.db")


def test_a_static_job_with_a_wrong_path_fails(static, site):
    static.host.outside("mkdir", "-p", "var/lib")
    for name, journal in ("app.db", "DELETE"), ("var/lib/app.db", "WAL"), (site.directory / "named.db", "OFF"):
        word = name if journal == "OFF" else f"$(echo {name[::-1]} | rev)"
        refusal = static.run(f"./own {word} 'PRAGMA journal_mode={journal}; {WRITE}'", status=125).stderr
        assert f"writes {static.host / name}," in refusal and rows(static.host / name) == [1]


@pytest.mark.exhaustive
def test_a_static_program_that_writes_no_database_is_no_mistake(static):
    static.run(f"./own cache.db '{WRITE}'", "--exclude", static.host / "cache.db")
    static.run("./own; ./own cache.db 'SELECT v FROM t'; ./own >help.txt")
    with contextlib.closing(sqlite3.connect(static.host / "anothers.db")) as db:
        db.executescript(WRITE)
        static.run("./own; touch anothers.db")
    static.run(f"./own cache.db 'INSERT INTO t VALUES(2)'; {SQLITE3} data/app.db '{WRITE}'")
    static.run("./own cache.db 'INSERT INTO t VALUES(3)'")


@pytest.mark.soak
def test_a_static_service_with_a_wrong_path_is_stopped_with_its_wrapper(static, site):
    refusal = static.run(f"cd ..; ./{static.host.directory.name}/own far$((1)).db '{WRITE}' wait; true", status=125).stderr
    assert f"writes {site.directory / 'far1.db'}," in refusal


def test_statement_forwarding_refuses_a_second_database(empty_site):
    done = empty_site.operator.outside(empty_site.launcher, "--nodes", "127.0.0.1:0", "--db", "a.db", "--db", "b.db", "true", status=125)
    assert "takes one --db" in done.stderr
