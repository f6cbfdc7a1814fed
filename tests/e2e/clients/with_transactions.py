"""Sessions of SQLAlchemy and connections of pyrqlite, through clients/python.  For test_clients.py:

    with_transactions.py HOST:PORT

It prints "restart" and waits for a line when it wants the node started anew."""
import contextlib
import datetime
import json
import sys

from sqlalchemy import JSON, Column, Date, LargeBinary, MetaData, Table, Time, create_engine, exc, select, text
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

import rqlite_tx
import rqlite_tx.dialect

HOST, PORT = sys.argv[1].split(":")
ENGINE = create_engine("rqlite+tx://%s/" % sys.argv[1], pool_pre_ping=True)


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "account"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str] = mapped_column(unique=True)
    balance: Mapped[int] = mapped_column(default=100)


def connect(**more):
    return rqlite_tx.connect(host=HOST, port=int(PORT), **more)


def committed(column="balance"):
    return dict(map(tuple, connect(autocommit=True).execute("SELECT name, %s FROM account" % column)))


def ann(session):
    return session.scalars(select(Account).filter_by(name="ann")).one()


def raises(kind, call, *args):
    try:
        call(*args)
    except (exc.DBAPIError, rqlite_tx.Error) as e:
        e = getattr(e, "orig", e)
        assert isinstance(e, kind), repr(e)
        return e
    raise AssertionError("no " + kind.__name__)


def others_see_a_session_when_it_commits():
    with Session(ENGINE) as s:
        ann(s).balance = 60
        s.add(Account(name="bob"))
        assert s.scalar(select(Account.balance).order_by("balance")) == 60
        assert committed() == {"ann": 100}
        s.commit()
    assert committed() == {"ann": 60, "bob": 100}


def rollback_and_close_leave_nothing():
    for end in (Session.rollback, Session.close):
        s = Session(ENGINE)
        s.delete(ann(s))
        s.flush()
        end(s)
        s.commit()
        assert committed() == {"ann": 100}


def a_savepoint_undoes_only_its_part():
    with Session(ENGINE) as s, s.begin():
        s.add(Account(name="bob"))

        def add(*names):
            with s.begin_nested():
                s.add_all(Account(name=name) for name in names)
        raises(rqlite_tx.IntegrityError, add, "cid", "ann")
        add("dee")
    assert set(committed()) == {"ann", "bob", "dee"}


def concurrent_sessions_keep_the_ids_they_were_told():
    told = committed("id")
    sessions = [Session(ENGINE) for _ in range(3)]
    for name in range(9):
        account = Account(name="n%d" % name)
        sessions[name % 3].add(account)
        sessions[name % 3].flush()
        told[account.name] = account.id
    for s in reversed(sessions):
        s.commit()
    assert committed("id") == told


def a_conflict_does_nothing_and_retry_runs_it_again():
    seen = []

    def withdraw():
        with Session(ENGINE) as s, s.begin():
            account = ann(s)
            seen.append(account.balance)
            s.add(Account(name="saw %d" % account.balance))
            if len(seen) <= 2:
                with Session(ENGINE) as other, other.begin():
                    ann(other).balance -= 1
            account.balance -= 10
    raises(rqlite_tx.TransactionConflict, withdraw)
    assert committed() == {"ann": 99}
    rqlite_tx.retry(withdraw)
    assert seen == [100, 99, 98]
    assert committed() == {"ann": 88, "saw 98": 100}


def nothing_of_a_lost_transaction_runs_alone():
    with Session(ENGINE) as s, Session(ENGINE) as committing:
        ann(s).balance = 0
        s.flush()
        committing.add(Account(name="cid"))
        committing.flush()
        print("restart", flush=True)
        sys.stdin.readline()
        for _ in range(2):
            raises(rqlite_tx.TransactionLost, s.execute, text("DELETE FROM account"))
        raises(rqlite_tx.TransactionLost, s.commit)
        raises(rqlite_tx.TransactionLost, committing.commit)
        s.rollback()
        s.add(Account(name="bob"))
        s.commit()
    assert committed() == {"ann": 100, "bob": 100}


def a_refused_commit_leaves_nothing_in_the_pool():
    db = connect(autocommit=True)
    db.execute("CREATE TABLE card (owner REFERENCES account DEFERRABLE INITIALLY DEFERRED)")
    with ENGINE.connect() as c:
        raw = c.connection.dbapi_connection
        c.execute(text("INSERT INTO card VALUES (-1)"))
        raises(rqlite_tx.IntegrityError, c.commit)
    assert not raw.in_transaction


def lose_answers(db, n):
    """The next n requests arrive, and their answers do not."""
    fetch, left = db._fetch_response, [n]

    def lossy(*args, **more):
        response = fetch(*args, **more)
        left[0] -= 1
        if left[0] >= 0:
            raise ConnectionResetError()
        return response
    db._fetch_response = lossy


def an_answer_that_is_lost_does_nothing_twice():
    db = connect()
    withdraw = "UPDATE account SET balance = balance - 10"
    db.execute(withdraw)
    lose_answers(db, 1)
    raises(rqlite_tx.TransactionLost, db.execute, withdraw)
    db.rollback()
    db.execute(withdraw)
    lose_answers(db, 2)
    db.execute("/* as db.commit() */ commit;")
    assert committed() == {"ann": 90}
    db.execute(withdraw)
    db.commit_timeout = 0
    lose_answers(db, 1)
    unknown = raises(rqlite_tx.CommitUnknown, db.commit)
    db.commit_again(unknown.name)
    assert committed() == {"ann": 80}


def executemany_is_whole_or_raises():
    db = connect()
    insert = "INSERT INTO account (name, balance) VALUES (?, 1)"
    db.cursor().executemany(insert, [])
    db.cursor().executemany(insert, [["bob"], ["cid"]])
    raises(rqlite_tx.IntegrityError, db.cursor().executemany, insert, [["dee"], ["ann"]])
    db.commit()
    assert set(committed()) == {"ann", "bob", "cid"}


def one_that_only_reads_sees_one_state():
    db = connect()
    assert db.execute("SELECT balance FROM account").fetchone()[0] == 100
    connect(autocommit=True).execute("UPDATE account SET balance = 1")
    assert db.execute("SELECT balance FROM account").fetchone()[0] == 100
    db.commit()
    assert db.execute("SELECT balance FROM account").fetchone()[0] == 1
    db.close()


def tables_are_reflected():
    found = MetaData()
    found.reflect(ENGINE)
    assert found.tables["account"].columns.keys() == ["id", "name", "balance"]


def text_and_blobs_come_back_whatever_the_type():
    table = Table("kinds", MetaData(), Column("j", JSON), Column("t", Time), Column("b", LargeBinary), Column("d", Date))
    rows = [({"a": [1, "é"]}, datetime.time(1, 2, 3), b"\xff\0", datetime.date(2020, 1, 2)), ("abcd", None, b"", None),
            (5, None, None, None)]
    with ENGINE.connect() as c:
        table.create(c)
        c.execute(table.insert().values(rows))
        assert c.execute(table.select()).all() == rows
    db = connect(detect_types=rqlite_tx.PARSE_DECLTYPES)
    rqlite_tx.register_converter("wrapped", lambda value: [value])
    db.execute("CREATE TABLE kinds (u UUID, w WRAPPED)")
    db.execute("INSERT INTO kinds VALUES ('abcd', 'abcd'), (x'ff', x'ff')")
    found = list(map(tuple, db.execute("SELECT * FROM kinds")))
    assert found == [("abcd", [b"abcd"]), (b"\xff", [b"\xff"])], found
    db.close()


def a_pragma_neither_opens_nor_ends_a_transaction():
    db = connect()
    db.execute("/* first */ PRAGMA foreign_keys=ON")
    db.execute("PRAGMA journal_mode=WAL")
    assert not db.in_transaction
    db.execute("ALTER TABLE account ADD note")
    assert len(db.execute("PRAGMA table_info(account)").fetchall()) == 4
    for sql in ("PRAGMA max_page_count=9", "PRAGMA writable_schema=ON"):
        assert "disallowed pragma" in str(raises(rqlite_tx.OperationalError, db.execute, sql))
    db.execute("UPDATE account SET note = 1")
    db.commit()
    assert committed("note") == {"ann": 1}


def a_query_gives_its_rows_however_it_begins():
    db = connect()
    for sql in ("WITH n AS (SELECT 1) SELECT * FROM n", "/* c */ SELECT 1", "-- it's\nselect(1)", "VALUES (1)",
                "with recursive replace(a) as (select ')'), \"(\" as materialized (select (1)) /* ) */ select * from \"(\""):
        assert list(map(tuple, db.execute(sql))) == [(1,)], sql
    assert db.execute("EXPLAIN QUERY PLAN SELECT * FROM account").fetchall()
    assert db.execute("WITH n(a) AS (SELECT 7) UPDATE account SET balance = (SELECT a FROM n)").rowcount == 1
    assert db.execute("/* c */ INSERT INTO account VALUES (50, 'bob', 1)").lastrowid == 50
    db.commit()
    assert committed() == {"ann": 7, "bob": 1}


def what_only_begins_like_an_end_is_an_error():
    db = connect()
    db.execute("UPDATE account SET balance = 1")
    for sql in ("COMMIT\nINSERT INTO account VALUES (50, 'bob', 1)", "END IF", "ROLLBACK sp1", "COMMIT TRANSACTION x y", "\ufeffROLLBACK TRANSACTION TO"):
        raises(rqlite_tx.OperationalError, db.execute, sql)
        raises(rqlite_tx.OperationalError, db.cursor().executemany, "COMMIT", [()])
        assert db.execute("SELECT sum(balance) FROM account").fetchone()[0] == 1, sql
        assert committed() == {"ann": 100}, sql
    db.commit()
    assert committed() == {"ann": 1}


def writes_give_the_rows_that_they_have():
    db = connect()
    done = db.execute("UPDATE account SET balance = 5 RETURNING balance")
    assert (done.rowcount, [row[0] for row in done.fetchall()]) == (1, [5])
    done = db.execute("UPDATE account SET balance = 6")
    assert (done.rowcount, done.fetchmany(), done.fetchall()) == (1, [], [])
    db.rollback()


def values_are_never_taken_for_sql_nor_cut():
    db = connect()
    assert list(db.execute("SELECT :a AS x, :b AS y", {"a": ":b", "b": "||(SELECT 42)||"}).fetchone()) == [":b", "||(SELECT 42)||"]
    assert list(db.execute("SELECT 1-? AS x, 'why? :no' AS y, ?1 AS z, ? AS w -- ?", (-40, 2)).fetchone()) == [41, "why? :no", -40, 2]
    for wrong in (), (1, 2), {"a": 1}, None:
        raises(rqlite_tx.ProgrammingError, db.execute, "SELECT ?", wrong)
    assert [row[0] for row in db.execute("SELECT 1 AS x UNION ALL SELECT 2.5 UNION ALL SELECT 'a'")] == [1, 2.5, "a"]
    assert list(db.execute("UPDATE account SET balance = 6")) == []
    db.execute("CREATE TABLE odd (a DATETIME, b BOOLEAN)")
    for value in "31.12.2020", "", "x'00'", " X''", "a\0b", b"", b"\xff", -1, 2.5, float("inf"), float("-inf"), None:
        done = db.execute("INSERT INTO odd VALUES (@v, $v)", {"v": value})
        assert done.rowcount == 1
        assert list(db.execute("SELECT * FROM odd WHERE rowid = ?; -- c", (done.lastrowid,)).fetchone()) == [value] * 2, value
    db.rollback()


def text_that_is_no_unicode_matches_no_other():
    db = connect()
    db.execute("UPDATE account SET name = '\ufffd'")
    for args in ("DELETE FROM account WHERE name = ?", ["\udc80"]), ("DELETE FROM account WHERE name = '\ud800'",):
        with contextlib.suppress(UnicodeEncodeError):
            db.execute(*args)
            raise AssertionError("it was sent: %a" % (args,))
    db.commit()
    assert committed() == {"\ufffd": 100}


def one_statement_fails_as_in_sqlite_and_several_as_a_whole():
    for db in connect(), connect(autocommit=True):
        raises(rqlite_tx.IntegrityError, db.execute, "INSERT OR FAIL INTO account VALUES (50, ';', 1), (51, 'ann', 1); -- ;")
        raises(rqlite_tx.IntegrityError, db.execute, "DELETE FROM account WHERE id = 50; INSERT INTO account VALUES (51, 'ann', 1)")
        assert db.execute("DELETE FROM account WHERE id = 50").rowcount == 1
        db.commit()
    db.execute("VACUUM")


def what_has_no_name_is_sent_once():
    for autocommit in True, False:
        db, sent = connect(autocommit=autocommit), []
        db.execute("PRAGMA foreign_keys")  # the first statement also checks the server's version
        hear = db._connection.getresponse

        def lose_the_answer():
            sent.append(hear().read())
            raise ConnectionResetError

        db._connection.getresponse = lose_the_answer
        db._init_connection = lambda: db._connection
        raises(rqlite_tx.OperationalError, db.execute, "UPDATE account SET balance = balance + 1")
        assert len(sent) == 1 and committed() == {"ann": 101}
    connect()._post(b'["ROLLBACK"]', [], state=json.loads(sent[0])["connection"]["state"])


def keys_can_be_deferred_by_the_first_statement():
    db = connect()
    db.execute("CREATE TABLE card(owner REFERENCES account)")
    db.commit()
    for sql in "PRAGMA defer_foreign_keys=ON", "INSERT INTO card VALUES (7)", "INSERT INTO account VALUES (7, 'bob', 1)", "DROP TABLE card":
        db.execute(sql)
    db.commit()


def names_and_errors_are_as_in_sqlite3():
    db = connect()
    assert tuple(db.execute("SELECT :a€ AS x, :नाम AS y", {"a": 1, "a€": 2, "नाम": 3}).fetchone()) == (2, 3)
    raises(rqlite_tx.IntegrityError, db.execute, "INSERT INTO account VALUES ('one', 'bob', 1)")
    raises(rqlite_tx.IntegrityError, db.execute, "INSERT OR ROLLBACK INTO account VALUES (7, 'ann', 1)")
    db.rollback()


def with_autocommit_a_savepoint_in_a_script_needs_a_begin():
    db = connect()
    db.autocommit = True
    raises(rqlite_tx.OperationalError, db.execute, "SAVEPOINT s; DELETE FROM account")
    for sql in "BEGIN", "SAVEPOINT s", "DELETE FROM account", "ROLLBACK TO s", "COMMIT":
        db.execute(sql)
    assert committed() == {"ann": 100}


if __name__ == "__main__":
    for test in (others_see_a_session_when_it_commits, rollback_and_close_leave_nothing, a_savepoint_undoes_only_its_part,
                 concurrent_sessions_keep_the_ids_they_were_told, a_conflict_does_nothing_and_retry_runs_it_again,
                 nothing_of_a_lost_transaction_runs_alone, an_answer_that_is_lost_does_nothing_twice,
                 executemany_is_whole_or_raises, one_that_only_reads_sees_one_state,
                 tables_are_reflected, text_and_blobs_come_back_whatever_the_type,
                 a_pragma_neither_opens_nor_ends_a_transaction, a_query_gives_its_rows_however_it_begins,
                 writes_give_the_rows_that_they_have, with_autocommit_a_savepoint_in_a_script_needs_a_begin,
                 values_are_never_taken_for_sql_nor_cut, text_that_is_no_unicode_matches_no_other,
                 one_statement_fails_as_in_sqlite_and_several_as_a_whole, what_has_no_name_is_sent_once,
                 keys_can_be_deferred_by_the_first_statement, names_and_errors_are_as_in_sqlite3,
                 what_only_begins_like_an_end_is_an_error, a_refused_commit_leaves_nothing_in_the_pool):
        Base.metadata.drop_all(ENGINE)
        Base.metadata.create_all(ENGINE)
        with Session(ENGINE) as first, first.begin():
            first.add(Account(name="ann"))
        test()
