"""Makes the shell tests' fake server respond like a node that has connections."""
import json
from types import SimpleNamespace
from urllib.parse import parse_qs, urlsplit

FEATURES = {"X-Rqlite-Features": "exact, idempotency-keys, nofk, settings"}


def reported(state="idle", result=None, error=None, **connection):
    outcome = {"results": [], "error": error} if error else {"results": [result or {}]}
    body = {**outcome, "connection": {"state": state, "autocommit": True, **connection}}
    return 200, json.dumps(body, separators=(",", ":"))


def state_of(request):
    return parse_qs(urlsplit(request.path).query, keep_blank_values=True)["connection"][0]


def with_connections(fake, respond, opened=None):
    """respond() gets each request, except for /status and the one that opens the connection."""
    def route(request):
        if request.path == "/status":
            return 200, "{}", FEATURES
        return (opened or reported()) if request.body == b"[]" else respond(request)

    server = fake({})
    server.answers = SimpleNamespace(get=lambda *_: route)
    return server
