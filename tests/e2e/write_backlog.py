"""A backlog of writes behind one that is held."""
import contextlib
import json
import socket

from conftest import PATIENCE, basic, read_all, wait_until

COSTLY = "INSERT INTO t SELECT '%s' WHERE boom('20ms') > ''"
SMALL = "INSERT INTO t VALUES('%s')"
CROWD = 40
CANCEL = (8).to_bytes(4, "big")


class Backlog:
    def __init__(self, leader, boom, stack, crowd=CROWD):
        self.leader, self.boom, self.stack = leader, boom, stack
        leader.execute("CREATE TABLE t(name)")
        boom.arm()
        self.send(leader, "SELECT boom('held')")
        wait_until(lambda: self.send(leader, "SELECT 1") and self.status()["waiting"], "the log to fill", pause=0.1)
        self.age()
        self.crowd = [self.add(leader, COSTLY % "crowd") for _ in range(crowd)]

    def status(self):
        return self.leader.get("/status").json["store"]["write_backlog"]

    def wait(self, name, least):
        wait_until(lambda: self.status()[name] >= least, f"{name} to reach {least}")

    def age(self):
        """Every write so far has waited long enough to overtake, or to count as given up."""
        self.wait("delay_seconds", self.status()["delay_seconds"] + 0.5)

    def send(self, node, sql, path="/db/execute", flags=0, user=None):
        body = json.dumps({"requests": [{"type": "execute", "stmt": {"sql": sql}}]} if "pipeline" in path else [sql])
        login = f"Authorization: {basic(user + ':')}\r\n" if user else ""
        s = self.stack.enter_context(socket.create_connection((node.host, node.http), PATIENCE))
        s.sendall(f"POST {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Type: application/json\r\n"
                  f"{login}Content-Length: {len(body)}\r\n\r\n{body}".encode(), flags)
        return s

    @contextlib.contextmanager
    def one_more(self):
        waiting = self.status()["waiting"]
        yield
        self.wait("waiting", waiting + 1)

    def add(self, *args, **more):
        with self.one_more():
            return self.send(*args, **more)

    def release(self, *others):
        self.boom.disarm()
        for s in (*others, *self.crowd):
            assert b'"rows_affected":1' in read_all(s)
        return [name for name, in self.leader.query("SELECT name FROM t ORDER BY rowid", params="?level=strong")]
