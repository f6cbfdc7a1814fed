"""An application for --pages: forks a worker for each client of ./app.sock, which evaluates the client's lines."""
import ast
import os
import signal
import socket
import sys

sqlite3 = __import__(os.environ.get("SQLITE_MODULE", "sqlite3"))


def serve(client):
    names = {"os": os, "sqlite3": sqlite3}

    def connect(path):
        names["db"] = sqlite3.Connection(path)
        if sqlite3.__name__ == "sqlite3":
            names["db"].isolation_level = None
        sql("PRAGMA busy_timeout=120000")

    def sql(*statements):
        return [names["db"].execute(each).fetchall() for each in statements][-1]

    names |= {"connect": connect, "sql": sql}
    stream = client.makefile("w")
    print(os.getpid(), file=stream, flush=True)
    for line in client.makefile("r"):
        try:
            result = True, eval(ast.literal_eval(line), names)
        except (sqlite3.Error, OSError) as error:
            result = False, str(error)
        print(repr(result), file=stream, flush=True)


signal.signal(signal.SIGCHLD, signal.SIG_IGN)
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
listener = socket.socket(socket.AF_UNIX)
listener.bind(f"app.sock{os.getpid()}")
listener.listen()
os.rename(f"app.sock{os.getpid()}", "app.sock")
while True:
    connection, _ = listener.accept()
    if os.fork() == 0:
        listener.close()
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        try:
            serve(connection)
        finally:
            os._exit(0)
    connection.close()
