"""TCP relays between a gRPC client and the nodes, which break the connection of a chosen request."""
import re
import select
import socket
import threading
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass

HEADERS, END_STREAM, FRAME_HEADER_BYTES = 1, 1, 9


@dataclass
class Fault:
    target: str  # a pattern for the request's bytes
    moment: str  # "before" the node receives the request, "during" its execution, or "after" it, in place of the response
    effect: str  # "disconnect"; "kill" the leader as well; or an "outage" of all nodes until reconnect()
    skips: int  # matching requests that pass first


def await_response(node):
    """Discards HTTP/2 frames up to the trailers."""
    with node.makefile("rb") as frames:
        while len(header := frames.read(FRAME_HEADER_BYTES)) == FRAME_HEADER_BYTES:
            if header[3] == HEADERS and header[4] & END_STREAM:
                return
            frames.read(int.from_bytes(header[:3], "big"))


class LossyRelay:
    def __init__(self, nodes, kill_leader):
        self.kill_leader, self.lock = kill_leader, threading.Lock()
        self.faults, self.is_down, self.counts = [], False, Counter()
        self.traffic = Counter()  # bytes of "requests" and "responses"
        self.listeners = [socket.create_server(("127.0.0.1", 0)) for _ in nodes]
        self.ports = [each.getsockname()[1] for each in self.listeners]
        for listener, node in zip(self.listeners, nodes, strict=True):
            threading.Thread(target=self.accept, args=(listener, node.http), daemon=True).start()

    def plan(self, faults):
        """They replace those that have not occurred yet, and occur in this order."""
        with self.lock:
            self.faults = list(faults)

    def reconnect(self):
        self.is_down = False

    def take_fault(self, request):
        with self.lock:
            if not self.faults or not re.search(self.faults[0].target.encode(), request):
                return None
            self.faults[0].skips -= 1
            return self.faults.pop(0) if self.faults[0].skips < 0 else None

    def accept(self, listener, port):
        with suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(listener.accept()[0], port), daemon=True).start()

    def serve(self, client, port):
        with suppress(OSError), client, socket.create_connection(("127.0.0.1", port)) as node, select.epoll() as poller:
            for end in client, node:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                poller.register(end, select.EPOLLIN)
            while not self.is_down:
                source, sink = (client, node) if poller.poll()[0][0] == client.fileno() else (node, client)
                if not (data := source.recv(1 << 16)) or self.is_down:
                    return
                if source is client and (fault := self.take_fault(data)):
                    self.inject(fault, data, client, node)
                    return
                with self.lock:
                    self.traffic["requests" if source is client else "responses"] += len(data)
                sink.sendall(data)

    def inject(self, fault, request, client, node):
        self.counts[fault.effect] += 1
        with suppress(OSError):
            if fault.moment != "before":
                node.sendall(request)
            if fault.moment == "after":
                await_response(node)
        self.is_down |= fault.effect == "outage"
        if fault.effect == "kill":
            self.kill_leader()
        client.shutdown(socket.SHUT_RDWR)
        if fault.moment == "during":  # the node does not notice the loss, so the request races with its retry
            await_response(node)

    def close(self):
        for listener in self.listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()
