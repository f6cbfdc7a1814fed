"""A TCP relay between a launcher and the nodes, which can stop one of its requests."""
import contextlib
import socket
import threading

WRITE = b"UPDATE _rqlite_files"


class Gate:
    def __init__(self, nodes):
        self.changed = threading.Condition()
        self.sockets = [socket.create_server(("127.0.0.1", 0)) for _ in nodes]
        self.ports = [each.getsockname()[1] for each in self.sockets]
        self.open()
        for listener, node in zip(list(self.sockets), nodes, strict=False):
            threading.Thread(target=self.accept, args=(listener, node.http), daemon=True).start()

    def set(self, **state):
        with self.changed:
            vars(self).update(state)
            self.changed.notify_all()

    def open(self, lose_response=False):
        """Delivers what was held, even if its sender has gone."""
        self.set(passes=None, is_holding=False, is_cut=False, loses_response=lose_response)

    def hold_write(self, after=0):
        """Holds all requests that write pages, except for the first few."""
        self.set(passes=after)

    def cut(self):
        self.set(is_cut=True)

    def accept(self, listener, port):
        with contextlib.suppress(OSError):
            while True:
                client, _ = listener.accept()
                try:
                    node = socket.create_connection(("127.0.0.1", port))
                except ConnectionError:
                    client.close()
                    continue
                self.sockets += client, node
                for end in client, node:
                    end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self.relay_requests, args=(client, node), daemon=True).start()
                threading.Thread(target=self.relay_responses, args=(node, client), daemon=True).start()

    def admit(self, data):
        """Waits until the data may pass. Returns true if its response must be lost."""
        with self.changed:
            is_held = WRITE in data and self.passes == 0
            if WRITE in data and self.passes:
                self.passes -= 1
            self.is_holding |= is_held
            self.changed.wait_for(lambda: not self.is_cut and not (is_held and self.passes == 0))
            return is_held and self.loses_response

    def relay_requests(self, client, node):
        with contextlib.suppress(OSError):
            while data := client.recv(1 << 20):
                if self.admit(data):
                    client.shutdown(socket.SHUT_RDWR)
                node.sendall(data)

    def relay_responses(self, node, client):
        with contextlib.suppress(OSError):
            while data := node.recv(1 << 20):
                client.sendall(data)
        with contextlib.suppress(OSError):
            client.shutdown(socket.SHUT_RDWR)

    def close(self):
        for each in self.sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            each.close()
        self.open()
