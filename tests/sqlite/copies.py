"""Compare a node's contents with each kind of copy."""
import itertools
import re
from contextlib import closing

from conftest import wait_until
from followers import WHOLE, Stream
from replay import ConnectionReplay
from statements import head
from transports import Http, from_json
from unmodified_sqlite import TRIGGERS, Control, api, quote

MAX_EVENTS = 1000


class StreamCopy:
    """Applies change events as the manual describes. Unlike followers.Copy, it has the pinned SQLite, which the tests' DDL needs."""

    def __init__(self, image):
        self.db, self.errors = Control(image, defensive=False), []
        api.db_config(self.db.db, TRIGGERS, 0, None)
        self.db.run("PRAGMA ignore_check_constraints=1")

    def run(self, sql, values=()):
        if error := self.db.run(sql, [*values]).get("error"):
            self.errors.append((sql, error))

    def define(self, event):
        tables = "SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage"
        before = self.db.rows(tables)
        for setting in "legacy_alter_table", "foreign_keys":
            self.run(f"PRAGMA {setting}={event.get(setting, False)}")
        self.run(event["sql"])
        self.run("PRAGMA foreign_keys=0")
        if re.match(r"CREATE\s+VIRTUAL", head(event["sql"])):  # the first rows of its shadow tables follow as events
            for name, in set(self.db.rows(tables)) - set(before):
                self.run(f"DELETE FROM {quote(name)}")

    def change(self, event):
        table = quote(event["table"])
        columns = self.db.rows("SELECT name, pk, hidden FROM pragma_table_xinfo(?)", [event["table"]])
        aliases = [name for name in ("_rowid_", "rowid", "oid") if name not in [column[0].lower() for column in columns]]
        rowid = [name for name in aliases[:1] if "error" not in self.db.run(f"SELECT {name} FROM {table} LIMIT 0")]
        if event["op"] != "INSERT":
            key = dict.fromkeys(rowid, event.get("old_row_id", 0)) or {name: from_json(event["before"][name]) for name, pk, _ in columns if pk}
            self.run(f"DELETE FROM {table} WHERE " + " AND ".join(f"{quote(name)} = ?" for name in key), key.values())
        if event["op"] != "DELETE":
            row = dict.fromkeys(rowid, event.get("new_row_id", 0)) | {name: from_json(event["after"][name]) for name, _, hidden in columns if not hidden}
            self.run(f"INSERT INTO {table}({', '.join(map(quote, row))}) VALUES({', '.join('?' * len(row))})", row.values())


class CopiesReplay(ConnectionReplay):
    """`follower` is in the node's cluster, and `spare` is a cluster of its own."""

    def __init__(self, node, follower, spare, *args):
        super().__init__(node, *args)
        self.node, self.follower, self.spare = node, follower, spare

    def run(self):
        self.node.post("/snapshot")  # a restart then replays only this database
        since = self.http.applied_index()
        super().run()
        image = self.http.get("/db/backup")
        self.check_loads(image)
        self.check_follower(image)
        self.http.close()
        self.node.kill().start()
        self.compare_images("restart", image, self.http.get("/db/backup"))
        self.check_stream(image, since)

    def check_loads(self, image):
        with closing(Http(self.spare)) as spare:
            for kind, data in ("dump", self.http.get("/db/backup?fmt=sql")), ("backup", image):
                if error := spare.load(self.empty) or spare.load(data):
                    self.report(kind, "(load)", None, error)
                else:
                    self.compare_images(kind, image, spare.get("/db/backup"))

    def check_follower(self, image):
        index = self.http.applied_index()
        with closing(Http(self.follower)) as follower:
            wait_until(lambda: follower.applied_index() >= index, "the follower to catch up")
            self.compare_images("follower", image, follower.get("/db/backup?noleader"))
            assert re.search(rb"^rqlite_replica_differences_total\S* 0$", follower.get("/metrics"), re.M), "the follower diverged"

    def check_stream(self, image, since):
        self.node.execute("CREATE TABLE end_of_stream(x)")
        with Stream(self.node, f"{WHOLE}&since={since}") as stream:
            events = (event for message in stream for event in message.data["events"])
            events = list(itertools.islice(itertools.takewhile(lambda event: "end_of_stream" not in event.get("sql", ""), events), MAX_EVENTS))
        if len(events) == MAX_EVENTS:
            return
        copy = StreamCopy(self.empty)
        for event in events:
            (copy.define if event["op"] == "DDL" else copy.change)(event)
        for sql, error in copy.errors:
            self.report("stream", sql, None, error)
        self.compare_images("stream", image, copy.db.image(), ignore=r"sqlite_|\(version")
        copy.db.close()
