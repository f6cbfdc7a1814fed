"""Roots that hold an unpacked archive and glibc 2.34, and nothing of this machine's libraries."""
import os
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

from conftest import PATIENCE, ROOT

DIST = Path(ROOT, "build/dist")
NAME = "rqlited-" + os.environ["DIST_VERSION"]
PROGRAMS = ("rqlited", "rqlite", "rqlite-run")
ENTER = """
root=$0 directory=$PWD
for shared in /proc /dev %s; do
    mkdir -p "$root$shared" && mount --rbind "$shared" "$root$shared" || exit
done
exec unshare --root="$root" --wd="$directory" "$@"
"""


def unpack(name: str, directory: Path) -> Path:
    """Returns the only top directory."""
    directory.mkdir(parents=True)
    subprocess.check_call(["tar", "-xf", DIST / f"{NAME}-{name}.tar.gz", "-C", directory, "--no-same-owner"])
    top, = directory.iterdir()
    return top


def sysroot(arch: str) -> Path:
    found, = Path(ROOT, f"build/dist-{arch}/old-system").glob("*-conda-linux-gnu/sysroot")
    return found


def write_script(path: Path, *command: object) -> str:
    """A program that runs the command with its own arguments appended."""
    path.parent.mkdir(exist_ok=True)
    path.write_text(f'#!/bin/sh\nexec {shlex.join(map(str, command))} "$@"\n')
    path.chmod(0o755)
    return str(path)


class Root:
    """`bin` has scripts that run the archive's programs inside. The temporary directory is shared."""

    def __init__(self, directory: Path, with_libraries: bool) -> None:
        self.path, self.bin = directory / "root", directory / "bin"
        self.top = unpack("linux-amd64", self.path / "any/where")
        shutil.copytree(sysroot("amd64") / "lib64", self.path / "lib64")
        (self.path / "etc").mkdir()
        (self.path / "etc/hosts").write_text("127.0.0.1 localhost\n")
        if with_libraries:
            packages = sysroot("amd64").parents[1]
            (self.path / "usr/bin").mkdir(parents=True)
            shutil.copy(packages / "bin/sqlite3", self.path / "usr/bin")
            subprocess.check_call(["cp", "-a", *packages.glob("lib/*.so*"), self.path / "lib64"])
        self.enter = "unshare", "--map-root-user", "--mount", "sh", "-c", ENTER % shlex.quote(tempfile.gettempdir()), self.path
        for program in PROGRAMS:
            write_script(self.bin / program, *self.enter, Path("/", self.top.relative_to(self.path), "bin", program))
        self.server = str(self.bin / "rqlited")

    def run(self, program: str, *arguments: str, stdin: str = "") -> "subprocess.CompletedProcess[str]":
        return subprocess.run([self.bin / program, *arguments], input=stdin, capture_output=True, text=True,
                              timeout=PATIENCE, check=False)
