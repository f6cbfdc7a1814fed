"""The source archive builds without a network, a cache or a repository."""
import os
import subprocess
from pathlib import Path

from conftest import ROOT
from old_system import NAME, unpack


def test_it_builds_offline_with_the_pinned_sqlite_and_packs_itself_again(tmp_path):
    top = unpack("source", tmp_path / "source")
    assert top.name == NAME
    env = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "RQLITED_CACHE": str(tmp_path / "cache"), "CCACHE_DISABLE": "1"}
    # The whole build would take minutes. dist-source refuses any other SQLite than the pinned one.
    subprocess.check_call(["unshare", "--map-root-user", "--net", "make", "-s", "-j2", "CFLAGS=-O0 -g0 -w -U_FORTIFY_SOURCE",
                           "dist-source", "build/bin/rqlite"], cwd=top, env=env)
    assert (top / "build/sqlite/sqlite3.c").read_bytes() == Path(ROOT, "build/sqlite/sqlite3.c").read_bytes()
    assert (top / "build/gen/version.h").read_text() == Path(ROOT, "build/gen/version.h").read_text()

    def names(tree):
        return subprocess.check_output(["tar", "-tf", Path(tree, f"build/dist/{NAME}-source.tar.gz")])

    assert names(top) == names(ROOT)
