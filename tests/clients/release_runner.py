"""Runs programs of connection_scripts.py on three nodes of one server, with the clients of one checkout.

Each Runner is a process, because Python can import only one release of a driver.
"""
import functools
import json
import os
import pickle
import subprocess
import sys
import tempfile
from contextlib import ExitStack, closing

import conftest  # first, because it makes the others importable

# isort: split
import frames
from activity import background, listed
from connection_adapters import connector, literals
from connection_scripts import JOB_ROWS, JOBS, RESET, SCHEMA, Backlog, LeaderChange
from sql_lines import Outcome
from test_entries_that_end_nodes import Boom
from test_same_as_sqlite import RECONNECT, Pair

# The ages, as the leader reports them, at which v1.4.0 stops admitting writes, and lets them overtake or give up.
STALLED_SECONDS, WAITED_SECONDS = 0.55, 0.25
DONE = Outcome(None, "", None, None)


class Runner:
    def __init__(self, server, tree, directory):
        self.process = subprocess.Popen([sys.executable, __file__, server, tree, directory], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        env=os.environ | {"PYTHONPATH": f"{tree}/clients/python", "PYTHONWARNINGS": "ignore"},
                                        preexec_fn=conftest.die_with_us)

    def start(self, client, at_follower, program):
        pickle.dump((client, at_follower, program), self.process.stdin)
        self.process.stdin.flush()

    def outcomes(self):
        """One for each step, and a last one with the stored rows."""
        return pickle.load(self.process.stdout)

    def close(self):
        self.process.communicate(timeout=conftest.PATIENCE)


def json_error(body):
    return "" if body and body.startswith(b'{"results":[{') and b'"error"' not in body else repr(body)


class Http2(frames.Client):
    """Overlapping writes on one connection."""

    def __init__(self, node):
        super().__init__(node.http)
        self.bodies, self.ended = {}, set()

    def post(self, sql):
        stream = 2 * len(self.bodies) + 1
        self.bodies[stream] = b""
        self.send(frames.frame(frames.HEADERS, frames.END_HEADERS, stream, frames.request("/db/execute", "POST")),
                  frames.frame(frames.DATA, frames.END_STREAM, stream, json.dumps([sql]).encode()))
        return lambda: self.error(stream), lambda: self.send(frames.frame(frames.RST_STREAM, 0, stream, (8).to_bytes(4, "big")))

    def error(self, wanted):
        while wanted not in self.ended and (frame := self.read()):
            kind, flags, stream, payload = frame
            if kind == frames.DATA:
                self.bodies[stream] += payload
            if kind == frames.RST_STREAM or (kind in (frames.HEADERS, frames.DATA) and flags & frames.END_STREAM):
                self.ended.add(stream)
        return json_error(self.bodies[wanted])


def post_http1(connection, sql):
    connection.request("POST", "/db/execute", json.dumps([sql]))
    return lambda: json_error(connection.getresponse().read()), connection.close


def post_by_client(connection, sql):
    return background(lambda: connection.send([sql]).error), None


class Deployment:
    def __init__(self, server, tree, directory):
        def make_node(node_id):
            node = conftest.Node(tempfile.mkdtemp(dir=directory), node_id)
            node.program = server
            return node

        self.boom = Boom(directory)
        self.cluster = conftest.Cluster(make_node).start(3, *self.boom.flags)
        self.connector = functools.cache(lambda client: connector(client, directory, tree))

    def lead(self, node):
        conftest.wait_until(lambda: (leader := self.cluster.leader()) is node or not leader.post("/leader?wait", {"id": node.id}), "the transfer")
        node.write("SELECT 1")

    def change_leader(self, step):
        """From node 1 to node 2."""
        if step.is_kill:
            self.cluster[1].kill()
            self.cluster.leader()
            self.cluster[1].start()
        self.lead(self.cluster[2])
        return DONE

    def wait_at_leader(self, text, seconds=0.0):
        def has_waited():
            return any(text in item["sql"] and item["node"] == "1" and item["elapsed"] >= seconds for item in listed(self.cluster[1]))

        conftest.wait_until(has_waited, f"{text} to wait at the leader", pause=seconds / 2 or None)

    def run_backlog(self, step, connect):
        leader, follower = self.cluster[1], self.cluster[3]
        with ExitStack() as stack:
            shared = {node: stack.enter_context(Http2(node)) for node in (leader, follower)}

            def sender(call):
                """post(sql) returns two functions: one waits for the error, and one gives up."""
                node = follower if call.at_follower else leader
                if call.transport == "http2":
                    return shared[node].post
                if call.transport == "http1":
                    return functools.partial(post_http1, stack.enter_context(closing(node.connect())))
                return functools.partial(post_by_client, stack.enter_context(closing(connect([node]))))

            senders = list(map(sender, step.calls))
            self.boom.arm()
            pending = [shared[leader].post("SELECT boom('held')")[0]]
            try:
                self.wait_at_leader("boom(", STALLED_SECONDS)
                for number, (call, post) in enumerate(zip(step.calls, senders, strict=True), 1):
                    mark = f" /* call {number} */ "
                    error, give_up = post(call.sql.replace(" ", mark, 1))
                    self.wait_at_leader(mark, WAITED_SECONDS if call.gives_up or number == len(senders) else 0)
                    if call.gives_up:
                        give_up()
                    else:
                        pending.append(error)
            finally:
                self.boom.disarm()
            errors = "".join(error() for error in pending)
        return Outcome(literals(leader.query(JOB_ROWS, params="?level=strong")), errors, None, None)

    def stored_rows(self):
        """Those of a backlog are in its own outcome."""
        leader = self.cluster.leader()
        schema = leader.query("SELECT type, name, sql FROM sqlite_schema WHERE name NOT IN ('jobs', 'carts') ORDER BY 2", params="?level=strong")
        reads = [f"SELECT {'' if 'WITHOUT ROWID' in sql else 'rowid, '}* FROM {name}" for kind, name, sql in schema if kind == "table"]
        results = leader.post("/db/query", [*reads, "PRAGMA user_version"]).results
        for node in self.cluster.nodes:
            conftest.wait_until(lambda node=node: node.post("/db/query?level=none", reads).outcome == results[:-1], "equal rows on every node")
        return Outcome([schema, *(result.get("values") for result in results)], "", None, None)

    def run(self, client, at_follower, program):
        connect, outcomes = self.connector(client), []
        self.lead(self.cluster[1])
        self.cluster[1].write(*RESET, "PRAGMA user_version = 0", *SCHEMA, *JOBS)
        if LeaderChange(True) in program:
            self.cluster[1].post("/snapshot")  # or its restart would replay all earlier programs
            at_follower = True  # a client of one address would race with that restart
        node = self.cluster[3 if at_follower else 1]
        with closing(Pair(lambda: connect([node]))) as pair:
            for step in program:
                if isinstance(step, LeaderChange):
                    outcomes.append(self.change_leader(step))
                elif isinstance(step, Backlog):
                    outcomes.append(self.run_backlog(step, connect))
                else:
                    outcomes.append(pair.send(*step))
                    if getattr(pair.open[step[0]], "has_exited", False):
                        pair.send(step[0], RECONNECT)
        return [*outcomes, self.stored_rows()]


def main():
    deployment = Deployment(*sys.argv[1:])
    while sys.stdin.buffer.peek():
        pickle.dump(deployment.run(*pickle.load(sys.stdin.buffer)), sys.stdout.buffer)
        sys.stdout.flush()
    deployment.cluster.kill()


if __name__ == "__main__":
    main()
