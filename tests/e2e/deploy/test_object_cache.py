"""The cache of the compiled SQLite (deploy/build/cache-object) never returns a stale object."""
import os
import subprocess

import pytest

from conftest import ROOT


@pytest.fixture
def build(tmp_path):
    """A function that returns the object and the number of compilations so far."""
    (tmp_path / "a.c").write_text('#include "a.h"\nint f(void) { return N; }\n')
    (tmp_path / "a.h").write_text("#define N 1\n")
    (tmp_path / "cc").write_text('#!/bin/sh\ncase "$*" in *" -o "*) echo >>compiled ;; esac\nexec cc "$@"\n')
    (tmp_path / "cc").chmod(0o755)

    def run(*flags):
        subprocess.run(["bash", f"{ROOT}/deploy/build/cache-object", "./cc", *flags, "-c", "-o", "a.o", "a.c"], cwd=tmp_path,
                       env=dict(os.environ, RQLITED_CACHE="cache"), check=True)
        return (tmp_path / "a.o").read_bytes(), (tmp_path / "compiled").stat().st_size
    return run


def test_only_changed_flags_or_sources_are_compiled(build, tmp_path):
    first, _ = build()
    assert build("-O2")[0] != first
    assert build() == (first, 2)
    (tmp_path / "a.h").write_text("#define N 2\n")
    assert build()[0] != first
    (tmp_path / "a.h").write_text("")
    with pytest.raises(subprocess.CalledProcessError):
        build()


def test_a_corrupt_entry_is_replaced(build, tmp_path):
    first, _ = build()
    entry, = tmp_path.glob("cache/objects/*")
    entry.write_bytes(entry.read_bytes()[:-20])
    assert build() == build() == (first, 2)


def test_an_unwritable_cache_does_not_fail_the_build(build, tmp_path):
    (tmp_path / "cache").touch()
    assert build()[0].startswith(b"\x7fELF")
