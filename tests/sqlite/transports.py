"""Requests to a node, with results in the form of Control.run()."""
import json
import re
import sqlite3

import rqlited
from unmodified_sqlite import text


def from_json(value):
    return bytes(value) if isinstance(value, list) else value


class Http:
    """One kept-alive connection."""

    def __init__(self, node):
        self.node, self.connection = node, node.connect()

    def close(self):
        self.connection.close()

    def get(self, path):
        response = self.node.get(path, connection=self.connection)
        assert response.status == 200, response
        return response.body

    def post(self, path, body, content_type):
        return self.node.post(path, body, headers={"Content-Type": content_type}, connection=self.connection)

    def load(self, data):
        """Return the error, if any."""
        response = self.post("/db/load", data, "application/octet-stream")
        return repr(response) if response.status != 200 or b'"error"' in response.body else None

    def applied_index(self):
        return int(self.get("/status?key=store.raft.applied_index").strip(b'"\n'))

    def request(self, statements):
        body = json.dumps([[sql, *[list(v) if isinstance(v, bytes) else v for v in values]] for sql, values in statements])
        response = self.post("/db/request?exact&blob_array", re.sub(r"(?<=[ -])Infinity(?=[,\]])", "9e999", body), "application/json")
        reply = response.json if response.status == 200 else dict(error=repr(response))
        results = reply.get("results", [])
        for result in results:
            result["rows"] = [tuple(map(from_json, row)) for row in result.get("values", [])]
            if "columns" not in result:
                result.update(changes=result.get("rows_affected", 0), rowid=result.get("last_insert_id", 0))
        return results + [dict(error="no result: " + reply.get("error", ""))] * (len(statements) - len(results))


class Driver:
    """A connection of the Python driver."""

    def __init__(self, node):
        self.node = node
        self.connection = rqlited.connect(f"{node.host}:{node.http}", autocommit=True)
        self.connection.text_factory = text

    def close(self):
        self.connection.close()

    def in_transaction(self):
        return self.connection.in_transaction

    def run(self, sql, values=()):
        try:
            cursor = self.connection.execute(sql, values)
            return dict(rows=cursor.fetchall(), columns=[d[0] for d in cursor.description or ()], changes=cursor.rowcount, rowid=cursor.lastrowid)
        except sqlite3.Error as error:
            assert self.node.alive(), self.node.log()[-2000:]
            return dict(error=str(error), code=getattr(error, "sqlite_errorcode", None))
