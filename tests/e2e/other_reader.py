"""Another program that reads a node's db.sqlite."""
import contextlib
import subprocess


@contextlib.contextmanager
def other_reader(node):
    """Its read transaction on table t stays open. It needs a process of its own, since closing any file drops a process's locks on it."""
    command = ["sqlite3", "-cmd", ".timeout 30000", f"file:{node.in_data('db.sqlite')}?mode=ro"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as shell:
        shell.stdin.write("BEGIN; SELECT count(*) FROM t;\n")
        shell.stdin.flush()
        assert shell.stdout.readline().strip().isdigit()
        yield shell
