"""Evaluates each line of its input, and prints the result."""
import sqlite3
import sys
import threading

db = sqlite3.connect("app.db", isolation_level=None, timeout=60)


def interrupt_on_next_line():
    threading.Thread(target=lambda: sys.stdin.readline() and db.interrupt()).start()


for line in sys.stdin:
    try:
        result = eval(line)
    except sqlite3.Error as error:
        result = f"{error.sqlite_errorname}: {error}"
    print(repr(result), flush=True)
