"""A peer at the Raft port that says whatever a test likes: hellos, proofs, calls (core/net/rpc/DESIGN.md).

What it knows of the protocol is written anew here, from the drawings in core/net/rpc/frame.c and prove.c.
"""
import hashlib
import hmac
import socket
import struct

from conftest import PATIENCE
from proxy import HEADER, PREFACE

HELLO, CALL, MESSAGE, END, CANCEL, WINDOW, PING, PONG, GOAWAY, PROOF = range(1, 11)
MORE, LAST, MESSAGE_HERE = 1, 2, 4
RAFT, CALLS, BULK = 1, 2, 3
NOTHING, SECRET, READER, MET = range(4)
SAME = object()
FORWARDED, USER, PASSWORD, OWN_AUTHORITY = 1, 2, 4, 8

SERVICE_RAFT, SERVICE_DATABASE, SERVICE_CLUSTER = 1, 2, 3
PART = 1000000  # bytes of a message in one frame
STEP, INSTALL_SNAPSHOT, KEY, TAKE_KEY, PIECES = range(5)
EXECUTE, QUERY, SCRIPT, LOAD, BACKUP, TRANSACT, CHANGES, RUN, ACTIVITY = range(9)
JOIN, NOTIFY, REMOVE, STEP_DOWN, INFO = range(5)


def frame(kind, body=b"", flags=0, stream=0, service=0, method=0):
    return struct.pack("<IBBBBII", len(body), kind, flags, service, method, stream, 0) + body


def text(s):
    s = s.encode() if isinstance(s, str) else s
    return struct.pack("<H", len(s)) + s


def varint(n):
    out = b""
    while n > 127:
        out += bytes([n & 127 | 128])
        n >>= 7
    return out + bytes([n])


def field(number, value):
    """A field of a protobuf message: a number, or bytes."""
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    value = value.encode() if isinstance(value, str) else value
    return varint(number << 3 | 2) + varint(len(value)) + value


def statements(*sql):
    """An ExecuteRequest, or a QueryRequest."""
    return b"".join(field(1, field(1, s)) for s in sql)


def meta(user=None, password=None, flags=0):
    flags |= (USER if user is not None else 0) | (PASSWORD if password is not None else 0)
    return struct.pack("<BQQQ", flags, 0, 0, 0) + text(user or "") + text(password or "")


class Hello:
    """The body of a hello, taken apart."""

    def __init__(self, body):
        self.body = body
        self.kind, self.cluster, self.window = struct.unpack_from("<4xBxQI", body)
        at, texts = 18, []
        for _ in range(3):
            n = struct.unpack_from("<H", body, at)[0]
            texts.append(body[at + 2:at + 2 + n])
            at += 2 + n
        self.id, self.address, self.software = texts
        self.node = body[at:]  # what only nodes say
        self.proof = self.node[0] if self.node else NOTHING
        self.key = self.node[17:49]  # a public one
        self.secret = struct.unpack_from("<Q", self.node, 49)[0] if self.node else 0


def node_part(like, proof, secret=None, challenge=b"c" * 16, key=b"k" * 32, bound=1, rules=SAME):
    """What a node adds to its hello, with the settings of another's.  rules: its state machine version, or None for none."""
    end = 76  # of the settings, which end with two texts
    for _ in range(2):
        end += 2 + struct.unpack_from("<H", like.node, end)[0]
    version = like.node[end + 8:] if rules is SAME else b"" if rules is None else struct.pack("<I", rules)
    return (bytes([proof]) + challenge + key + struct.pack("<QQ", like.secret if secret is None else secret, 0)
            + like.node[65:end] + struct.pack("<Q", bound) + version)


def hello(kind=CALLS, cluster=0, name="", address="", software="test", node=b""):
    return (struct.pack("<HHBBQI", 1, 1, kind, 0, cluster, 1 << 19) + text(name) + text(address) + text(software)
            + node)


def prove(key, dialled, answer, dialer=True):
    """The proof for the bodies of both hellos, in clear text."""
    label = b"rqlite dialled \0" if dialer else b"rqlite answered\0"
    return hmac.new(key, label + hashlib.sha256(dialled).digest() + hashlib.sha256(answer).digest() + bytes(32),
                    hashlib.sha256).digest()


class Peer:
    """A connection; every method gives what a test may look at, and raises nothing when the node hangs up."""

    def __init__(self, node, body=None, s=None):
        self.s = s or socket.create_connection((node.host, node.raft), PATIENCE)
        self.s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.name = "%s:%d" % self.s.getsockname()[:2]
        self.got = b""
        self.over = self.began = False
        self.stream = 0
        self.said, self.answer = body, None
        if body is not None:
            self.send(PREFACE + frame(HELLO, body))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.s.close()

    def send(self, data):
        try:
            self.s.sendall(data)
        except OSError:
            self.over = True

    def _more(self):
        try:
            piece = self.s.recv(65536)
        except ConnectionError:
            piece = b""
        self.got += piece
        self.over = self.over or not piece
        return bool(piece)

    def read(self):
        """The next frame as (kind, flags, stream, body); None at the end."""
        while not self.began:
            if len(self.got) >= len(PREFACE):
                assert self.got.startswith(PREFACE), self.got
                self.got, self.began = self.got[len(PREFACE):], True
            elif not self._more():
                return None
        while True:
            if len(self.got) >= HEADER:
                length, kind, flags = struct.unpack_from("<IBB", self.got)
                stream = struct.unpack_from("<I", self.got, 8)[0]
                if len(self.got) >= HEADER + length:
                    body, self.got = self.got[HEADER:HEADER + length], self.got[HEADER + length:]
                    return kind, flags, stream, body
            if not self._more():
                return None

    def until(self, *kinds):
        """The next frame of one of these kinds; None at the end."""
        while True:
            f = self.read()
            if f is None or f[0] in kinds:
                return f
            if f[0] == PING and END in kinds:  # otherwise the node closes the connection during a slow call
                self.send(frame(PONG, f[3]))

    def ends_so_far(self):
        """The bodies of the END frames that arrive before the response to a ping."""
        self.send(frame(PING, bytes(8)))
        return list(iter(lambda: (f := self.until(END, PONG))[0] == END and f[3], False))

    def greeted(self):
        """The node's hello, or None: it refused, and self.refusal says why."""
        f = self.until(HELLO, GOAWAY)
        if f and f[0] == HELLO:
            self.answer = Hello(f[3])
            return self.answer
        self.refusal = f[3] if f else b""
        return None

    def call(self, service, method, message=b"", how=MESSAGE_HERE | LAST, **who):
        self.stream += 1
        begin, rest = message[:PART], message[PART:]
        self.send(frame(CALL, text(meta(**who)) + begin, how & ~LAST | MORE if rest else how, self.stream, service, method))
        while rest:
            part, rest = rest[:PART], rest[PART:]
            self.send(frame(MESSAGE, part, MORE if rest else how & LAST, self.stream))
        return self.stream

    def ask(self, service, method, message=b"", **who):
        """(answers, error): the messages of the answer, and the status as text, "" for success; the end of the
        connection counts as an error, too."""
        stream, messages = self.call(service, method, message, **who), []
        while True:
            f = self.read()
            if f is None:
                return messages, "closed"
            kind, flags, at, body = f
            if kind == GOAWAY:
                return messages, body.decode("utf-8", "replace")
            if at != stream:
                continue
            if kind == MESSAGE:
                messages.append(body)
                if flags & LAST:
                    return messages, ""
            if kind == END:
                return messages, "" if body == field(2, "OK") else body.decode("utf-8", "replace")

    def closed(self):
        """Wait until the node hangs up; all that it said before."""
        while self._more():
            pass
        return self.got


class Thief:
    """Has the port of a node that is gone."""

    def __init__(self, port):
        self.listener = socket.create_server(("127.0.0.1", port))
        self.listener.settimeout(PATIENCE)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.close()

    def take(self):
        """Who has dialled it, and has said hello."""
        s = self.listener.accept()[0]
        s.settimeout(PATIENCE)
        peer = Peer(None, s=s)
        assert peer.greeted(), peer.refusal
        return peer


def look(node):
    """What a node says of itself to anybody."""
    with Peer(node, hello()) as p:
        return p.greeted()
