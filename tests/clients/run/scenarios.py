"""Each scenario prints what it observes, which must be the same on a file and on a cluster."""
import contextlib
import os
import sqlite3
import sys
import threading
import time


def connect(name="app.db"):
    return sqlite3.connect(name, isolation_level=None, uri=True, timeout=60, check_same_thread=False)


def show(db, *statements, values=()):
    for sql in statements:
        try:
            cursor = db.execute(sql, values)
            print(sql, cursor.fetchall(), [column[0] for column in cursor.description or ()], cursor.rowcount, cursor.lastrowid, end=" ")
        except sqlite3.Error as error:
            print(sql, error.sqlite_errorname, error, end=" ")
        print(db.in_transaction)


def values(db):
    for value in None, 0, -2**63, 1.5, float("inf"), float("nan"), "", "a\0b", "é😀", b"", b"\xff\0":
        show(db, "INSERT INTO t(v) VALUES(?) RETURNING v, typeof(v)", values=[value])
    show(db, "SELECT ?3, ?1, count(*) FROM t", "SELECT ?2, ?, ?2 FROM t LIMIT 1", values=[1, 2, 3])
    show(db, "SELECT :a, @b, :a, $a FROM t LIMIT 1", values={"a": 1, "b": 2})
    show(db, "SELEC", "SELECT x FROM t", "INSERT INTO t VALUES(1, 1)", "SELECT abs(v) FROM t", "/* c */ SELECT 1; -- c", "",
         "SELECT changes(), total_changes(), last_insert_rowid(), 1 FROM t LIMIT 1", "SELECT sqlite_version()")


def transactions(db):
    show(db, "COMMIT", "ROLLBACK", "BEGIN", "BEGIN", "SELECT * FROM t", "INSERT INTO t(v) VALUES(7)", "SAVEPOINT a", "CREATE TABLE u(a)",
         "SELECT * FROM u", "ROLLBACK TO a", "SELECT * FROM u", "RELEASE b", "COMMIT",
         "SAVEPOINT a", "SELECT count(*) FROM t", "DELETE FROM t WHERE id = 2", "RELEASE a",
         "BEGIN EXCLUSIVE", "ALTER TABLE t ADD w", "INSERT OR ROLLBACK INTO t(id) VALUES(1)", "SELECT * FROM t",
         "PRAGMA foreign_keys", "PRAGMA foreign_keys=ON", "CREATE TABLE c(p REFERENCES t DEFERRABLE INITIALLY DEFERRED)",
         "INSERT INTO c VALUES(9)", "BEGIN", "INSERT INTO c VALUES(9)", "COMMIT", "INSERT INTO t VALUES(9, 9)", "COMMIT", "SELECT * FROM c")


def pragmas(db):
    show(db, "PRAGMA journal_mode=WAL", "PRAGMA synchronous=NORMAL", "PRAGMA busy_timeout", "PRAGMA busy_timeout=70", "PRAGMA user_version",
         "PRAGMA user_version=7", "PRAGMA user_version", "SELECT * FROM pragma_user_version", "PRAGMA table_info(t)", "PRAGMA encoding",
         "PRAGMA cache_size=-4000", "PRAGMA temp_store=MEMORY", "PRAGMA mmap_size=0", "PRAGMA integrity_check", "PRAGMA unknown",
         "PRAGMA query_only=1", "DELETE FROM t", "PRAGMA query_only=0", "VACUUM", "ANALYZE", "SELECT * FROM sqlite_stat1", "REINDEX",
         "PRAGMA case_sensitive_like=1", "SELECT * FROM t WHERE v LIKE 'A'", "PRAGMA optimize", "SELECT name FROM pragma_database_list LIMIT 1")
    show(connect("file:./app.db?mode=ro"), "SELECT * FROM t", "DELETE FROM t", "CREATE TABLE u(a)", "PRAGMA user_version=1",
         "PRAGMA foreign_keys=1", "BEGIN", "SELECT * FROM t", "COMMIT")


def schema_changes(db):
    other = connect()
    for change in "ADD w DEFAULT 5", "RENAME w TO x", "DROP x", "RENAME TO u":
        show(db, "SELECT * FROM t")
        show(other, "ALTER TABLE t " + change)
    show(db, "SELECT * FROM t", "SELECT * FROM u")
    for n, begin in enumerate(("BEGIN", "BEGIN IMMEDIATE", "SAVEPOINT a")):
        show(other, f"ALTER TABLE u ADD c{n}")
        show(db, begin, "UPDATE u SET v = 1 RETURNING *", "ROLLBACK", "SELECT * FROM u")
    other.executescript("CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES('x y'); CREATE VIRTUAL TABLE r USING rtree(id, a, b)")
    show(connect(), "SELECT highlight(f, 0, '[', ']') FROM f('y')", "INSERT INTO r VALUES(1, 2, 3)", "SELECT * FROM r", "DROP TABLE f")


def temp_tables(db):
    show(db, "CREATE TEMP TABLE x AS SELECT * FROM t", "BEGIN", "SELECT * FROM x", "DROP TABLE t", "CREATE TABLE t(id, v, w)",
         "INSERT INTO t SELECT *, 1 FROM x", "DROP TABLE x", "COMMIT", "SELECT * FROM t", "SELECT * FROM x")
    show(db, "CREATE TEMP TRIGGER r AFTER INSERT ON t BEGIN SELECT 1; END")
    show(connect(), "ALTER TABLE t ADD z")
    show(db, "SELECT * FROM t", "DROP TRIGGER r")


def use_functions(db, deterministic):
    db.create_function("twice", 1, lambda v: v * 2, deterministic=deterministic)
    db.create_function("upper", 1, lambda v: f"<{v}>", deterministic=deterministic)
    db.create_function("rows", 0, lambda: db.execute("SELECT count(*) FROM k").fetchone()[0], deterministic=deterministic)
    show(db, "CREATE TABLE k(id INTEGER PRIMARY KEY AUTOINCREMENT, v UNIQUE NOT NULL, s AS (v || 1) STORED)",
         "SELECT twice(2)", "SELECT twice(twice(v)), upper(v) FROM t", "SELECT twice(twice(v)) FROM t", "SELECT twice(NULL) FROM t",
         "UPDATE t SET v = twice(v) WHERE id > 1", "SELECT changes()", "INSERT INTO k(v) SELECT twice(v) FROM t RETURNING id",
         "DELETE FROM k WHERE twice(id) = 6", "INSERT INTO k(v) VALUES(twice(4))", "REPLACE INTO k(v) VALUES(twice(4))",
         "UPDATE OR FAIL k SET v = twice(1)", "BEGIN", "UPDATE k SET v = twice(3)", "UPDATE t SET id = twice(id + 10)", "COMMIT",
         "CREATE VIEW w AS SELECT twice(v) FROM t", "SELECT * FROM w", "SELECT rows() FROM t", "SELECT * FROM k", "SELECT * FROM t",
         "SELECT twice(value) FROM json_each('[1,2]')", "BEGIN", "UPDATE OR ROLLBACK k SET v = twice(3)", "SELECT * FROM sqlite_sequence",
         "CREATE TEMP TABLE x AS SELECT * FROM t", "UPDATE x SET v = twice(v)", "SELECT twice(v) FROM x")


def call_tables(db):
    use_functions(db, deterministic=True)


def local_functions(db):
    use_functions(db, deterministic=False)


def aggregates_and_collations(db):
    class Join(list):
        step = list.append

        def finalize(self):
            return "+".join(self)

    db.create_aggregate("joined", 1, Join)
    db.create_collation("reverse", lambda a, b: (a < b) - (a > b))
    show(db, "CREATE TABLE u(id PRIMARY KEY) WITHOUT ROWID", "INSERT INTO u VALUES(1), (3)", "SELECT joined(v) FROM t JOIN u USING(id)",
         'SELECT v FROM t ORDER BY v COLLATE "reverse"', "INSERT INTO t(v) SELECT joined(v) FROM t", "SELECT * FROM t")


def volatile_functions(db):
    numbers = iter(range(100))
    db.create_function("serial", 0, lambda: next(numbers))
    db.create_function("n", 1, lambda v: v)
    show(db, "CREATE TABLE k(id INTEGER PRIMARY KEY AUTOINCREMENT, p REFERENCES k ON DELETE CASCADE, v UNIQUE)",
         "CREATE TABLE c(p REFERENCES t, v CHECK(v))", "PRAGMA ignore_check_constraints=1", "INSERT INTO c VALUES(1, 0), (9, 1)",
         "PRAGMA ignore_check_constraints=0", "SELECT n(v) FROM c", "UPDATE c SET v = n(0)",
         "PRAGMA query_only=1", "DELETE FROM t WHERE n(1)", "PRAGMA query_only=0", "SELECT total_changes()", "PRAGMA foreign_keys=1",
         "REPLACE INTO t VALUES(1, n('z'))", "UPDATE c SET v = n(2)", "INSERT INTO k(v) VALUES(n(1))",
         "INSERT OR IGNORE INTO k(v) VALUES(n(1))", "INSERT INTO k(p) VALUES(1)", "DELETE FROM k WHERE n(1)",
         "CREATE TRIGGER r AFTER UPDATE ON t BEGIN INSERT INTO k(v) VALUES(new.v); END", "UPDATE t SET v = n(serial()) || serial()",
         "DELETE FROM t WHERE n(id) = 3", "SELECT *, serial() FROM k", "CREATE TABLE w(v PRIMARY KEY) WITHOUT ROWID",
         "INSERT INTO w SELECT serial() FROM t", "SELECT * FROM w")


def application_code_in_ddl(db):
    db.create_function("lower", 1, lambda v: v * 2, deterministic=True)
    db.create_collation("reverse", lambda a, b: (a < b) - (a > b))
    show(db, "CREATE TABLE d(a DEFAULT (lower('X')))", "INSERT INTO d DEFAULT VALUES", "SELECT * FROM d",
         "CREATE VIEW w AS SELECT v FROM t ORDER BY v COLLATE reverse", "SELECT * FROM w", "SELECT v < 'b' COLLATE reverse FROM t",
         "CREATE TABLE u AS SELECT id, lower(v) FROM t", "BEGIN", "CREATE TEMP TABLE x AS SELECT lower(v) FROM w", "COMMIT",
         "SELECT * FROM u, x", "CREATE TABLE IF NOT EXISTS u AS SELECT lower(1)", "SELECT sql FROM sqlite_master")
    show(db, "CREATE TABLE k(id INTEGER PRIMARY KEY AUTOINCREMENT, v UNIQUE)", "INSERT OR IGNORE INTO k(v) VALUES(2), (lower(1))",
         "INSERT INTO k(v) VALUES(3)")


def limits_and_expiry(db):
    with db.blobopen("t", "v", 1) as blob:
        show(db, "UPDATE t SET v = 'z'")
        for action in blob.read, lambda: connect("file:app.db?mode=readonly"):
            try:
                action()
            except sqlite3.Error as error:
                print(error)
    db.set_progress_handler(lambda: 1, 1)
    show(db, "DELETE FROM t WHERE id > 1")
    db.set_progress_handler(None, 0)
    db.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, 1000)
    show(db, "INSERT INTO t(v) VALUES(zeroblob(2000))", "SELECT * FROM t")


def paths(db):
    os.link("app.db", "link")
    for name in "link", "missing/../app.db":
        show(connect(name), "SELECT * FROM t")
    show(db, "SELECT name, file = ? FROM pragma_database_list", values=[os.path.realpath("app.db")])


def local_time(db):
    os.environ["TZ"] = "JST-9"
    time.tzset()
    show(db, "CREATE TABLE d(a DEFAULT (time('01:00', 'localtime')))", "INSERT INTO d DEFAULT VALUES", "SELECT a, time(a, 'UTC') FROM d",
         "CREATE VIEW w AS SELECT time(a, 'localtime') FROM d", "SELECT * FROM w")
    show(db, "SELECT time(a, ?) FROM d", values=["localtime"])
    show(db, "CREATE TABLE m AS SELECT 'localtime' m, time('01:00', 'localtime')", "SELECT *, time('02:00', m) FROM m",
         "SELECT time('02:00', 'local' || 'time')", "SELECT strftime('%H', '02:00', CASE WHEN 0 THEN '1 day' ELSE m END) FROM m")
    os.environ["TZ"] = "CET-1CEST,M3.5.0,M10.5.0/3"
    time.tzset()
    db.create_function("n", 1, lambda v: v)
    show(db, "CREATE TRIGGER r AFTER INSERT ON t BEGIN UPDATE t SET v = datetime(v, 'localtime') WHERE id = new.id; END",
         "INSERT INTO t(v) VALUES('2024-03-31 00:59:59'), ('2024-03-31 01:00'), ('1900-07-01')", "BEGIN",
         "INSERT INTO t(v) VALUES(n('2024-12-01'))", "COMMIT", "SELECT v, datetime(v, 'utc') FROM t")


def attached_files(db):
    show(db, "ATTACH 'other.db' AS o", "CREATE TABLE o.a AS SELECT * FROM t", "SELECT count(*) FROM a", "PRAGMA table_info(a)",
         "BEGIN", "DELETE FROM a", "DELETE FROM t", "ROLLBACK", "INSERT INTO t(v) SELECT v FROM a", "INSERT INTO a VALUES(5, 5)",
         "INSERT INTO t(v) VALUES(last_insert_rowid())", "ALTER TABLE a ADD w", "SELECT * FROM t LEFT JOIN a USING(id)",
         "INSERT INTO a(rowid) VALUES(77)", "INSERT INTO t VALUES(1, 1) ON CONFLICT DO UPDATE SET v = 1",
         "CREATE TABLE m AS SELECT * FROM o.a", "DROP TABLE IF EXISTS n", "DETACH o", "SELECT * FROM a")
    show(connect("other.db"), "SELECT * FROM a")
    show(connect(), "SELECT * FROM t", "SELECT * FROM m")


def copies(db):
    copy = connect("copy.db")
    db.backup(copy)
    show(copy, "SELECT * FROM t")
    copy.deserialize(db.serialize())
    show(copy, "SELECT * FROM t")
    print(list(db.iterdump()))


def blobs(db):
    show(db, "INSERT INTO t(v) VALUES(zeroblob(9)), ('some text')")
    for rowid in 4, 5:
        with db.blobopen("t", "v", rowid) as blob:
            blob.write(b"a\0")
            blob[6:] = b"\xff\0z"
            print(blob.read())
    show(db, "SELECT typeof(v), hex(v) FROM t", "SELECT changes()")


def callbacks(db):
    db.set_trace_callback(print)
    show(db, "SELECT v FROM t WHERE id = ?", values=[1])
    db.set_trace_callback(None)
    for verdict in sqlite3.SQLITE_DENY, sqlite3.SQLITE_IGNORE, sqlite3.SQLITE_OK:
        db.set_authorizer(lambda action, table, column, *_, verdict=verdict: verdict if column == "v" else sqlite3.SQLITE_OK)
        show(db, "SELECT * FROM t")
    show(db, "BEGIN", "DELETE FROM t WHERE id = 1")
    db.set_progress_handler(lambda: 1, 1000)
    show(db, "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n")
    db.set_progress_handler(None, 0)
    show(db, "COMMIT", "SELECT * FROM t")


def threads_and_forks(db):
    def write():
        own = connect()
        for _ in range(10):
            own.executescript("BEGIN; INSERT INTO t(v) VALUES(1); UPDATE t SET v = v + 1 WHERE id = 1; COMMIT")

    threads = [threading.Thread(target=write) for _ in range(3)]
    if (child := os.fork()) == 0:
        db.execute("INSERT INTO t(v) VALUES(2)")
        write()
        os._exit(0)
    db.execute("INSERT INTO t(v) VALUES(2)")
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    print(os.waitpid(child, 0)[1], db.execute("SELECT count(*), total(v) FROM t").fetchall())


def unfinished_statements(db):
    other = connect()
    db.create_function("twice", 1, lambda v: v * 2, deterministic=True)
    db.create_function("n", 1, lambda v: v)
    show(db, "PRAGMA journal_mode=WAL", "PRAGMA foreign_keys=1", "CREATE TEMP TABLE x(v)",
         "CREATE TABLE c(p REFERENCES t DEFERRABLE INITIALLY DEFERRED)")
    for query in "SELECT v FROM t", "SELECT twice(v) FROM t", "SELECT n(v) FROM t", "SELECT v, random() FROM t":
        cursor = db.execute(query)
        show(other, "UPDATE t SET v = v || 1")
        show(db, "SELECT * FROM t", "SELECT twice(v), n(v) FROM t", "INSERT INTO x SELECT v FROM t", "SELECT * FROM x",
             "DELETE FROM t", "DELETE FROM t WHERE n(1)", "BEGIN IMMEDIATE")
        cursor.close()
        cursor = db.execute(query)
        show(db, "CREATE TABLE IF NOT EXISTS u(a)", "UPDATE t SET v = n(v)", "INSERT INTO c VALUES(9)", "INSERT INTO u VALUES(twice(1))",
             "SELECT * FROM t, u", "SELECT * FROM c")
        cursor.close()
    cursor = db.execute("INSERT INTO t(v) VALUES(1), (2) RETURNING v")
    show(other, "SELECT count(*) FROM t")
    show(db, "BEGIN", "ROLLBACK")
    cursor.close()
    show(db, "INSERT INTO c VALUES(9) RETURNING p", "SELECT * FROM c", "SELECT * FROM t")
    half_done = "REPLACE INTO t(id, v) VALUES(NULL, 4), ('a', 6)"
    show(db, "PRAGMA foreign_keys=OFF", half_done + " RETURNING v", "SELECT * FROM t")
    cursor = db.execute("SELECT * FROM t")
    show(db, half_done, "SELECT * FROM t")


def signs_of_change(db):
    other, versions = connect(), []
    for who, sql in ((db, "SELECT 1"), (db, "UPDATE t SET v = 1"), (other, "UPDATE t SET v = 2"), (other, "SELECT * FROM t"),
                     (db, "BEGIN; DELETE FROM t WHERE id = 1; COMMIT; CREATE TABLE u(a)"), (other, "PRAGMA user_version=3"),
                     (other, "DELETE FROM t")):
        before = db.execute("PRAGMA data_version").fetchall()
        who.executescript(sql)
        versions.append(db.execute("PRAGMA data_version").fetchall() != before)
    os.utime("app.db", (0, 0))
    db.execute("INSERT INTO t(v) VALUES(1)")
    print(versions, os.stat("app.db").st_mtime > 0)


def read_only_connections(db):
    show(connect("file:app.db?mode=ro"), "CREATE TEMP TABLE x AS SELECT * FROM t", "CREATE TEMP VIEW w AS SELECT * FROM x", "BEGIN",
         "DELETE FROM x WHERE id = 1", "PRAGMA user_version=1", "DELETE FROM t", "COMMIT", "SELECT * FROM w")
    for option in "immutable=true", "immutable=2", "immutable=no", "mode=r%6f", "m%6fde=ro", "x=1&mode=ro#y":
        show(connect("file:app.db?" + option), "INSERT INTO t(v) VALUES(1)")
    db.set_authorizer(lambda action, *_: sqlite3.SQLITE_DENY if action == sqlite3.SQLITE_PRAGMA else sqlite3.SQLITE_OK)
    show(db, "SELECT * FROM pragma_table_info('t')", "CREATE TABLE pragma_mine(a)", "SELECT * FROM pragma_mine")


def full_text_functions(db):
    for deterministic in True, False:
        for name, arguments in ("rank", 1), ("bm25", -1), ("same", 1):
            db.create_function(name, arguments, lambda v: v, deterministic=deterministic)
        show(db, "CREATE VIRTUAL TABLE IF NOT EXISTS f USING fts4(a)", "CREATE VIRTUAL TABLE IF NOT EXISTS g USING fts5(a)",
             "INSERT INTO f VALUES('a b')", "INSERT INTO g VALUES(same('a b'))", "SELECT total_changes()", "BEGIN",
             "SELECT rank(matchinfo(f)), bm25(matchinfo(f)) FROM f WHERE f MATCH 'b'", "SELECT rank() OVER (ORDER BY v) FROM t",
             "INSERT INTO t(v) VALUES(1)", "COMMIT")


def counters_after_a_failed_commit(db):
    db.executescript("""CREATE TABLE c(id NOT NULL REFERENCES t DEFERRABLE INITIALLY DEFERRED); CREATE TABLE log(id);
                        CREATE TABLE d(id REFERENCES t DEFERRABLE INITIALLY DEFERRED);
                        CREATE TRIGGER logged AFTER INSERT ON d BEGIN INSERT INTO log VALUES(new.id); END; PRAGMA foreign_keys=1""")
    db.create_function("same", 1, lambda v: v, deterministic=True)
    db.create_function("volatile", 1, lambda v: v)
    db.create_collation("ours", lambda a, b: (a > b) - (a < b))
    counters = "SELECT changes(), total_changes()"
    for write in "INSERT INTO d VALUES(9) RETURNING id", "INSERT INTO d VALUES(same(9))":
        show(db, write, "INSERT INTO d(rowid) VALUES(100 * total_changes() + changes())")  # a trigger needs the server's counters
    writes = [f"INSERT INTO {table} VALUES(1), ({key})" for table in "cd" for key in ("9", "same(9)", "volatile(9)")]
    writes.append("INSERT INTO c SELECT v FROM t ORDER BY v COLLATE ours")
    writes += [f"INSERT OR FAIL INTO c SELECT {key} UNION ALL SELECT NULL{order}" for key in (1, 9, "same(1)", "same(9)")
               for order in ("", " ORDER BY 1 COLLATE ours DESC")]
    for reading in False, True:
        for write in writes:
            for returning in "", " RETURNING id":
                reader = db.execute("SELECT * FROM t LIMIT ?", [3 * reading])
                show(db, "UPDATE t SET v = v", write + returning, counters)
                reader.close()
    unfinished = db.execute("INSERT INTO c VALUES(7), (8), (9) RETURNING id")
    db.execute("INSERT INTO log VALUES(1)")
    with contextlib.suppress(sqlite3.IntegrityError):
        print(unfinished.fetchall())
    show(db, counters, "SELECT * FROM c", "SELECT * FROM log")


def qualified_temp_names(db):
    db.execute("PRAGMA journal_mode=WAL")
    db.executescript("CREATE TABLE other(a); CREATE TEMP TABLE reads_use_the_leader(a)")
    db.create_collation("ours", lambda a, b: (a > b) - (a < b))
    for ddl in ("CREATE TEMP TABLE a(v)", "CREATE TABLE temp.b(v PRIMARY KEY)", "CREATE VIEW TEMP.c AS SELECT 1", "CREATE INDEX temp.d ON a(v)",
                "CREATE TRIGGER temp.e AFTER INSERT ON a BEGIN SELECT 1; END", "ALTER TABLE temp.a ADD w", "DROP TABLE temp.a"):
        show(db, "BEGIN", "SELECT * FROM other")
        show(connect(), "INSERT INTO t(v) VALUES(1)")
        show(db, ddl, "SELECT count(*) FROM t", "COMMIT")
    show(db, "CREATE TABLE temp.f AS SELECT v FROM t ORDER BY v COLLATE ours", "SELECT * FROM temp.f", "SELECT name FROM sqlite_master")
    show(connect("file:app.db?mode=ro"), "CREATE TABLE temp.g AS SELECT * FROM t", "SELECT * FROM g")


def vacuum_into(db):
    show(db, "VACUUM INTO 'b.db'", "VACUUM INTO 'b.db'", "BEGIN", "VACUUM INTO 'd.db'", "COMMIT", "VACUUM INTO 'missing/b.db'")
    show(connect("file:app.db?mode=ro"), "VACUUM main INTO ?", values=["c.db"])
    for name in "b.db", "c.db":
        show(connect(name), "SELECT * FROM t")


def closed_standard_error(db):
    os.close(2)
    rows = db.execute("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 30000) SELECT i, zeroblob(100) FROM n")
    for _ in range(3000):
        with contextlib.suppress(OSError):
            os.write(2, b"x" * 500)
    print(sum(i for i, _ in rows))


SCENARIOS = [values, transactions, pragmas, schema_changes, temp_tables, call_tables, local_functions, aggregates_and_collations,
             volatile_functions, application_code_in_ddl, limits_and_expiry, paths,
             local_time, attached_files, copies, blobs, callbacks, threads_and_forks, unfinished_statements, signs_of_change,
             read_only_connections, full_text_functions, counters_after_a_failed_commit, qualified_temp_names, vacuum_into, closed_standard_error]

if __name__ == "__main__":
    first = connect()
    first.executescript("CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t(v) VALUES('a'), ('b'), ('c')")
    globals()[sys.argv[1]](first)
