"""Server processes and their ports. All are stopped on exit."""
import atexit
import os
import random
import shutil
import signal
import socket
import subprocess
import threading

HOST = "127.0.0.1"
PORT_LOW, PORT_HIGH = 23000, 23999
LOG_LINES = 15


class CaseError(Exception):
    """The scenario could not be carried out (bad file, server did not start, connection lost)."""


_children = {}
workdirs = set()
children_lock = threading.Lock()


def register(proc):
    with children_lock:
        _children[proc.pid] = proc


def unregister(proc):
    with children_lock:
        _children.pop(proc.pid, None)


def _end_all():
    with children_lock:
        procs = list(_children.values())
    for proc in procs:
        try:
            proc.kill()
            proc.wait(5)
        except Exception:
            pass
    for path in list(workdirs):
        shutil.rmtree(path, ignore_errors=True)


atexit.register(_end_all)


def on_signal(signum, _frame):
    _end_all()
    os._exit(128 + signum)


_ports_lock = threading.Lock()
_ports_used = set()


def take_port():
    with _ports_lock:
        candidates = list(range(PORT_LOW, PORT_HIGH + 1))
        random.shuffle(candidates)
        for port in candidates:
            if port in _ports_used:
                continue
            with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as s:
                try:
                    s.bind((HOST, port))
                except OSError:
                    continue
            _ports_used.add(port)
            return port
    raise CaseError("no free port between %d and %d" % (PORT_LOW, PORT_HIGH))


def release_port(port):
    with _ports_lock:
        _ports_used.discard(port)


class Node:
    def __init__(self, run, number):
        self.run = run
        self.number = number
        self.http = take_port()
        self.raft = take_port()
        self.data = os.path.join(run.dir, "data%d" % number)
        self.log = os.path.join(run.dir, "node%d.log" % number)
        self.proc = None
        self.wanted = False
        self.conn = None

    def command(self):
        sc = self.run.scenario
        cmd = list(self.run.opts.server_cmd)
        if sc.get("node_id", True):
            cmd += ["-node-id", "node%d" % self.number]
        cmd += ["-http-addr", "%s:%d" % (HOST, self.http), "-raft-addr", "%s:%d" % (HOST, self.raft)]
        if self.number > 1 and not sc.get("together", False):
            cmd += ["-join", "%s:%d" % (HOST, self.run.nodes[0].raft)]
        cmd += self.run.opts.server_arg
        flags = list(sc.get("flags", []))
        flags += sc.get("node_flags", {}).get(str(self.number), [])
        cmd += [self.run.fill(f) for f in flags]
        cmd.append(self.data)
        return cmd

    def start(self):
        self.close_conn()
        with open(self.log, "ab") as log:
            try:
                self.proc = subprocess.Popen(self.command(), stdout=log, stderr=log,
                                             stdin=subprocess.DEVNULL, cwd=self.run.dir)
            except OSError as e:
                raise CaseError("cannot run the server: %s" % e.strerror) from e
        register(self.proc)
        self.wanted = True

    def stop(self, sig=signal.SIGTERM, timeout=30):
        """End the process; returns its exit status, or None if it had to be killed."""
        self.close_conn()
        self.wanted = False
        proc, self.proc = self.proc, None
        if proc is None:
            return None
        status = None
        try:
            if proc.poll() is None:
                proc.send_signal(sig)
            try:
                status = proc.wait(timeout)
            except subprocess.TimeoutExpired:
                pass
        finally:
            if proc.poll() is None:
                proc.kill()
                proc.wait()
            unregister(proc)
        return status

    def dead(self):
        """A sentence if the process ended although it should be running."""
        if self.wanted and self.proc is not None:
            code = self.proc.poll()
            if code is not None:
                how = "with status %d" % code if code >= 0 else "by signal %d" % -code
                return "node %d ended %s" % (self.number, how)
        return None

    def close_conn(self):
        if self.conn is not None:
            self.conn.close()
            self.conn = None

    def log_tail(self):
        try:
            with open(self.log, "rb") as f:
                f.seek(0, 2)
                f.seek(max(0, f.tell() - 8192))
                lines = f.read().decode("utf-8", "replace").split("\n")
        except OSError:
            return "  (no log)"
        lines = [line for line in lines if line.strip()][-LOG_LINES:]
        return "\n".join("  | " + self.run.hide(line) for line in lines) or "  (empty log)"
