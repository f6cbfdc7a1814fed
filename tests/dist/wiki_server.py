#!/usr/bin/python3
"""The application of test_tutorial.py, as /opt/APPLICATION/server. POST /NAME stores a file and a row that names it. GET /NAME needs both."""
import os
import socket
import sqlite3
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

os.chdir(Path("/var/lib", Path(__file__).parent.name))
db = sqlite3.connect("wiki.db", isolation_level=None)
if sys.argv[1:] == ["install"]:
    Path("key").write_text(os.urandom(8).hex())
    db.executescript("PRAGMA journal_mode=WAL; CREATE TABLE files AS SELECT 'key' name")
    sys.exit()


class Handler(BaseHTTPRequestHandler):
    def reply(self, body):
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        if self.path == "/client":
            self.reply(self.headers.get("X-Forwarded-For", "").encode())
            return
        rows = db.execute("SELECT name FROM files WHERE name = ?", [self.path[1:]]).fetchall()
        self.reply(Path(rows[0][0]).read_bytes() if rows else b"")

    def do_POST(self):
        Path(self.path[1:]).write_bytes(self.rfile.read(int(self.headers["Content-Length"])))
        db.execute("INSERT INTO files VALUES(?)", [self.path[1:]])
        self.reply(socket.gethostname().encode())

    def log_message(self, *_):
        pass


HTTPServer(("", int(os.environ.get("PORT", "8080"))), Handler).serve_forever()
