"""The console's files are compiled into the server with #embed."""
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from conftest import ROOT

OBJECT = "build/release/gateway/rqlite/console.o"


@pytest.mark.exhaustive
@pytest.mark.skipif(not os.path.exists("/usr/lib/ccache/cc"), reason="needs ccache")
def test_a_changed_file_is_embedded_again_in_spite_of_ccache(tmp_path):
    for name in "Makefile", "clients", "core", "deploy", "proto":
        (tmp_path / name).symlink_to(Path(ROOT, name))
    shutil.copytree(Path(ROOT, "gateway"), tmp_path / "gateway")
    (tmp_path / "build/sqlite").mkdir(parents=True)
    (tmp_path / "build/sqlite/found.mk").touch()
    shutil.copy(Path(ROOT, "build/sqlite/sqlite3.h"), tmp_path / "build/sqlite")
    # Otherwise ccache would not trust files as new as these.
    env = {"PATH": f"/usr/lib/ccache:{os.environ['PATH']}", "CCACHE_DIR": str(tmp_path / "cache"),
           "CCACHE_SLOPPINESS": "include_file_mtime,include_file_ctime"}
    for text in b"// first theme", b"// other theme":
        (tmp_path / "gateway/console/theme.js").write_bytes(text)
        subprocess.run(["make", "-s", "-o", "build/sqlite/found.mk", OBJECT], cwd=tmp_path, env=env, check=True)
        assert text in (tmp_path / OBJECT).read_bytes()
