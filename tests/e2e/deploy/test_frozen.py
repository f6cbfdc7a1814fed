"""How the frozen programs are stored, built and linked (deploy/frozen/README.md)."""
import lzma
import os
import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest
from conftest import ROOT, SANITIZED
from new_debian import check

VERSIONS = sorted(path.parent.name for path in Path(ROOT, "deploy/frozen").glob("*/source.tar.xz"))
# Each program of the miniature has a function of this name.
FROZEN_C = "int value(void) { return 1 + BONUS; }\nint program_main(void) { return value(); }\n"
MAIN_C = """#include <stdio.h>
int frozen_main_1_2_3(void) __attribute__((weak));
int value(void) { return 100; }
int main(void) { printf("%d %d", value(), frozen_main_1_2_3 ? frozen_main_1_2_3() : 0); }
"""
FROZEN_MAKEFILE = "NODE_ARCHIVES := node.a\nnode.a: program.c ; $(CC) -fPIE $(CFLAGS) -c -o code.o $< && $(AR) rcs $@ code.o\n"
MAKEFILE = """VARIANT ?= release
BUILD := build
CFLAGS ?= -DBONUS=0
PROTOC_C := true
REQUIRED_PC := zlib
include deploy/build/frozen.mk
server: main.c $(FROZEN_LINKED) ; @$(CC) $(CFLAGS) -o $@ $(filter %.c %.o,$^)
of-run: ; @echo $(FROZEN_OF_RUN)
FORCE:
"""
GET_SQLITE = '[ $# = 1 ] || grep -q older "$2" && mkdir -p "$1" && echo "${2:-downloaded}" >"$1/sqlite3.c"\n'


class Miniature:
    """A project with our build rules, and a frozen program of two lines."""

    def __init__(self, path):
        self.path, self.frozen = path, path / "deploy/frozen/1.2.3"
        shutil.copytree(f"{ROOT}/deploy/build", path / "deploy/build")
        (path / "old/deploy/build").mkdir(parents=True)
        self.frozen.mkdir(parents=True)
        for name, text in {"Makefile": MAKEFILE, "main.c": MAIN_C, "old/Makefile": FROZEN_MAKEFILE, "old/program.c": FROZEN_C,
                           "old/deploy/build/get-sqlite": GET_SQLITE, "old/deploy/build/sqlite.pin": "",
                           "deploy/frozen/1.2.3/commit": "0123456789\n"}.items():
            (path / name).write_text(text)
        with tarfile.open(self.frozen / "source.tar.xz", "w:xz", preset=0) as archive:
            archive.add(path / "old", ".")

    def make(self, *words, status=0):
        return check("make", "-s", "-j2", *words, cwd=self.path, status=status, env={"PATH": os.environ["PATH"], "HOME": str(self.path)})

    def build(self, *words):
        """As in a new clone. Returns whether the frozen program was compiled, and the values of both programs."""
        shutil.rmtree(self.path / "build", ignore_errors=True)
        return "CC the frozen program" in self.make("server", *words), self.values()

    def values(self):
        return check(self.path / "server")

    def patch(self, name, old, new):
        before, after = (FROZEN_C.replace("1", number).splitlines() for number in (old, new))
        (self.frozen / name).write_text(f"--- a/program.c\n+++ b/program.c\n@@ -1,2 +1,2 @@\n-{before[0]}\n+{after[0]}\n {before[1]}\n")


@pytest.fixture
def miniature(tmp_path):
    return Miniature(tmp_path / "my project")


def test_each_program_keeps_its_symbols_and_a_new_clone_takes_the_cached_object(miniature):
    assert miniature.build() == (True, "100 1")
    assert miniature.build("VERSION=v9", "COMMIT=abcdef", "CI=1") == (False, "100 1")
    assert miniature.build("CFLAGS=-DBONUS='(1 + 1)' -O2 -flto") == (True, "100 3")


@pytest.mark.exhaustive
def test_patches_apply_in_order_and_one_that_does_not_fails_the_build(miniature):
    assert miniature.build() == (True, "100 1")
    miniature.patch("02-second.patch", "2", "3")
    assert "02-second.patch does not apply" in miniature.make("server", status=2)
    miniature.patch("01-first.patch", "1", "2")
    assert miniature.build() == (True, "100 3")
    (miniature.frozen / "02-second.patch").unlink()
    miniature.make("server")
    assert miniature.values() == "100 2"


@pytest.mark.exhaustive
def test_a_change_of_the_selection_links_again(miniature):
    assert miniature.build("FROZEN=") == miniature.build("VARIANT=asan") == (False, "100 0")
    assert "build-frozen" in miniature.make("--dry-run", "server") and not (miniature.path / "build/frozen").exists()
    for words, values in ([], "100 1"), (["FROZEN="], "100 0"):
        miniature.make("server", *words)
        assert miniature.values() == values


@pytest.mark.exhaustive
def test_sqlite_comes_from_the_word_of_sqlite_src_that_fits_or_from_the_source_archive(miniature):
    def source(*words):
        shutil.rmtree(miniature.path / "build", ignore_errors=True)
        miniature.make("build/frozen/1.2.3/sqlite/sqlite3.c", *words)
        return os.path.basename((miniature.path / "build/frozen/1.2.3/sqlite/sqlite3.c").read_text().strip())

    for name in "pinned", "older":
        (miniature.path / name).write_text(name)
    assert source("SQLITE_SRC=pinned older") == "older" and source("SQLITE_SRC=pinned") == "downloaded"
    (miniature.path / "older").rename(miniature.path / "deploy/build/sqlite3_1.2.3.orig.tar.xz")
    assert source() == "sqlite3_1.2.3.orig.tar.xz"


def test_make_run_compiles_only_what_its_directory_needs(miniature):
    def needed():
        return miniature.make("of-run").split()

    data = miniature.path / "data"
    assert needed() == []
    data.mkdir()
    assert needed() == []
    (data / "wal").mkdir()
    assert needed() == ["1.2.3"]
    for engine, versions in ("1.1.9 (plain)", ["1.2.3"]), ("1.2.3", ["1.2.3"]), ("1.10.0", []):
        (data / "engine").write_text(f"{engine}\nupgraded-from 0\n")
        assert needed() == versions
    miniature.build()
    assert needed() == ["1.2.3"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("version", VERSIONS)
def test_the_archive_has_the_sources_of_its_commit(tmp_path, version):
    frozen = Path(ROOT, "deploy/frozen", version)
    commit = (frozen / "commit").read_text().strip()
    if subprocess.run(["git", "-C", ROOT, "cat-file", "-e", commit], capture_output=True, check=False).returncode:
        pytest.skip(f"this copy lacks commit {commit[:8]}")
    committed = dict(line.split()[:1:-1] for line in check("git", "-C", ROOT, "ls-tree", "-r", commit).splitlines() if len(line.split()) == 4)
    with lzma.open(frozen / "source.tar.xz") as packed, tarfile.open(fileobj=packed) as archive:
        names = [member.name for member in archive if not member.isdir()]
        archive.extraction_filter = getattr(tarfile, "data_filter", None)
        archive.extractall(tmp_path)
    hashes = check("git", "hash-object", "--stdin-paths", input="\n".join(names), cwd=tmp_path).split()
    assert dict(zip(names, hashes, strict=True)).items() <= committed.items()
    assert {name for name in committed if name.startswith(("core/", "gateway/")) and not name.endswith(".md")} <= set(names)
    assert f"\nversion={version}\n" in (tmp_path / "deploy/build/sqlite.pin").read_text()


@pytest.mark.skipif(SANITIZED, reason="a sanitizer build links no frozen program")
@pytest.mark.parametrize("version", VERSIONS)
def test_a_frozen_program_uses_no_code_of_the_current_one(version):
    def symbols(*words):
        return {line.split()[-1] for line in check("nm", *words, cwd=ROOT).splitlines() if " " in line}

    program = f"build/frozen/{version}/program.o"
    ours = [path for path in Path(ROOT, "build/release/lib").glob("*.a") if path.name != "llhttp.a"]
    assert symbols("--extern-only", "--defined-only", program) == {"frozen_main_" + version.replace(".", "_")}
    assert not symbols("--undefined-only", program) & symbols("--extern-only", "--defined-only", "build/sqlite/libsqlite3.a", *ours)
