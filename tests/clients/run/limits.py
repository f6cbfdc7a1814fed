"""Checks each limit and compile option that a connection reports against what the cluster does with it."""
from ctypes import c_int

from capi import OK, TOOBIG, Connection, lib

db = Connection("app.db")


def works(*statements: str) -> bool:
    return all(db.run(sql)[0] == OK for sql in statements)


def value(sql: str) -> str:
    code, rows = db.run(sql)
    assert code == OK, (sql, lib.sqlite3_errmsg(db.handle))
    return rows[0][0].decode()


def repeat(text: str, n: int, separator: str = ",") -> str:
    return separator.join([text] * n)


def fires_triggers(depth: int) -> bool:
    return works("DROP TRIGGER IF EXISTS r", "DELETE FROM t", "PRAGMA recursive_triggers=1",
                 f"CREATE TRIGGER r AFTER INSERT ON t WHEN new.v < {depth} BEGIN INSERT INTO t VALUES(new.v + 1); END", "INSERT INTO t VALUES(1)")


def attaches(n: int) -> bool:
    other = Connection("app.db")
    return all(other.run(f"ATTACH ':memory:' AS a{i}")[0] == OK for i in range(n))


# By SQLITE_LIMIT_* number: the option's name, and whether a statement of that size works. Each reaches the server, except ATTACH.
LIMITS = {
    0: ("MAX_LENGTH", lambda n: works(f"INSERT INTO u SELECT length(zeroblob({n}))")),
    1: ("MAX_SQL_LENGTH", lambda n: works("INSERT INTO u VALUES(" + " " * (n - 23) + "1)")),
    2: ("MAX_COLUMN", lambda n: works(f"SELECT {repeat('v', n)} FROM u")),
    3: ("MAX_EXPR_DEPTH", lambda n: works(f"SELECT {repeat('v', n, '+')} FROM u")),
    4: ("MAX_COMPOUND_SELECT", lambda n: works(repeat("SELECT v FROM u", n, " UNION ALL "))),
    6: ("MAX_FUNCTION_ARG", lambda n: works(f"SELECT max({repeat('v', n)}) FROM u")),
    7: ("MAX_ATTACHED", attaches),
    8: ("MAX_LIKE_PATTERN_LENGTH", lambda n: works(f"SELECT v LIKE '{'a' * n}' FROM u")),
    9: ("MAX_VARIABLE_NUMBER", lambda n: works(f"SELECT 1 FROM u WHERE v IN ({repeat('?', n)})", f"INSERT INTO u VALUES(?{n})")),
    10: ("MAX_TRIGGER_DEPTH", fires_triggers),
}
# The server has SQLite's default of 250,000,000 instructions, a program that its memory limits reject. Threads are a maximum.
UNREACHABLE = {5: "MAX_VDBE_OP", 11: "MAX_WORKER_THREADS"}

FEATURES = {
    "DEFAULT_AUTOVACUUM": lambda setting: value("PRAGMA auto_vacuum") == (setting or "0"),
    "DEFAULT_PAGE_SIZE": lambda setting: value("PRAGMA page_size") == setting,
    "DEFAULT_RECURSIVE_TRIGGERS": lambda setting: value("PRAGMA recursive_triggers") == (setting or "0"),
    "ENABLE_COLUMN_METADATA": lambda _: lib.sqlite3_column_table_name(db.prepare("SELECT v FROM u")[1], 0) != 0,
    "ENABLE_DBSTAT_VTAB": lambda _: int(value("SELECT count(*) FROM dbstat")) > 0,
    "ENABLE_FTS3": lambda _: works("CREATE VIRTUAL TABLE f3 USING fts3(a)", "INSERT INTO f3 VALUES('a c')"),
    "ENABLE_FTS3_PARENTHESIS": lambda _: value("SELECT count(*) FROM f3 WHERE f3 MATCH '(a OR b) AND c'") == "1",
    "ENABLE_FTS4": lambda _: works("CREATE VIRTUAL TABLE f4 USING fts4(a)"),
    "ENABLE_FTS5": lambda _: works("CREATE VIRTUAL TABLE f5 USING fts5(a)"),
    "ENABLE_GEOPOLY": lambda _: works("CREATE VIRTUAL TABLE g USING geopoly(a)"),
    "ENABLE_MATH_FUNCTIONS": lambda _: value("SELECT sqrt(4) FROM u") == "2.0",
    "ENABLE_RTREE": lambda _: works("CREATE VIRTUAL TABLE rt USING rtree(id, a, b)"),
    "ENABLE_UPDATE_DELETE_LIMIT": lambda _: works("DELETE FROM t LIMIT 1"),
    "LIKE_DOESNT_MATCH_BLOBS": lambda _: works("CREATE TABLE b(v TEXT UNIQUE)", "INSERT INTO b VALUES(x'41'), ('A')") and all(
        value(f"SELECT count(*) FROM b WHERE {test}") == "1" for test in ("v LIKE 'a'", "v GLOB 'A*'", "v GLOB 'A*' OR v GLOB 'B*'")),
    "SOUNDEX": lambda _: value("SELECT soundex('ada') FROM u") == "A300",
    "USE_URI": lambda _: Connection("file:app.db?mode=ro").run("SELECT 1 FROM u LIMIT 1")[1] != [],
}
# These describe the library in this process, or change only speed and memory use.
LOCAL = {"ALLOW_ROWID_IN_VIEW", "ATOMIC_INTRINSICS", "COMPILER", "DEFAULT_FILE_FORMAT", "DEFAULT_PCACHE_INITSZ", "DEFAULT_SECTOR_SIZE",
         "DEFAULT_WORKER_THREADS", "DIRECT_OVERFLOW_READ", "ENABLE_LOAD_EXTENSION", "HAVE_ISNAN", "MALLOC_SOFT_LIMIT", "MAX_DEFAULT_PAGE_SIZE",
         "MAX_SCHEMA_RETRY", "MUTEX_PTHREADS", "OMIT_LOOKASIDE", "SYSTEM_MALLOC", "TEMP_STORE", "THREADSAFE"}


def check_options() -> dict[str, str]:
    listed = []
    while option := lib.sqlite3_compileoption_get(len(listed)):
        listed.append(option)
    for sql in "PRAGMA compile_options", "SELECT * FROM pragma_compile_options":
        assert db.run(sql) == (OK, [(option,) for option in listed]), sql
    for option in *listed, b"ENABLE_SESSION", b"MAX_LENGTH=1000000000":
        assert lib.sqlite3_compileoption_used(option) == int(value(f"SELECT sqlite_compileoption_used('{option.decode()}')")) == (option in listed)
    options = dict(option.decode().partition("=")[::2] for option in listed)
    for name in sorted(options.keys() - LOCAL - {name for name, _ in LIMITS.values()} - {*UNREACHABLE.values()}):
        assert name in FEATURES, f"check {name} here, or list it as unavailable in dialect.c"
        assert FEATURES[name](options[name]), name
    return options


def check_limits(options: dict[str, str]) -> None:
    assert [number for number in range(20) if lib.sqlite3_limit(db.handle, number, -1) >= 0] == sorted(LIMITS | UNREACHABLE)
    for number, (name, accepts) in LIMITS.items():
        most = lib.sqlite3_limit(db.handle, number, -1)
        assert lib.sqlite3_limit(db.handle, number, most) == most == int(options[name]), name
        assert accepts(most), (name, lib.sqlite3_errmsg(db.handle))
        assert not accepts(most + 1), name


def check_parameters() -> None:
    most = lib.sqlite3_limit(db.handle, 0, -1)
    insert = db.prepare("INSERT INTO u VALUES(?)")[1]
    assert lib.sqlite3_bind_zeroblob(insert, 1, c_int(most + 1)) == TOOBIG
    assert lib.sqlite3_bind_blob(insert, 1, b"", c_int(200 << 20), None) == TOOBIG  # it is never read


assert works("CREATE TABLE t(v)", "CREATE TABLE u(v)", "INSERT INTO u VALUES(1)")
check_limits(check_options())
check_parameters()
