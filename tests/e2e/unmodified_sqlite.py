"""The pinned SQLite without the server's patches, as a control. tests/sqlite/sqlite.mk builds the library."""
import ctypes as c
import os

P, I, S, L = c.c_void_p, c.c_int, c.c_char_p, c.c_int64  # noqa: E741
PROGRESS = c.CFUNCTYPE(I, P)
TRIGGERS, DEFENSIVE, TRUSTED = 1003, 1010, 1017  # SQLITE_DBCONFIG_*
INTEGER, FLOAT, TEXT, BLOB = 1, 2, 3, 4
INTERRUPT, ROW, DONE = 9, 100, 101
STEPS_PER_CALLBACK = 10000
SIGNATURES = dict(
    open=(I, S, P), close_v2=(I, P), prepare_v2=(I, P, S, I, P, P), step=(I, P), finalize=(I, P), errmsg=(S, P), extended_errcode=(I, P),
    column_count=(I, P), column_name=(S, P, I), column_type=(I, P, I), column_int64=(L, P, I), column_double=(c.c_double, P, I),
    column_text=(P, P, I), column_blob=(P, P, I), column_bytes=(I, P, I), bind_int64=(I, P, I, L), bind_double=(I, P, I, c.c_double),
    bind_text=(I, P, I, S, I, P), bind_blob=(I, P, I, S, I, P), bind_parameter_count=(I, P), bind_parameter_name=(S, P, I),
    get_autocommit=(I, P), changes=(I, P), last_insert_rowid=(L, P), complete=(I, S), db_config=(I, P, I, I, P),
    progress_handler=(None, P, I, PROGRESS, P), enable_load_extension=(I, P, I), load_extension=(I, P, S, S, P), limit=(I, P, I, I),
    serialize=(P, P, S, P, I), deserialize=(I, P, S, P, L, L, I), malloc64=(P, L), free=(None, P),
    backup_init=(P, P, S, P, S), backup_step=(I, P, I), backup_finish=(I, P), extended_result_codes=(I, P, I))


class api:
    extensions = []


def load(library, extensions=()):
    shared = c.CDLL(library, mode=os.RTLD_DEEPBIND)  # Python has its own SQLite
    api.extensions = extensions
    for name, (result, *arguments) in SIGNATURES.items():
        function = getattr(shared, "sqlite3_" + name)
        function.restype, function.argtypes = result, arguments
        setattr(api, name, function)


def text(data):
    return data.decode(errors="surrogateescape")


def raw(string):
    return string.encode(errors="surrogateescape")


def quote(name):
    return '"' + name.replace('"', '""') + '"'


class Control:
    """A database in memory. A statement that exceeds max_steps or max_cells fails as interrupted."""

    def __init__(self, image=b"", defensive=True, max_steps=200_000_000, max_cells=5_000_000):
        self.db, self.steps, self.max_steps, self.max_cells = P(), 0, max_steps, max_cells
        api.open(b":memory:", c.byref(self.db))
        api.enable_load_extension(self.db, 1)
        for path in api.extensions:
            assert api.load_extension(self.db, path.encode(), None, None) == 0, path
        api.enable_load_extension(self.db, 0)
        if image:
            memory = api.malloc64(len(image))
            c.memmove(memory, image[:18] + b"\1\1" + image[20:], len(image))  # a database in memory cannot be in WAL mode
            api.deserialize(self.db, b"main", memory, len(image), len(image), 3)
        api.db_config(self.db, DEFENSIVE, defensive, None)
        api.db_config(self.db, TRUSTED, 1, None)
        api.extended_result_codes(self.db, 1)
        api.limit(self.db, 0, 60 << 20)
        self.handler = PROGRESS(self.count_steps)
        api.progress_handler(self.db, STEPS_PER_CALLBACK, self.handler, None)

    def count_steps(self, _):
        self.steps += STEPS_PER_CALLBACK
        return self.steps > self.max_steps

    def reopened(self):
        """Close the connection, and return a new one to the committed data."""
        self.run("ROLLBACK")
        new = Control(self.image(), max_steps=self.max_steps, max_cells=self.max_cells)
        self.close()
        return new

    def close(self):
        api.close_v2(self.db)

    def in_transaction(self):
        return not api.get_autocommit(self.db)

    def image(self):
        size = L()
        memory = api.serialize(self.db, b"main", c.byref(size), 0)
        data = c.string_at(memory, size.value) if memory else b""
        api.free(memory)
        return data

    def replace(self, image):
        """Replace the main database, and keep the connection's settings and TEMP objects."""
        source = Control(image)
        if backup := api.backup_init(self.db, b"main", source.db, b"main"):
            api.backup_step(backup, -1)
            api.backup_finish(backup)
        source.close()

    def run(self, sql, values=()):
        """Run one statement. `values` is a list, or a dictionary by parameter name."""
        s, self.steps = P(), 0
        if api.prepare_v2(self.db, raw(sql), -1, c.byref(s), None):
            return dict(error=text(api.errmsg(self.db)), code=api.extended_errcode(self.db))
        if not s:
            return dict(rows=[], columns=[])
        names = [text(api.bind_parameter_name(s, i + 1) or b"?") for i in range(api.bind_parameter_count(s))]
        if isinstance(values, dict):
            values = [values.get(name) for name in names]
        for i, value in enumerate(values, 1):
            if isinstance(value, str):
                api.bind_text(s, i, raw(value), len(raw(value)), P(-1))
            elif isinstance(value, bytes):
                api.bind_blob(s, i, value, len(value), P(-1))
            elif value is not None:
                (api.bind_int64 if isinstance(value, int) else api.bind_double)(s, i, value)
        status, rows, size = api.step(s), [], 0
        columns = range(api.column_count(s))
        while status == ROW and size < self.max_cells:
            row = []
            for i in columns:
                kind = api.column_type(s, i)
                if kind in (TEXT, BLOB):
                    data = c.string_at((api.column_text if kind == TEXT else api.column_blob)(s, i), api.column_bytes(s, i))
                    size += len(data) >> 6
                    row.append(text(data) if kind == TEXT else data)
                else:
                    row.append(api.column_int64(s, i) if kind == INTEGER else api.column_double(s, i) if kind == FLOAT else None)
            if row:
                rows.append(tuple(row))
            size += len(row)
            status = api.step(s)
        result = dict(rows=rows, columns=[text(api.column_name(s, i)) for i in columns], names=names, values=values, size=size)
        if status == ROW or size >= self.max_cells:
            result.update(error="interrupted", code=INTERRUPT)
        elif status != DONE:
            result.update(error=text(api.errmsg(self.db)), code=api.extended_errcode(self.db))
        api.finalize(s)
        return dict(result, changes=api.changes(self.db), rowid=api.last_insert_rowid(self.db))

    def rows(self, sql, values=()):
        result = self.run(sql, values)
        return [("error", result["error"])] if "error" in result else result["rows"]


def contents(image):
    """The schema, the rows of each stored table with their rowids, and the result of an integrity check."""
    db = Control(image)
    found = {"(schema)": db.rows("SELECT type, name, tbl_name, sql FROM sqlite_schema ORDER BY 1, 2"),
             "(integrity)": db.rows("PRAGMA integrity_check"), "(version)": db.rows("PRAGMA user_version")}
    for name, *_ in db.rows("SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage"):
        table = f"{quote(name)} NOT INDEXED"
        has_rowid = not name.startswith("sqlite_") and "error" not in db.run(f"SELECT _rowid_ FROM {table} LIMIT 0")
        found[name] = db.rows(f"SELECT _rowid_, * FROM {table}") if has_rowid else sorted(db.rows(f"SELECT * FROM {table}"), key=repr)
    db.close()
    return found
