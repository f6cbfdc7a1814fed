"""Helpers for tests of /db/activity."""
import threading
from concurrent.futures import Future

from conftest import PATIENCE, wait_until

ENDLESS = "SELECT count(*) FROM (WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n)"
ENDLESS_WRITE = "INSERT INTO t " + ENDLESS
CANCELLED = "statement cancelled"
SQLITE_INTERRUPT = 9


def background(function, *args, **kwargs):
    """Returns a function that waits for the result."""
    future = Future()

    def run():
        try:
            future.set_result(function(*args, **kwargs))
        except Exception as error:  # noqa: BLE001
            future.set_exception(error)
    threading.Thread(target=run, daemon=True).start()
    return lambda: future.result(PATIENCE)


def listed(node, **more):
    return node.get("/db/activity", **more).json["activity"]


def wait_listed(node, sql="RECURSIVE", state="running", /, **fields):
    """Returns the item, once it has lasted long enough to be in its longest statement."""
    def find():
        return next((item for item in listed(node)
                     if sql in item["sql"] and item["elapsed"] > 0.1 and {"state": state, **fields}.items() <= item.items()), None)
    return wait_until(find, f"{sql!r} to be {state}")


def cancel(node, item, **more):
    return node.ask("DELETE", "/db/activity/" + item["id"], **more).status
