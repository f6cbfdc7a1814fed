"""SQLite's C API through ctypes, without the statement handling of Python's sqlite3 module."""
from ctypes import CDLL, POINTER, byref, c_char_p, c_int, c_int64, c_void_p

OK, BUSY, IOERR, TOOBIG, ROW, DONE, BUSY_SNAPSHOT = 0, 5, 10, 18, 100, 101, 517
lib = CDLL("libsqlite3.so.0")
for name in "errmsg", "column_text", "compileoption_get":
    getattr(lib, "sqlite3_" + name).restype = c_char_p
lib.sqlite3_last_insert_rowid.restype = c_int64
lib.sqlite3_set_last_insert_rowid.argtypes = c_void_p, c_int64
lib.sqlite3_prepare_v2.argtypes = c_void_p, c_char_p, c_int, POINTER(c_void_p), c_void_p


class Connection:
    def __init__(self, path: str) -> None:
        self.handle = c_void_p()
        assert lib.sqlite3_open(path.encode(), byref(self.handle)) == OK
        lib.sqlite3_extended_result_codes(self.handle, 1)

    def prepare(self, sql: str) -> tuple[int, c_void_p]:
        statement = c_void_p()
        return lib.sqlite3_prepare_v2(self.handle, sql.encode(), -1, byref(statement), None), statement

    def run(self, sql: str, parameter: int = 0) -> tuple[int, list[tuple]]:
        """Returns OK or the error, and the rows."""
        code, statement = self.prepare(sql)
        rows = []
        if code == OK:
            if lib.sqlite3_bind_parameter_count(statement):
                lib.sqlite3_bind_int(statement, 1, parameter)
            while lib.sqlite3_step(statement) == ROW:
                rows.append(row(statement))
            code = lib.sqlite3_finalize(statement)
        return code, rows


def row(statement: c_void_p) -> tuple:
    return tuple(lib.sqlite3_column_text(statement, i) for i in range(lib.sqlite3_data_count(statement)))


def observe(db: Connection, function: str, statement: c_void_p, *arguments: int) -> tuple[int, tuple, int, int]:
    """Calls sqlite3_<function>. Returns its code, the row, the autocommit mode and the last rowid."""
    code = getattr(lib, "sqlite3_" + function)(statement, *arguments)
    return code, row(statement) if code == ROW else (), lib.sqlite3_get_autocommit(db.handle), lib.sqlite3_last_insert_rowid(db.handle)
