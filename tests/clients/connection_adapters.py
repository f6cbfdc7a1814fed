"""One interface to a connection of each client: send(statements) returns an Outcome."""
import re
import sqlite3
import subprocess
from pathlib import Path

import hrana
import rqlited
from conftest import BIN, PATIENCE, ROOT
from driver_fixtures import hosts
from sql_lines import Outcome, Program, build_c_client

CLIENTS = ["c", "rqlited", "go", "hrana", "shell"]


def literals(rows):
    return [",".join("NULL" if value is None else repr(value) for value in row) for row in rows]


class Lines(Program):
    def send(self, statements):
        return self.run("; ".join(statements))


class Shell(Program):
    def __init__(self, nodes, program=f"{BIN}/rqlite"):
        super().__init__(program, "-q", "-H", "127.0.0.1", "-p", str(nodes[-1].http), stderr=subprocess.STDOUT)
        assert self.run(".gather never\n.mode quote\n.headers off\n.print end ? ?").rows == []

    def send(self, statements):
        try:
            lines = self.run("; ".join(statements) + ";\n.print end ? ?").rows
        except EOFError as output:  # it exits when a transaction is lost
            lines, self.has_exited = output.args, True
        error = " ".join(line for line in lines if line.startswith(("ERR!", "Error:")))
        rows = [line for line in lines if not re.fullmatch(r"\d+ rows? affected", line)]
        # It prints the rows of every statement of a script.
        return Outcome(None if error or len(statements) > 1 else rows, error, None, None)

    def close(self):
        self.process.communicate(timeout=PATIENCE)
        assert self.process.returncode in (0, 1)  # 1 after any failed statement


class Python:
    def __init__(self, nodes):
        self.db = rqlited.connect(hosts(*nodes), isolation_level=None)

    def rows(self, statements):
        if len(statements) > 1 and not self.db.in_transaction:  # otherwise executescript() would commit first
            self.db.executescript("; ".join(statements))
            return None
        return [literals(self.db.execute(sql).fetchall()) for sql in statements][-1]

    def send(self, statements):
        try:
            return Outcome(self.rows(statements), "", 0, not self.db.in_transaction)
        except sqlite3.Error as error:
            return Outcome([], str(error), getattr(error, "sqlite_errorcode", 0), not self.db.in_transaction)

    def close(self):
        self.db.close()


class Hrana:
    def __init__(self, nodes):
        self.stream = hrana.Stream(nodes[-1])
        assert self.stream("PRAGMA foreign_keys = OFF") == ["ok"]  # libSQL's default is ON

    def send(self, statements):
        request = hrana.sequence if len(statements) > 1 else hrana.execute
        # get_autocommit also acknowledges a rollback by the statement. Until then, later ones would fail.
        result, state = self.stream.send(request("; ".join(statements)), hrana.AUTOCOMMIT)
        autocommit = state["response"]["is_autocommit"]
        if error := result.get("error"):
            return Outcome([], error["message"], getattr(sqlite3, error.get("extended_code", error["code"]), 0), autocommit)
        if len(statements) > 1:
            return Outcome(None, "", 0, autocommit)
        rows = [[int(v["value"]) if v["type"] == "integer" else v.get("value") for v in row] for row in result["response"]["result"]["rows"]]
        return Outcome(literals(rows), "", 0, autocommit)

    def close(self):
        self.stream.send(hrana.CLOSE)


def connector(client, directory, tree=ROOT):
    """Returns connect(nodes) for a client of that checkout, and builds what it needs. Python's clients are the imported ones."""
    binaries, program = BIN if tree == ROOT else f"{tree}/build/bin", Path(directory, "lines")
    if client == "c":
        program = build_c_client(directory, tree, binaries)
    if client == "go":
        subprocess.check_call(["go", "build", "-buildvcs=false", "-o", program, "./lines"], cwd=Path(tree, "tests/clients/go"))
    return {"rqlited": Python, "hrana": Hrana, "shell": lambda nodes: Shell(nodes, f"{binaries}/rqlite"),
            "c": lambda nodes: Lines(program, ",".join(f"127.0.0.1:{node.raft}" for node in nodes)),
            "go": lambda nodes: Lines(program, hosts(*nodes))}[client]
