"""The warnings after a failed script, and the environment variables of the Python driver."""
import warnings

import pytest
import rqlited
from driver_fixtures import hosts

SCRIPT = "BEGIN; INSERT INTO t VALUES (1); INSERT INTO t VALUES (1); COMMIT;"
LATER = "INSERT INTO u VALUES ('later')"
pytestmark = pytest.mark.filterwarnings("error::rqlited.FailedScriptWarning")


@pytest.fixture
def connect(node):
    node.start().write("CREATE TABLE t(v UNIQUE)", "CREATE TABLE u(v)")
    return lambda **options: rqlited.connect(hosts(node), **options)


def fail_script(db):
    with pytest.raises(rqlited.IntegrityError) as raised:
        db.executescript(SCRIPT)
    assert raised.value.sqlite_errorname == "SQLITE_CONSTRAINT_UNIQUE"
    return db


@pytest.mark.parametrize("write", [lambda db: db.execute(LATER), lambda db: db.executescript(LATER),
                                   lambda db: db.execute("PRAGMA user_version=9"),
                                   lambda db: db.executescript("PRAGMA main.application_id(9)"),
                                   lambda db: db.executemany("INSERT INTO u VALUES (?)", [[1], [2]])])
def test_write_that_joins_a_failed_script_warns_and_so_does_close(connect, write):
    db = fail_script(connect(autocommit=True))
    assert db.execute("SELECT * FROM t").fetchall() == [(1,)]
    assert db.execute("PRAGMA user_version").fetchall() == [(0,)]
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        write(db)
        write(db)
        db.close()
    assert [str(w.message).split(", and ")[1].split(";")[0] for w in caught] == [
        "this write joins it", "close() has discarded the later writes that joined it"]


def test_commit_of_half_a_script_warns(node, connect):
    with pytest.warns(rqlited.FailedScriptWarning, match="commits the statements before"):
        fail_script(connect()).commit()
    assert node.query("SELECT * FROM t") == [[1]]


def test_program_that_rolls_back_or_only_closes_gets_no_warning(node, connect):
    db = fail_script(connect())
    db.rollback()
    db.execute(LATER)
    db.close()
    fail_script(connect()).close()
    assert node.query("SELECT * FROM t") == []


def test_environment_sets_transaction_temp(node, connect, monkeypatch):
    monkeypatch.setenv("RQLITE_TRANSACTION_TEMP", "1")
    db = connect(timeout=0)
    for i in 1, 2, 3:
        for sql in "CREATE TEMP TABLE IF NOT EXISTS s(v)", f"INSERT INTO s VALUES ({i})", "INSERT INTO u SELECT v FROM s":
            db.execute(sql)
        db.commit()
    assert node.query("SELECT v FROM u") == [[1], [2], [3]]


def test_environment_sets_concurrent(node, connect, monkeypatch):
    monkeypatch.setenv("RQLITE_CONCURRENT", "true")
    first, second = connect(timeout=0), connect(timeout=0)
    first.execute("INSERT INTO t VALUES (1)")
    second.execute(LATER)
    second.commit()
    assert node.query("SELECT v FROM u") == [["later"]]
    monkeypatch.setenv("RQLITE_CONCURRENT", "perhaps")
    with pytest.raises(rqlited.ProgrammingError, match="invalid RQLITE_CONCURRENT"):
        connect(timeout=0)
