"""Drives a program that runs each input line on one SQL connection.

It prints each row as comma-separated literals, then "end CODE AUTOCOMMIT ERROR", with ? for what it cannot observe.
"""
import subprocess
from collections import namedtuple
from pathlib import Path

from conftest import BIN, PATIENCE, ROOT, VARIANT

# None in a field: the client does not report it. code is SQLite's extended result code.
Outcome = namedtuple("Outcome", "rows error code autocommit")


class Program:
    def __init__(self, *command, **options):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1, **options)

    def run(self, sql):
        self.process.stdin.write(sql + "\n")
        rows = []
        while not (line := self.process.stdout.readline()).startswith("end "):
            if not line:
                raise EOFError(*rows)
            rows.append(line[:-1])
        _, code, autocommit, error = (line[:-1] + " ").split(" ", 3)
        return Outcome([] if error.strip() else rows, error.strip(), None if code == "?" else int(code), {"0": False, "1": True}.get(autocommit))

    def close(self):
        self.process.communicate(timeout=PATIENCE)
        assert self.process.returncode == 0


def build_c_client(directory, tree=ROOT, binaries=BIN):
    program, lib = Path(directory, "connection"), Path(binaries).with_name("lib")
    sanitizer = {"asan": ["-fsanitize=address,undefined"], "tsan": ["-fsanitize=thread"]}.get(VARIANT, [])
    subprocess.check_call(["cc", *sanitizer, f"{tree}/tests/e2e/clients/connection.c", f"-I{tree}/clients/c/include",
                           f"-L{lib}", f"-Wl,-rpath,{lib}", "-lrqlite", "-o", program])
    return program
