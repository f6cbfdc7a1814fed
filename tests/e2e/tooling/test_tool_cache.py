"""The cache of third-party programs (tests/e2e/tool_cache.py) never returns stale or incomplete files."""
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import tool_cache


@pytest.fixture(autouse=True)
def cache(tmp_path, monkeypatch):
    monkeypatch.setenv("RQLITED_CACHE", str(tmp_path / "cache"))
    monkeypatch.chdir(tmp_path)


def link(path, pins, command='echo >>runs; touch "$OUT/program"'):
    return subprocess.run([sys.executable, tool_cache.__file__, path, command], input=pins, text=True, check=False).returncode


def runs():
    return Path("runs").read_text().count("\n")


def test_only_other_pins_or_another_command_install_again():
    assert link("one/tool", "1.0") == link("two/tool", "1.0") == 0
    assert runs() == 1 and Path("two/tool/program").exists()
    assert link("two/tool", "2.0") == 0
    assert runs() == 2 and not os.path.samefile("one/tool", "two/tool")
    assert link("two/tool", "2.0", 'touch "$OUT/other"') == 0
    assert os.listdir("two/tool") == ["other"]


def test_concurrent_runs_install_once():
    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(lambda clone: link(f"{clone}/tool", "1.0", "echo >>runs; sleep 0.2"), "abcd")) == [0] * 4
    assert runs() == 1


@pytest.mark.parametrize("ending", ["false", "kill -9 $PPID"])
def test_an_interrupted_installation_is_not_used(ending):
    command = f'if [ -e retry ]; then touch "$OUT/whole"; else touch "$OUT/partial"; {ending}; fi'
    assert link("tool", "1.0", command) != 0
    assert not os.path.lexists("tool")
    Path("retry").touch()
    assert link("tool", "1.0", command) == 0
    assert os.listdir("tool") == ["whole"]


def test_only_expired_entries_are_removed():
    old, recent = (Path(tool_cache.install(name, "", lambda _: None)) for name in ("old", "recent"))
    os.utime(old.parent, (0, 0))
    tool_cache.install("new", "", lambda _: None)
    assert recent.exists() and not old.parent.exists()
