"""No example lets other machines reach a node without a login."""
import re
from pathlib import Path

from conftest import ROOT

OPENS_A_PORT = re.compile(r"-(http|raft)-addr[ =](?!localhost|127\.)[\w.]+:\d|-p \d+:400|network_mode: host")


def examples():
    """Each command that starts a node, with its continuation lines; a Compose file as a whole."""
    for path in Path(ROOT, "deploy/compose").glob("*/compose.yaml"):
        yield path, path.read_text()
    pages = [Path(ROOT, "README.md"), *(page for top in ("docs", "deploy") for page in Path(ROOT, top).rglob("*.md"))]
    for path in *pages, *Path(ROOT, "deploy/systemd").iterdir():
        yield from ((path, line) for line in path.read_text().replace("\\\n", " ").splitlines())


def test_an_example_that_opens_a_port_has_users():
    opening = [(path, text) for path, text in examples() if OPENS_A_PORT.search(text)]
    assert len(opening) >= 5
    assert [(str(path), text) for path, text in opening if "-auth" not in text] == []
