"""Other local users cannot read a password in the arguments of a running program."""
import os
import socket
import subprocess
from pathlib import Path

import build_parts
import pytest
from conftest import BIN, PATIENCE, RQLITE, basic

LOGIN = "admin:s3cr:et"
SHELL = [["-u", LOGIN, "HOST"], ["--user", LOGIN, "HOST"], [f"--user={LOGIN}", "HOST"], [f"-u{LOGIN}", "HOST"], [f"http://{LOGIN}@HOST"],
         [f"{LOGIN}@HOST"], ["-H", f"{LOGIN}@HOST"], [f"--host=http://{LOGIN}@HOST"]]


def observe(*command):
    """Runs the command against a silent server. Returns its arguments as ps shows them, and its first bytes after any probe."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(PATIENCE)
        words = [str(word).replace("HOST", f"127.0.0.1:{server.getsockname()[1]}") for word in command]
        with subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL) as process:
            try:
                with server.accept()[0] as connection:
                    connection.settimeout(PATIENCE)
                    shown, request = Path(f"/proc/{process.pid}/cmdline").read_text(encoding="utf-8"), connection.recv(65536)
                    if request.startswith(b"GET /readyz"):
                        connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
                        request = connection.recv(65536)
                    return shown, request
            finally:
                process.kill()


def test_the_shell_hides_the_password_and_still_sends_it():
    for words in SHELL:
        shown, request = observe(RQLITE, *words, "SELECT ':a@b'")
        assert "s3cr" not in shown and ":et" not in shown and "SELECT ':a@b'" in shown, words
        assert basic(LOGIN).encode() in request, words


def test_rqbench_hides_the_password():
    shown, request = observe(os.path.join(BIN, "rqbench"), "-a", "HOST", "-u", LOGIN, "SELECT 1")
    assert "s3cr" not in shown and basic(LOGIN).encode() in request


@pytest.mark.parametrize("words", [["--user", LOGIN], [f"--user={LOGIN}"]], ids=["separate", "joined"])
def test_the_launcher_hides_the_password(directory, words):
    launcher = Path(BIN, "rqlite-run")
    build_parts.require(launcher, "rqlite-run")
    shown, _ = observe(launcher, "--pages", "--app", "app", "--nodes", "HOST", "--db", Path(directory, "app.db"), *words, "--", "true")
    assert "s3cr" not in shown and "admin:" in shown
