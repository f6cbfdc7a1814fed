"""The build on systems other than Debian, which are imitated with mock programs and `make --dry-run`."""
import os
import shutil
import subprocess

import pytest
from conftest import ROOT

COMPILER = """case "$*" in
*${REJECTS:-nothing}*) exit 1;;
*-dM*) printf "#define %s 1\\n" ${MACROS:-__linux__ __GLIBC__ __LP64__};;
"-std=c23 -E "*) echo 1;;
esac"""


class System:
    """A PATH with only basic tools, a compiler that accepts everything, and all libraries except those in ABSENT."""

    def __init__(self, path):
        self.path = path
        for tool in "bash sh make cat cmp dirname find grep sed tar tr uname nproc true".split():
            (path / tool).symlink_to(str(shutil.which(tool)))
        self.mock("id", "echo 0")
        self.mock("protoc", "")
        self.mock("protoc-gen-c", "")
        self.mock("cc", COMPILER)
        self.mock("pkg-config", 'for p in $ABSENT; do case " $* " in *" $p "*) exit 1;; esac; done\n'
                                'if [ "$1" = --libs ]; then shift; printf " -l%s" "$@"; fi')

    def mock(self, program, script):
        (self.path / program).write_text(f"#!/bin/sh\n{script}\n")
        (self.path / program).chmod(0o755)

    def make(self, *words, status=0, **env):
        done = subprocess.run(["make", "-s", *words], cwd=ROOT, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
                              env={"PATH": str(self.path), "LLHTTP_SRC": str(self.path / "llhttp"), **env})
        assert done.returncode == status, done.stdout
        return done.stdout

    def plan(self, *words, **env):
        """The commands of a first build."""
        empty = [f"{name}={self.path}/{name}" for name in ("BUILD", "PIC", "GEN")]
        return self.make("--dry-run", "-o", "build/sqlite/found.mk", "PKG_CFLAGS=", *empty, *words, **env)


@pytest.fixture
def system(tmp_path):
    return System(tmp_path)


def test_without_a_package_manager_only_missing_libraries_are_named(system):
    assert system.make("deps") == ""
    assert "missing: libjansson-dev (" in system.make("deps", ABSENT="jansson", status=2)
    assert "missing: jansson llhttp." in system.plan(ABSENT="jansson libllhttp", status=2)


@pytest.mark.soak("pacman--S --needed --noconfirm llhttp openssl")
@pytest.mark.parametrize("manager, call", [("dnf", "install -y pkgconfig(libllhttp) pkgconfig(libssl)"),
                                           ("pacman", "-S --needed --noconfirm llhttp openssl")])
def test_only_missing_libraries_are_installed(system, manager, call):
    system.mock(manager, 'echo "$@"')
    assert system.make("deps") == ""
    assert system.make("deps", ABSENT="libllhttp libssl").splitlines()[-1] == call
    system.mock("id", "echo 1000")
    assert "install them as root" in system.make("deps", ABSENT="libssl", status=2)


def test_apt_installs_the_rest_where_it_has_no_llhttp(system):
    system.mock("apt-get", 'echo "$@"')
    system.mock("apt-cache", "")
    assert "recommends zlib1g-dev\nmissing: libllhttp-dev|" in system.make("deps", ABSENT="libllhttp zlib", status=2)
    system.mock("apt-cache", '[ "$2" = node-llhttp ] && echo found')
    assert system.make("deps", ABSENT="libllhttp zlib").endswith("recommends node-llhttp zlib1g-dev\n")


@pytest.mark.quick
@pytest.mark.parametrize("old", ['case "$*" in *-std=c23*) exit 1;; esac', 'case "$*" in "-std=c23 -E "*) cat;; esac'], ids=["gcc-12", "gcc-14"])
def test_debians_clang_replaces_a_cc_without_embed(system, old):
    system.mock("getconf", "echo 64")
    system.mock("apt-get", 'echo "$@"')
    assert system.make("deps") == ""
    system.mock("cc", old)
    for available in "clang-19", "clang-22":
        system.mock("apt-cache", f'case $2 in clang-19 | {available}) echo found;; esac')
        assert system.make("deps").endswith(f"recommends {available}\n")
    assert "cc is too old for C23" in system.plan(status=2)
    system.mock("clang-22", COMPILER)
    assert system.make("deps") == "" and "clang-22 -std=c23" in system.plan()
    assert "cc is too old for C23" in system.plan(CC="cc", status=2)


@pytest.mark.parametrize("macros", ["__linux__ __LP64__", "__linux__ __GLIBC__"])
def test_musl_and_32_bits_are_sent_to_the_container(system, macros):
    assert "Use the container" in system.make("deps", MACROS=macros, status=2)


@pytest.mark.soak
@pytest.mark.quick("lack0-statement forwarding-preload.so.0")
@pytest.mark.parametrize("lack, part, target", [
    ({"REJECTS": "-Bstatic"}, "statement forwarding", "preload.so.0"), ({"REJECTS": "-static-pie"}, "the tarball", "-static-pie"),
    ({"ABSENT": "libedit"}, "rqlite and rqbench", "bin/rqbench"), ({"ABSENT": "sqlite3"}, "rqlite-run:", "bin/rqlite-run")])
def test_an_optional_part_is_left_out_and_named_except_in_ci(system, lack, part, target):
    plan = system.plan("install", **lack)
    assert "LD build/bin/rqlited" in plan and f"'{part}" in plan and target not in plan
    assert target in system.plan(REQUIRE_TOOLS="1", **lack)


@pytest.mark.exhaustive
def test_llhttp_comes_from_pkg_config_or_a_directory(system):
    plan = system.plan()
    assert "-llibllhttp" in plan and "protoc --c_out" in plan and "leaves out" not in plan and "-Werror" not in plan
    for name in "src/api.c", "src/http.c", "src/llhttp.c", "include/llhttp.h":
        os.makedirs((system.path / "llhttp" / name).parent, exist_ok=True)
        (system.path / "llhttp" / name).touch()
    assert f"cp {system.path}/llhttp/src/llhttp.c" in system.plan(ABSENT="libllhttp")


def test_make_run_starts_the_node_although_another_part_fails(system):
    system.mock("rqlited", "echo serving")
    system.mock("sub-make", 'case "$*" in *$FAILS) exit 2;; esac')
    run = "run", "MAKE=sub-make", f"BIN={system.path}"
    assert system.make(*run, ABSENT="libedit", FAILS="all").endswith("another part failed (see above)\nserving\n")
    assert "serving" not in system.make(*run, status=2)
