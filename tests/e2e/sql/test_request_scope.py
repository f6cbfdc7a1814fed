"""Without a connection, counters and settings belong to their request [sql#settings]."""
import pytest
from json_connection import Connection
from switching import wait_switched

SCHEMA = ["CREATE TABLE parent(id INTEGER PRIMARY KEY, n CHECK(n >= 0))", "CREATE TABLE child(parent, n)"]
PARENT, CHILD = "INSERT INTO parent(n) VALUES(0)", "INSERT INTO child VALUES(last_insert_rowid(), changes())"
INVALID = "INSERT INTO parent(n) VALUES(-1)"
# Each with the value that is not SQLite's default.
SETTINGS = {"ignore_check_constraints": 1, "legacy_alter_table": 1, "recursive_triggers": 1, "reverse_unordered_selects": 1, "automatic_index": 0}


@pytest.fixture
def db(node):
    node.start("-write-queue-batch-size", "2", "-write-queue-timeout", "1h").execute(*SCHEMA)
    return node


def errors(node, path, *statements):
    return [result.get("error", "") for result in node.post(path, list(statements)).results]


def queue_together(node, first, second):
    node.post("/db/execute?queue", first)
    node.post("/db/execute?queue&wait", second)


def changed_settings(node):
    """Readers and the writer must agree."""
    results = node.post("/db/request", ["DELETE FROM child WHERE 0", *(f"PRAGMA {name}" for name in SETTINGS)]).results[1:]
    assert [result["values"][0][0] for result in results] == [node.one(f"PRAGMA {name}") for name in SETTINGS]
    return [name for name, value in SETTINGS.items() if node.one(f"PRAGMA {name}") == value]


def test_a_write_cannot_read_the_counters_of_another_request(db):
    for path in "/db/execute", "/db/request", "/db/execute?transaction", "/db/execute?settings=":
        for function, field in ("last_insert_rowid()", "last_insert_id"), ("changes()", "rows_affected"):
            db.execute(PARENT)
            error = errors(db, path, "CREATE TABLE IF NOT EXISTS child(a)", f"INSERT INTO child(n) VALUES({function})")[1]
            assert error.startswith(function + " is not set") and field in error and "connection" in error, path
    assert "last_insert_rowid() is not set" in errors(db, "/db/execute", "INSERT OR IGNORE INTO parent VALUES(1, 0)", CHILD)[1]
    queue_together(db, [PARENT], [CHILD])
    assert db.query("SELECT * FROM child") == []


def test_the_counters_work_within_a_request_in_a_trigger_and_on_a_connection(db):
    db.execute(PARENT, CHILD, "DELETE FROM parent WHERE 0", CHILD)
    db.execute(f"{PARENT}; {CHILD}", params="?transaction")
    queue_together(db, [PARENT, CHILD], [PARENT, CHILD])
    connection = Connection(db)
    connection.run(PARENT)
    db.execute(PARENT)
    connection.run(CHILD)
    assert "error" not in db.post("/db/load", CHILD + ";").text
    db.execute("CREATE TRIGGER t AFTER INSERT ON parent BEGIN INSERT INTO child VALUES(last_insert_rowid(), changes() >= 0); END")
    db.execute(PARENT)
    assert db.query("SELECT * FROM child") == [[1, 1], [1, 0], [2, 1], [3, 1], [4, 1], [5, 1], [0, 0], [7, 1]]


def test_a_setting_ends_with_its_request(db):
    for name, value in SETTINGS.items():
        for path in "/db/request", "/db/request?transaction", "/db/query":
            assert db.post(path, [f"PRAGMA {name}={value}", f"PRAGMA {name}"]).results[1]["values"] == [[value]]
            assert changed_settings(db) == []
    db.execute("PRAGMA ignore_check_constraints=ON", INVALID)
    queue_together(db, ["PRAGMA ignore_check_constraints=ON", INVALID], [INVALID])
    assert "error" not in db.post("/db/load", f"PRAGMA ignore_check_constraints=ON; {INVALID}; PRAGMA recursive_triggers=ON;").text
    assert "CHECK" in errors(db, "/db/execute", INVALID)[0]
    assert db.one("SELECT count(*) FROM parent") == 3 and changed_settings(db) == []


def test_a_setting_that_no_statement_follows_fails_unless_it_changes_nothing(db):
    for name, value in SETTINGS.items():
        for path in "/db/execute", "/db/request", "/db/query", "/db/query?level=strong":
            assert errors(db, path, f"PRAGMA {name}={value}")[0].startswith(f"PRAGMA {name} has no effect")
            assert "has no effect" in errors(db, path, "SELECT 1", f"PRAGMA main.{name}({value}); -- end", "PRAGMA cache_size=9", "")[1]
            assert errors(db, path, f"PRAGMA {name}={value}", f"PRAGMA {name}={1 - value}") == ["", ""]
        assert "has no effect" in db.post("/db/load", f"PRAGMA {name}={value};").text
        db.execute(f"PRAGMA {name}={value}", params="?settings=")
    assert changed_settings(db) == []


def test_foreign_keys_and_case_sensitive_like_need_a_write_to_reach_the_cluster(db):
    for name, remedy in ("foreign_keys", "-fk"), ("case_sensitive_like", "/db/execute"):
        for path in "/db/query", "/db/query?transaction", "/db/query?level=strong":
            assert remedy in errors(db, path, f"PRAGMA {name}=ON")[0]
        assert errors(db, "/db/query", f"PRAGMA {name}=OFF") == [""]
        db.execute(f"PRAGMA {name}=ON")
        assert errors(db, "/db/query", f"PRAGMA {name}=ON") == [""]
    assert errors(db, "/db/query", "PRAGMA foreign_keys=OFF") == [""]
    assert db.query("SELECT foreign_keys, 'a' LIKE 'A' FROM pragma_foreign_keys") == [[1, 0]]


@pytest.mark.exhaustive
def test_the_settings_of_the_previous_release_stay_until_they_are_turned_off(node, previous_release):
    current, node.program = node.program, previous_release
    node.start().execute(*SCHEMA, *(f"PRAGMA {name}={value}" for name, value in SETTINGS.items()), PARENT)
    node.execute(CHILD)
    node.kill().program = current
    wait_switched(node.launch())
    assert node.query("SELECT * FROM child") == [[1, 1]] and "is not set" in errors(node, "/db/execute", CHILD)[0]
    node.execute("PRAGMA ignore_check_constraints=ON")
    assert "CHECK" in errors(node, "/db/execute", "PRAGMA ignore_check_constraints=OFF", INVALID)[1]
    node.execute(INVALID)
    assert changed_settings(node.kill().start()) == list(SETTINGS)
    node.execute(*(f"PRAGMA {name}={1 - value}" for name, value in SETTINGS.items()))
    assert changed_settings(node) == changed_settings(node.kill().start()) == []
