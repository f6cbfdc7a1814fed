"""What the tests of the switch to the next SQLite share."""
import contextlib
import http.client

from conftest import wait_until

EARLIER = "3.53.4"
KEEP = "-keep-sqlite"


def status(node):
    """None while the node changes its program."""
    with contextlib.suppress(OSError, ValueError, KeyError, http.client.HTTPException):
        store = node.get("/status").json["store"]
        return store if "sqlite3" in store else None


def sqlite_of(node):
    return wait_until(lambda: status(node), "the status")["sqlite3"]["version"]


def rules_of(node):
    return (status(node) or {}).get("rules", {})


def wait_switched(*nodes):
    for node in nodes:
        wait_until(lambda n=node: sqlite_of(n) != EARLIER, f"the switch of node {node.id}")
    for node in nodes:
        node.wait_ready()


def wait_held_back(node, cause, action):
    def says():
        rules = rules_of(node)
        return rules.get("held_back_by") == cause and action in rules["action"]
    wait_until(says, f"{cause!r} to hold the switch back")


def release(node, end="stop"):
    """Restarts it without -keep-sqlite, and does not wait."""
    getattr(node, end)().flags = [flag for flag in node.flags if flag != KEEP]
    return node.launch()
