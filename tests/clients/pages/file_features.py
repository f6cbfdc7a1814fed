"""Uses what statement forwarding lacks, and prints the results. They must equal those without rqlite-run."""
import ctypes
import os
import shutil
import sqlite3
import time

db = sqlite3.connect("app.db", isolation_level=None)


def show(sql, parameters=(), on=db):
    print(sql[:60], on.execute(sql, parameters).fetchall())


db.executescript("PRAGMA journal_mode=WAL; DROP TABLE t; CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t VALUES(1, 1)")
show(f"SELECT 1 FROM t WHERE id IN ({','.join('?' * 32767)})", range(32767))
show("SELECT x'41' LIKE 'A'")
show("PRAGMA data_version")
show("UPDATE t SET v = v + 1")
show("PRAGMA data_version")
before = os.stat("app.db").st_mtime_ns
while time.time_ns() < before + 50_000_000:
    time.sleep(0.01)
show("PRAGMA wal_checkpoint(TRUNCATE)")
print(os.stat("app.db").st_mtime_ns > before)

show("BEGIN IMMEDIATE")
os.system("cp app.db copy.db")
show("COMMIT")
show("VACUUM INTO 'vacuumed.db'")
show("SELECT * FROM t", on=sqlite3.connect("vacuumed.db"))
show("DELETE FROM t")
sqlite3.connect("copy.db").backup(db)
show("SELECT * FROM t")

db.executescript("PRAGMA writable_schema=ON; UPDATE sqlite_master SET sql = replace(sql, 'v)', 'v TEXT)') WHERE name = 't';"
                 "PRAGMA writable_schema=RESET")
show("SELECT name, type FROM pragma_table_info('t')")
memory = sqlite3.connect(":memory:", isolation_level=None)
memory.executescript("ATTACH 'app.db' AS a; INSERT INTO a.t VALUES(2, 'attached')")
show("SELECT count(*) FROM a.t", on=memory)

db.create_function("shout", 1, str.upper)
db.create_function("rank", 1, len)
db.create_collation("cc", lambda a, b: (a < b) - (a > b))
db.executescript("""
    CREATE TABLE c(n TEXT COLLATE cc);
    CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO c VALUES(shout(new.v)); END;
    INSERT INTO t(v) VALUES('a'), ('b');
    CREATE VIRTUAL TABLE f USING fts4(v); INSERT INTO f VALUES('a b');
    CREATE VIRTUAL TABLE f5 USING fts5(v); CREATE TABLE counts(n);
    CREATE TRIGGER counted AFTER INSERT ON f5_content BEGIN INSERT INTO counts VALUES(1); END; INSERT INTO f5 VALUES('a');
    PRAGMA case_sensitive_like=true""")
show("SELECT n FROM c ORDER BY n")
show("SELECT rank(matchinfo(f)), (SELECT count(*) FROM counts), 'a' LIKE 'A' FROM f WHERE f MATCH 'b'")

library, handle = ctypes.CDLL("libsqlite3.so.0"), ctypes.c_void_p()
hook = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p)(lambda _: print("commit hook") or 0)
library.sqlite3_open(b"app.db", ctypes.byref(handle))
library.sqlite3_commit_hook(handle, hook, None)
print(library.sqlite3_exec(handle, b"INSERT INTO counts VALUES(2)", None, None, None), library.sqlite3_close(handle))
memory.close()
db.close()
shutil.copy("app.db", "final.db")
