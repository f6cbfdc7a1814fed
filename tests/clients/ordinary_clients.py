"""Runs ordinary_sql.py through each client of a release, or of this build if the release is None.

Each program takes a node, the release and a scratch directory, and yields pairs of a label and a result.
"""
import os
import shutil
import subprocess
import sys
from pathlib import Path

from conftest import PATIENCE, ROOT
from ordinary_http import fill
from ordinary_sql import ERRORS, ON_A_CONNECTION, READS, as_lines
from releases import build, released_launcher

HERE = Path(__file__).resolve().parent
SHORT_JVM = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]


def checkout(release):
    return str(Path(build(release, "rqlite")).parents[2]) if release else ROOT


def address(node):
    return f"{node.host}:{node.http}"


def results(*command, **options):
    output = subprocess.check_output(command, input=as_lines().encode(), timeout=PATIENCE, **options)
    return [line.split("\t", 1) for line in output.decode().split("\n")[:-1]]


def python(module, node, release, _directory):
    return results(sys.executable, "-Wignore", HERE / "ordinary_python.py", module, address(node),
                   env=os.environ | {"PYTHONPATH": f"{checkout(release)}/clients/python"})


def launcher(node, release, directory):
    program = released_launcher(release) if release else f"{ROOT}/build/bin/rqlite-run"
    return results(program, "--nodes", address(node), "--db", "app.db", "--", sys.executable, "-Wignore", HERE / "ordinary_python.py", "sqlite3", "app.db", cwd=directory)


def c(api, node, release, directory):
    tree, program = checkout(release), directory / f"c-{release}"
    if not program.exists():
        subprocess.check_call(["cc", HERE / "ordinary/ordinary.c", f"-I{tree}/clients/c/include", f"-L{tree}/build/lib",
                               f"-Wl,-rpath,{tree}/build/lib", "-lrqlite", "-o", program])
    return results(program, f"{node.host}:{node.raft}", api)


def go(node, release, directory):
    program = directory / f"go-{release}"
    if not program.exists():
        source = shutil.copy(HERE / "go/ordinary/main.go", directory)
        subprocess.check_call(["go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, source], cwd=f"{checkout(release)}/tests/clients/go")
    return results(program, address(node))


def jdbc(node, release, directory):
    if not release:
        subprocess.check_call(["make", "-s", "-C", ROOT, "jdbc"], env=os.environ | {"MAKEFLAGS": ""})
    if not (directory / "Ordinary.class").exists():
        subprocess.check_call(["javac", *("-J" + flag for flag in SHORT_JVM), "-d", directory, HERE / "ordinary/Ordinary.java"])
    jar = build(release, "jdbc") if release else f"{ROOT}/build/java/rqlited-jdbc.jar"
    return results("java", *SHORT_JVM, "-Duser.timezone=GMT+2", "-cp", f"{jar}:{directory}", "Ordinary", address(node))


def shell(node, release, directory):
    def script(statements):
        return "".join(statement.sql + ";\n" for statement in statements if not statement.parameters)

    fill(node)
    (directory / "rows.csv").write_text('a,b\n007,"x,""y"""\n, é \n')
    reads = "SELECT c0, c4, c6, c8 FROM typed WHERE coalesce(length(c0), 0) < 99;\n" + script(READS[1:9])
    modes = ["box", "column", "csv", "html", "insert", "json", "line", "list", "markdown", "quote", "table", "tabs"]
    for text in [reads, script(ERRORS), script(ON_A_CONNECTION), *(f".mode {mode}\n{reads}" for mode in modes),
                 ".mode list\n.headers off\n.nullvalue none\n.separator ;\n.blobarray on\n" + reads, ".changes on\nUPDATE pets SET kind = 'dog';",
                 ".parameter set :a 1.5\nINSERT INTO log VALUES(:a);", ".mode csv\n.import rows.csv imported", ".tables", ".indexes", ".schema", ".dump"]:
        done = subprocess.run([f"{checkout(release)}/build/bin/rqlite", "-q", "-H", node.host, "-p", str(node.http)], input=(text + "\n").encode(),
                              capture_output=True, cwd=directory, timeout=PATIENCE, check=False)
        yield repr(text[:60]), (done.returncode, done.stdout, done.stderr)
