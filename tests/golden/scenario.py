"""Runs the steps of one scenario."""
import base64
import gzip
import http.client
import json
import os
import random
import re
import shutil
import signal
import socket
import sqlite3
import tempfile
import time

from exact_json import Num, compact, jloads, wire
from normalize import Differs, Mark, apply_rule, apply_rules, gunzip, lookup, summarise_database
from processes import CaseError, HOST, Node, release_port, workdirs

# Response headers that are recorded unless a step says otherwise ("headers_checked" adds to them).
HEADERS = ("content-type", "location", "www-authenticate", "x-rqlite-served-by")
# Rules applied to every JSON answer of the data endpoints.
DATA_RULES = {
    "time": "number",
    "results.*.time": "number",
    "sequence_number": "int",
    "raft_index": "int",
}


class Run:
    def __init__(self, scenario, opts):
        self.scenario = scenario
        self.opts = opts
        self.dir = tempfile.mkdtemp(prefix="golden-")
        workdirs.add(self.dir)
        self.nodes = []
        self.saved = {}
        self.memory = {}

    # -- placeholders

    def fill(self, text):
        if "{{" not in text:
            return text
        text = text.replace("{{dir}}", self.dir)
        for n in self.nodes:
            text = text.replace("{{http%d}}" % n.number, "%s:%d" % (HOST, n.http))
            text = text.replace("{{raft%d}}" % n.number, "%s:%d" % (HOST, n.raft))
            text = text.replace("{{data%d}}" % n.number, n.data)
        return text

    def hide(self, text):
        for n in self.nodes:
            text = text.replace("%s:%d" % (HOST, n.http), "{{http%d}}" % n.number)
            text = text.replace("%s:%d" % (HOST, n.raft), "{{raft%d}}" % n.number)
            text = text.replace(n.data, "{{data%d}}" % n.number)
        return text.replace(self.dir, "{{dir}}")

    def hide_all(self, doc):
        if isinstance(doc, Num):
            return doc
        if isinstance(doc, str):
            return self.hide(doc)
        if isinstance(doc, list):
            return [self.hide_all(v) for v in doc]
        if isinstance(doc, dict):
            return {self.hide(k): self.hide_all(v) for k, v in doc.items()}
        return doc

    # -- set up and tear down

    def write_files(self):
        for name, content in self.scenario.get("files", {}).items():
            path = os.path.join(self.dir, name)
            if os.path.dirname(name):
                os.makedirs(os.path.dirname(path), exist_ok=True)
            if isinstance(content, str) and not isinstance(content, Num):
                data = self.fill(content).encode()
            elif isinstance(content, dict) and set(content) == {"base64"}:
                data = base64.b64decode(content["base64"])
            elif isinstance(content, dict) and set(content) == {"sqlite"}:
                data = self.make_database(content["sqlite"])
            else:
                data = wire(content).encode()
            with open(path, "wb") as f:
                f.write(data)

    def make_database(self, statements):
        path = os.path.join(self.dir, "make-%d.db" % random.randrange(1 << 30))
        con = sqlite3.connect(path, isolation_level=None)
        try:
            for s in statements:
                con.execute(s).fetchall()
        finally:
            con.close()
        with open(path, "rb") as f:
            data = f.read()
        for suffix in ("", "-wal", "-shm"):
            if os.path.exists(path + suffix):
                os.unlink(path + suffix)
        return data

    def start(self):
        count = int(self.scenario.get("nodes", 1))
        for i in range(1, count + 1):
            self.nodes.append(Node(self, i))
        self.write_files()
        skip = set(int(n) for n in self.scenario.get("not_started", []))
        together = self.scenario.get("together", False)
        for node in self.nodes:
            if node.number in skip:
                continue
            node.start()
            if not together:
                self.wait_ready(node)
        if together:
            for node in self.nodes:
                self.wait_ready(node)
        if count > 1 and not skip:
            self.wait_members(count)
            if not together and self.leader() is not self.nodes[0]:
                raise CaseError("node 1 does not lead")

    def close(self):
        for node in self.nodes:
            try:
                node.stop(signal.SIGKILL)
            except Exception:
                pass
            release_port(node.http)
            release_port(node.raft)
        shutil.rmtree(self.dir, ignore_errors=True)
        workdirs.discard(self.dir)

    def harness_auth(self):
        cred = self.scenario.get("ready_auth")
        return basic(cred) if cred else {}

    def probe(self, node, path):
        conn = http.client.HTTPConnection(HOST, node.http, timeout=5)
        try:
            conn.request("GET", path, headers=self.harness_auth())
            resp = conn.getresponse()
            return resp.status, resp.read()
        except (OSError, http.client.HTTPException):
            return None, b""
        finally:
            conn.close()

    def alive_or_fail(self):
        for node in self.nodes:
            why = node.dead()
            if why:
                raise CaseError("%s; its last log lines:\n%s" % (why, node.log_tail()))

    def wait_for(self, what, node, test, timeout=None):
        deadline = time.monotonic() + (timeout or self.opts.start_timeout)
        pause = 0.02
        while True:
            self.alive_or_fail()
            if test():
                return
            if time.monotonic() > deadline:
                raise CaseError("%s; last log lines of node %d:\n%s" % (what, node.number, node.log_tail()))
            time.sleep(pause)
            pause = min(0.1, pause * 1.3)

    def wait_ready(self, node, timeout=None):
        self.wait_for("node %d did not become ready" % node.number, node,
                      lambda: self.probe(node, "/readyz")[0] == 200, timeout)

    def barrier(self, node):
        """Wait until a strong read works: a server may call itself ready before it replayed its log."""
        def read():
            status, body = self.probe(node, "/db/query?q=SELECT%201&level=strong")
            return status == 200 and b"values" in body
        self.wait_for("node %d did not answer a strong read" % node.number, node, read)

    def members(self, node):
        status, body = self.probe(node, "/nodes?nonvoters&timeout=2s")
        if status != 200:
            return {}
        try:
            doc = json.loads(body)
        except ValueError:
            return {}
        return doc if isinstance(doc, dict) else {}

    def wait_members(self, count):
        first = self.nodes[0]

        def all_here():
            m = self.members(first)
            return (len(m) == count and all(n.get("reachable") for n in m.values())
                    and sum(1 for n in m.values() if n.get("leader")) == 1)
        self.wait_for("the cluster did not reach %d reachable nodes" % count, first, all_here)
        for node in self.nodes:
            self.wait_ready(node)

    def leader(self, timeout=None):
        """The node that leads, as most running nodes agree."""
        found = []

        def look():
            found.clear()
            for node in self.nodes:
                if node.proc is None:
                    continue
                for m in self.members(node).values():
                    if m.get("leader"):
                        for other in self.nodes:
                            if m.get("addr") == "%s:%d" % (HOST, other.raft) and other.proc is not None:
                                found.append(other)
            running = [n for n in self.nodes if n.proc is not None]
            return len(found) == len(running) and len(set(found)) == 1
        self.wait_for("no leader that all nodes agree on", self.nodes[0], look, timeout)
        return found[0]

    def node(self, which):
        if isinstance(which, Num) or isinstance(which, int):
            return self.nodes[int(which) - 1]
        leader = self.leader()
        if which == "leader":
            return leader
        others = [n for n in self.nodes if n is not leader and n.proc is not None]
        if which == "follower":
            return others[0]
        raise CaseError("unknown node %r" % which)

    # -- requests

    def body_of(self, step):
        if "body" in step:
            return self.fill(wire(step["body"])).encode("utf-8", "surrogatepass")
        if "body_text" in step:
            return self.fill(step["body_text"]).encode("utf-8", "surrogatepass")
        if "body_base64" in step:
            return base64.b64decode(step["body_base64"])
        if "body_file" in step:
            with open(os.path.join(self.dir, step["body_file"]), "rb") as f:
                return f.read()
        if "body_saved" in step:
            if step["body_saved"] not in self.saved:
                raise CaseError("no saved answer called %s" % step["body_saved"])
            return self.saved[step["body_saved"]]
        if "body_parts" in step:
            out = []
            for part in step["body_parts"]:
                if isinstance(part, str):
                    out.append(part)
                else:
                    times = int(part.get("times", 1))
                    if "{i}" in part["text"]:
                        sep = part.get("sep", "")
                        out.append(sep.join(part["text"].replace("{i}", str(i))
                                            for i in range(1, times + 1)))
                    else:
                        out.append(part["text"] * times)
            return "".join(out).encode()
        return None

    def send(self, step):
        node = self.node(step.get("node", 1))
        timeout = int(step.get("timeout_ms", 30000)) / 1000
        if "raw" in step:
            return self.send_raw(node, self.fill(step["raw"]).encode("latin-1"), timeout)
        body = self.body_of(step)
        if step.get("gzip"):
            body = gzip.compress(body, mtime=0)
        method = step.get("method", "GET" if body is None else "POST")
        headers = {k: self.fill(v) for k, v in step.get("headers", {}).items()}
        if "auth" in step:
            headers.update(basic(step["auth"]))
        keep = self.scenario.get("keep_alive", False)
        if keep and node.conn is not None:
            conn = node.conn
            if conn.sock is not None:
                conn.sock.settimeout(timeout)
        else:
            conn = http.client.HTTPConnection(HOST, node.http, timeout=timeout)
            if keep:
                node.conn = conn
        try:
            if step.get("chunked"):
                half = len(body) // 2
                conn.request(method, self.fill(step["path"]), iter([body[:half], body[half:]]),
                             headers, encode_chunked=True)
            else:
                conn.request(method, self.fill(step["path"]), body, headers)
            resp = conn.getresponse()
            return resp.status, resp.headers, resp.read()
        except (OSError, http.client.HTTPException) as e:
            node.close_conn()
            time.sleep(0.2)
            self.alive_or_fail()
            raise CaseError("no answer (%s: %s); last log lines of node %d:\n%s"
                            % (type(e).__name__, self.hide(str(e)), node.number, node.log_tail())) from e
        finally:
            if not keep:
                conn.close()

    def send_raw(self, node, data, timeout):
        try:
            with socket.create_connection((HOST, node.http), timeout) as s:
                s.sendall(data)
                resp = http.client.HTTPResponse(s)
                resp.begin()
                return resp.status, resp.headers, resp.read()
        except (OSError, http.client.HTTPException) as e:
            time.sleep(0.2)
            self.alive_or_fail()
            raise CaseError("no answer to raw bytes (%s: %s); last log lines of node %d:\n%s"
                            % (type(e).__name__, self.hide(str(e)), node.number, node.log_tail())) from e

    def render(self, step, status, headers, data):
        """The answer in the form that is recorded."""
        out = {"status": Num(status)}
        how = step.get("as", "auto")
        wanted = list(HEADERS) + [h.lower() for h in step.get("headers_checked", [])]
        skipped = [h.lower() for h in step.get("headers_ignored", [])]
        seen = {}
        for name in wanted:
            values = headers.get_all(name)
            if values is None or name in skipped:
                continue
            if name == "content-type" and not data and name not in step.get("headers_checked", []):
                continue                     # of no consequence without a body
            value = self.hide(", ".join(values))
            rule = step.get("header_rules", {}).get(name)
            if name == "x-rqlite-version":
                rule = rule or "text"
            if rule:
                try:
                    value = apply_rule(rule, value, self.memory)
                except Differs:
                    value = "<not %s: %s>" % (rule, value)
            seen[name] = value
        if seen and how != "status":
            out["headers"] = seen
        rules = dict(DATA_RULES) if step.get("path", "").startswith("/db/") else {}
        rules.update(step.get("rules", {}))
        if how in ("status", "headers"):
            return out
        if how == "error":
            text = data.decode("utf-8", "replace").strip()
            out["error_text"] = bool(text)
            return out
        if how == "length":
            out["length"] = Num(len(data))
            return out
        if how.startswith("gzip-"):
            data, why = gunzip(data)
            if why:
                out["text"] = why
                return out
            how = how[5:]
        if how == "sqlite":
            doc = summarise_database(data, self.dir)
            out["database"] = apply_rules(doc, step.get("rules", {}), self.memory)
            return out
        try:
            text = data.decode("utf-8")
        except UnicodeDecodeError:
            out["base64"] = base64.b64encode(data).decode()
            return out
        if how == "json" or how == "auto" and "json" in headers.get("content-type", ""):
            try:
                doc = self.hide_all(jloads(text))
            except ValueError as e:
                if text:
                    out["not_json"] = str(e)
                out["text"] = self.hide(text)
                return out
            if "select" in step:
                picked = {}
                for path in step["select"]:
                    values = lookup(doc, path)
                    picked[path] = values if "*" in path else (values[0] if values else Mark("<absent>"))
                doc = picked
                rules = {k.replace(".", "..") if k in picked else k: v for k, v in rules.items()}
            out["json"] = apply_rules(doc, rules, self.memory)
            return out
        text = self.hide(text)
        for pattern, repl in step.get("text_rules", {}).items():
            text = re.sub(pattern, repl, text)
        out["text"] = text
        return out

    def until_holds(self, until, status, data):
        if "status" in until and status != int(until["status"]):
            return False
        if "path" in until:
            try:
                found = lookup(jloads(data.decode("utf-8")), until["path"])
            except ValueError:
                return False
            if compact(found[0] if found else None) != compact(until["equals"]):
                return False
        return True

    def request(self, step):
        until = step.get("until")
        if not until:
            return self.render(step, *self.checked(step))
        deadline = time.monotonic() + int(until.get("timeout_ms", 10000)) / 1000
        while True:
            status, headers, data = self.checked(step)
            if self.until_holds(until, status, data) or time.monotonic() > deadline:
                return self.render(step, status, headers, data)
            time.sleep(0.05)

    def checked(self, step):
        status, headers, data = self.send(step)
        if "save" in step:
            self.saved[step["save"]] = data
        return status, headers, data

    # -- other steps

    def numbers(self, which):
        if which == "all":
            return list(self.nodes)
        return [self.node(which)]

    def do(self, step):
        """Carry out a step; returns what it observed, or None for a step that observes nothing."""
        if "path" in step or "raw" in step:
            return self.request(step)
        if "sleep_ms" in step:
            time.sleep(int(step["sleep_ms"]) / 1000)
            self.alive_or_fail()
            return None
        if "wait_ready" in step:
            for node in self.numbers(step["wait_ready"]):
                self.wait_ready(node)
            return None
        if "wait_members" in step:
            self.wait_members(int(step["wait_members"]))
            return None
        if "wait_leader" in step:
            arg = step["wait_leader"]
            leader = self.leader()
            if isinstance(arg, dict) and "not" in arg:
                self.wait_for("leadership did not move", leader,
                              lambda: self.leader().number != int(arg["not"]))
            self.barrier(self.leader())
            return None
        if "restart" in step or "stop" in step:
            restart = "restart" in step
            hard = step.get("kill", False)
            nodes = self.numbers(step["restart"] if restart else step["stop"])
            codes = [n.stop(signal.SIGKILL if hard else signal.SIGTERM) for n in nodes]
            if restart:
                for n in nodes:
                    n.start()
                for n in nodes:
                    self.wait_ready(n)
                for n in nodes:
                    self.barrier(n)
            return None if hard else {"exit": [None if c is None else Num(c) for c in codes]}
        if "start" in step:
            for n in self.numbers(step["start"]):
                n.start()
                if step.get("wait", True):
                    self.wait_ready(n)
                    self.barrier(n)
            return None
        raise CaseError("step with nothing to do: %s" % compact(step)[:200])


def basic(cred):
    token = base64.b64encode(("%s:%s" % (cred[0], cred[1])).encode()).decode()
    return {"Authorization": "Basic " + token}


def title(index, step):
    if "path" in step:
        method = step.get("method") or ("POST" if any(k.startswith("body") for k in step) else "GET")
        where = "" if step.get("node", 1) in (1, "1") else " on node %s" % step["node"]
        return "step %d: %s %s%s" % (index, method, step["path"], where)
    if "raw" in step:
        return "step %d: raw request" % index
    return "step %d: %s" % (index, ", ".join("%s %s" % (k, compact(v)) for k, v in step.items()
                                              if k != "expect"))


def run_once(scenario, opts, on_step):
    for attempt in range(3):
        run = Run(scenario, opts)
        try:
            run.start()
            break
        except CaseError as e:
            run.close()
            # Another program took the port in between, or leadership moved while joining.
            if attempt == 2 or not re.search("address already in use|does not lead", str(e)):
                raise
        except BaseException:
            run.close()
            raise
    try:
        on_step(0, None, None)
        for i, step in enumerate(scenario["steps"], 1):
            try:
                on_step(i, step, lambda step=step: run.do(step))
            except CaseError as e:
                raise CaseError("%s\n    %s" % (title(i, step), str(e).replace("\n", "\n    "))) from e
        run.alive_or_fail()
    finally:
        run.close()
