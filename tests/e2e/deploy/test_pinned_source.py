"""Where the build gets SQLite (deploy/build/get-sqlite), with a miniature source archive on a loopback server."""
import functools
import hashlib
import http.server
import io
import os
import shutil
import subprocess
import tarfile
import threading
import zipfile

import pytest

from conftest import ROOT

NAME = "sqlite3_9.9.9.orig.tar.xz"
MIRROR = "mirror/pool/main/s/sqlite3/" + NAME
# Like SQLite's, this configure refuses a path with a space.
FILES = {"configure": '#!/bin/sh\n[ "$1" = --update-limit ] && pwd -P | grep -qv " "',
         "Makefile": "sqlite3.c: ; printf c >$@; printf h >sqlite3.h\n", "doc/old.txt": "has a SHA-1"}
RUNS = '#!/bin/sh\ntouch "$HOME/executed"'


def manifest(files):
    return "".join(f"F {name} {hashlib.new('sha1' if 'old' in name else 'sha3_256', text.encode()).hexdigest()}\n" for name, text in files.items())


def archive(changes):
    """A change to None removes the file, and one to a tuple makes it a symbolic link."""
    files = FILES | {"manifest": manifest(FILES) + "# A comment.\n", "manifest.uuid": ""} | changes
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:xz", preset=0) as tar:
        for name, text in files.items():
            member = tarfile.TarInfo("sqlite/" + name)
            if isinstance(text, tuple):
                member.type, member.linkname = tarfile.SYMTYPE, text[0]
                tar.addfile(member)
            elif text is not None:
                member.size, member.mode = len(text), 0o755
                tar.addfile(member, io.BytesIO(text.encode()))
    return packed.getvalue()


GOOD, TAMPERED = archive({}), archive({"configure": RUNS})
UPSTREAM = "upstream/2099/sqlite.zip"


def as_zip(packed):
    out = io.BytesIO()
    with tarfile.open(fileobj=io.BytesIO(packed)) as tar, zipfile.ZipFile(out, "w") as zipped:
        for member in tar:
            entry = zipfile.ZipInfo(member.name)
            entry.external_attr = 0o100755 << 16
            zipped.writestr(entry, tar.extractfile(member).read())
    return out.getvalue()


class Tree:
    """The build files, pinned to GOOD."""

    def __init__(self, path, url):
        self.path = path
        self.env = {"PATH": f"{path}/bin:{os.environ['PATH']}", "HOME": str(path), "no_proxy": "127.0.0.1",
                    "SQLITE_MIRROR": url + "/mirror", "SQLITE_UPSTREAM": url + "/upstream"}
        self.mock("npm", 'tar -czf build/sqlite/a.tgz package')
        shutil.copytree(f"{ROOT}/deploy/build", path / "deploy/build")
        self.put("Makefile", b"include build/sqlite/found.mk deploy/build/sqlite.mk deploy/build/install.mk\nall FORCE:\n")
        sums = "".join(f"{name}_sha256={hashlib.sha256(data).hexdigest()}\n"
                       for name, data in (("source", b"c"), ("header", b"h")))
        source_id = hashlib.sha3_256(manifest(FILES).encode()).hexdigest()
        self.put("deploy/build/sqlite.pin", f"version=9.9.9\nsource_id={source_id}\nzip=2099/sqlite.zip\nnpm=a@1\n{sums}".encode())

    def put(self, name, data):
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_bytes(data)

    def mock(self, program, script):
        self.put("bin/" + program, f"#!/bin/sh\n{script}\n".encode())
        (self.path / "bin" / program).chmod(0o755)

    def make(self, *args, status=0):
        done = subprocess.run(["make", f"DESTDIR={self.path}/installed", *args], cwd=self.path, env=self.env,
                              capture_output=True, text=True, check=False)
        assert done.returncode == status, done.stderr
        assert not (self.path / "executed").exists()
        return done.stderr


@pytest.fixture
def tree(tmp_path):
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield Tree(tmp_path, f"http://127.0.0.1:{server.server_port}")
        server.shutdown()


@pytest.mark.parametrize("place", [MIRROR, UPSTREAM])
def test_a_download_is_cached_outside_the_build_directory(tree, place):
    tree.put(place, as_zip(GOOD) if place == UPSTREAM else GOOD)
    assert place in tree.make("sqlite-source").splitlines()[-1]
    shutil.rmtree(tree.path / "build")
    assert "fetching" not in tree.make("sqlite-source")
    assert (tree.path / "build/sqlite/sqlite3.c").read_text() == "c"


@pytest.mark.parametrize("packed", [GOOD, as_zip(GOOD)], ids=["tar", "zip"])
def test_the_source_is_generated_in_a_path_with_a_space(tmp_path, packed):
    tree = Tree(tmp_path / "my projects", "unused")
    tree.put("archive", packed)
    tree.make("sqlite-source", "SQLITE_SRC=archive")
    assert (tree.path / "build/sqlite/sqlite3.c").read_text() == "c"


def test_nothing_runs_from_an_archive_with_a_wrong_checksum(tree):
    tree.put(".cache/rqlited/" + NAME, TAMPERED)
    tree.put(MIRROR, TAMPERED)
    tree.put(UPSTREAM, as_zip(GOOD))
    assert "its files must match" in tree.make("all", "SQLITE_SRC=" + MIRROR, status=2)
    assert "wrong checksum" in tree.make("sqlite-source")
    assert (tree.path / ".cache/rqlited/sqlite.zip").read_bytes() == as_zip(GOOD)


@pytest.mark.quick
@pytest.mark.parametrize("changes", [
    {"configure": RUNS, "manifest": manifest(FILES | {"configure": RUNS})}, {"doc/old.txt": "changed"}, {"GNUmakefile": "all:"},
    {"doc/old.txt": None, "GNUmakefile": "all:"}, {"GNUmakefile": ("manifest.uuid",)}, {"manifest": None},
], ids=["other-manifest", "old-file", "added-file", "replaced-file", "link", "no-manifest"])
def test_an_archive_has_exactly_the_files_of_the_pinned_manifest(tree, changes):
    tree.put("archive", archive(changes))
    assert "its files must match" in tree.make("sqlite-source", "SQLITE_SRC=archive", status=2)


def test_the_two_files_of_our_source_archive_need_no_download(tree):
    tree.put("deploy/build/sqlite-9.9.9/sqlite3.c", b"c")
    tree.put("deploy/build/sqlite-9.9.9/sqlite3.h", b"h")
    assert "fetching" not in tree.make("sqlite-source")


def test_the_mirror_is_apts(tree):
    tree.mock("apt-get", f"echo {tree.env.pop('SQLITE_MIRROR')}/")
    tree.put(MIRROR, GOOD)
    assert MIRROR in tree.make("sqlite-source")


def test_npm_is_the_last_resort_and_is_verified_and_cached(tree):
    tree.put("package/deps/sqlite3/sqlite3.h", b"h")
    for source, status, fetches in (b"changed", 2, True), (b"c", 0, True), (b"changed", 0, False):
        tree.put("package/deps/sqlite3/sqlite3.c", source)
        assert ("npm package" in tree.make("sqlite-source", status=status)) == fetches
        assert (tree.path / "build/sqlite/sqlite3.c").exists() == (status == 0)
        shutil.rmtree(tree.path / "build")


def test_without_a_source_the_build_fails_and_names_the_remedy(tree):
    for goal in ("all", "install", "deb", "sqlite"):  # the Dockerfile makes sqlite
        assert f"Get {NAME}, and pass it as SQLITE_SRC" in tree.make(goal, status=2)
    assert not (tree.path / "installed").exists()
    tree.put(NAME, GOOD)
    assert "fetching" not in tree.make("sqlite-source", "SQLITE_SRC=" + NAME)


def test_a_source_directory_is_verified(tree):
    for name, text in (("pinned", b"c"), ("other", b"changed")):
        tree.put(name + "/sqlite3.c", text)
        tree.put(name + "/sqlite3.h", b"h")
    assert "is not the pinned SQLite 9.9.9" in tree.make("all", "SQLITE_SRC=other", status=2)
    tree.make("sqlite-source", status=2)
    assert "fetching" not in tree.make("sqlite-source", "SQLITE_SRC=pinned")
