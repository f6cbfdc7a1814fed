"""Sends ordinary_sql.py through a Python client: ordinary_python.py rqlited|rqlite_tx|sqlite3|grpc TARGET

It is a program of its own, so that PYTHONPATH can choose the client's release. Each line of output has a label, a tab and a result.
"""
import datetime
import decimal
import importlib
import sys

from ordinary_sql import READS, STATELESS, STATEMENTS


def dbapi(name, target):
    module, (host, _, port) = importlib.import_module(name), target.partition(":")

    def connect(**options):
        return module.connect(host=host, port=int(port), **options) if name == "rqlite_tx" else module.connect(target, **options)

    def run(db, method, sql, *arguments):
        cursor = db.cursor()
        try:
            getattr(cursor, method)(sql, *arguments)
            result = list(map(tuple, cursor.fetchmany(2))), list(map(tuple, cursor.fetchall())), cursor.description, cursor.rowcount, cursor.lastrowid
        except Exception as error:
            result = type(error).__name__, str(error), getattr(error, "sqlite_errorcode", None), getattr(error, "sqlite_errorname", None)
        return sql, (result, db.in_transaction, getattr(db, "total_changes", None))

    db = connect(autocommit=True) if name == "rqlite_tx" else connect(isolation_level=None)
    for _, sql, parameters in STATEMENTS:
        yield run(db, "execute", sql, parameters)
    for value in (True, False, bytearray(b"\1"), memoryview(b"\2"), datetime.date(2024, 2, 29), datetime.datetime(2024, 2, 29, 1, 2, 3, 4000),
                  decimal.Decimal("1.10"), 2**63, float("inf"), float("nan"), "x'01'"):
        yield run(db, "execute", "INSERT INTO log VALUES(:b), (:a)", {"a": value, "b": 1})
    yield run(db, "executescript", "INSERT INTO log VALUES(1); INSERT INTO log VALUES(2); nonsense")
    db.close()
    db = connect()
    for end in db.commit, db.rollback, db.close:
        yield run(db, "executemany", "INSERT INTO log VALUES(?), (?)", [(end.__name__, 1), (b"\3", 2.5), (None, "")])
        end()


def stubs(target):
    import grpc
    from rqlited import database_pb2 as pb

    channel = grpc.insecure_channel(target, [("grpc.enable_http_proxy", 0)])

    def call(method, statements, **fields):
        """Rows are listed singly, because their division into messages varies."""
        kinds = {int: "integer", float: "real", str: "text", bytes: "blob"}
        request = pb.Request(statements=[{"sql": sql, "parameters": [{} if v is None else {kinds[type(v)]: v} for v in parameters]}
                                         for _, sql, parameters in statements], **fields)
        stream = channel.unary_stream("/rqlite.v1.Database/" + method, pb.Request.SerializeToString, pb.Response.FromString)
        try:
            for message in stream(request):
                message.DiscardUnknownFields()
                for result in message.results:
                    yield from ((result.statement, str(part)) for part in [*result.columns, *result.rows])
                    yield from ((result.statement, field.name, str(value)) for field, value in result.ListFields()
                                if field.name not in ("statement", "columns", "rows"))
        except grpc.RpcError as error:
            yield error.code(), error.details(), dict(error.trailing_metadata()).get("rqlite-error")

    for statement in STATELESS:
        yield statement.sql, list(call("Execute", [statement]))
    yield "Query", list(call("Query", READS))
    for method in "Execute", "Query":
        yield f"{method} without statements", list(call(method, []))
        for atomic in False, True:
            batch = [(False, sql, ()) for sql in ("INSERT INTO log VALUES(1)", "nonsense", "INSERT INTO log VALUES(2)")]
            yield f"{method} {atomic=}", list(call(method, batch, atomic=atomic))


if __name__ == "__main__":
    for label, outcome in stubs(sys.argv[2]) if sys.argv[1] == "grpc" else dbapi(*sys.argv[1:]):
        print(f"{label}\t{outcome!a}")
