"""Debian's SQLite bindings and MediaWiki under rqlite-run."""
import glob
from pathlib import Path

import pytest
from conftest import ROOT
from run_fixtures import PROGRAMS, app, launcher  # noqa: F401 (fixtures)

BINDINGS = {
    "pdo": ["/usr/bin/php", PROGRAMS / "pdo.php"],
    "dbi": ["/usr/bin/perl", PROGRAMS / "dbi.pl"],
    "activerecord": ["/usr/bin/ruby", PROGRAMS / "migrations.rb"],
    "jdbc": ["java", "-cp", "/usr/share/java/sqlite-jdbc.jar:/usr/share/java/slf4j-api.jar",
             "-Djava.library.path=" + ":".join(glob.glob("/usr/lib/*/jni")), PROGRAMS / "Jdbc.java"],
    "shell": ["/usr/bin/sqlite3", "app.db", "CREATE TABLE people(id INTEGER PRIMARY KEY AUTOINCREMENT, name)",
              ".import --csv '|echo 1,ada' people", "INSERT INTO people SELECT value, 'bob' FROM generate_series(2, 2)",
              "CREATE VIEW v AS SELECT name FROM people", ".tables", ".schema", ".dump", ".sha3sum", ".mode box", "SELECT * FROM v",
              ".backup copy.db", ".open copy.db", ".dump"],
}


@pytest.mark.soak
@pytest.mark.exhaustive("shell")
@pytest.mark.parametrize("name", BINDINGS)
def test_binding_behaves_as_on_a_file(app, node, name):
    assert app.run(*BINDINGS[name]).stdout == app.plain(*BINDINGS[name])
    assert node.query("SELECT id, name FROM people ORDER BY id") == [[1, "ada"], [2, "bob"]]


@pytest.mark.soak
def test_mediawiki_installs_edits_and_updates(app, node, tmp_path):
    def maintain(script, *words, **options):
        path = Path(ROOT, "build/clients/mediawiki/usr/share/mediawiki/maintenance", script)
        return app.run("/usr/bin/php", path, *words, flags=["--db", "wiki.sqlite"], **options).stdout

    maintain("install.php", "--dbtype=sqlite", "--dbname=wiki", f"--dbpath={tmp_path}", f"--confpath={tmp_path}",
             f"--server=http://127.0.0.1:{node.http}", "--pass=a-long-test-password", "Wiki", "Admin")
    settings = f"--conf={tmp_path}/LocalSettings.php"
    maintain("edit.php", settings, "Raft", input="A [[consensus]] algorithm")
    maintain("update.php", settings, "--quick", "--skip-external-dependencies")
    assert "A [[consensus]] algorithm" in maintain("getText.php", settings, "Raft")
    assert node.query("SELECT CAST(page_title AS TEXT) FROM page ORDER BY page_id") == [["Main_Page"], ["Raft"]]
