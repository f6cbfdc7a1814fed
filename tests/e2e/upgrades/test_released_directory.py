"""What a release's rqlite-run --dir stored opens whole, and its launcher works beside the current one."""
import shutil

import pytest
import released_directory
import released_pages
from directory_hosts import create, export, fail_over, shell, wiki  # noqa: F401 (fixture)
from pages_hosts import empty_site, site  # noqa: F401 (fixtures)
from released_directory import DATABASES, FILES, contents
from releases import SIXTH, since

# ruff: noqa: F811 (fixtures are imported)


def set_aside(host):
    return [path for path in host.directory.rglob("*") if "set-aside" in str(path.relative_to(host.directory))]


@pytest.mark.quick("3d325e01-killed-standby")
@pytest.mark.soak("*-owner", "*-new", "*-clean-standby")
@pytest.mark.parametrize("role", ["owner", "standby", "new"])
@pytest.mark.parametrize("end", ["clean", "killed"])
@pytest.mark.parametrize("release", since(SIXTH))
def test_a_host_takes_over_the_directory_of_a_release(empty_site, node, release, end, role):
    expected, owner, standby = released_directory.unpack(f"{release}-directory-{end}", empty_site, node)
    assert contents(export(empty_site)) == expected
    node.execute("UPDATE _rqlite_apps SET lease_ms = 0")
    host = {"owner": owner, "standby": standby, "new": empty_site.host()}[role].start()
    db = host.connect()
    assert contents(host / "data") == expected
    shell(db, "echo upgraded > upgraded; chmod 600 upgraded")
    expected["upgraded"] = {"mode": 0o600, "hex": b"upgraded\n".hex()}
    for name in DATABASES:
        db.evaluate(f"connect('data/{name}')")
        db("INSERT INTO t VALUES('upgraded')")
        expected[name].append("upgraded")
    assert contents(export(empty_site)) == expected
    assert not set_aside(host), host.log()


@pytest.mark.exhaustive
@pytest.mark.parametrize("release", since(SIXTH))
def test_a_standby_without_its_state_directory_sets_outdated_files_aside(empty_site, node, release):
    """This shows that the test above depends on reading the release's state directory."""
    expected, _, standby = released_directory.unpack(f"{release}-directory-clean", empty_site, node)
    shutil.rmtree(standby / "data-rqlite")
    standby.run("true")
    assert contents(standby / "data") == expected
    assert "obsolete" in [path.name for path in set_aside(standby)]


@pytest.mark.exhaustive
@pytest.mark.soak("stop")
@pytest.mark.parametrize("end", ["stop", "crash"])
def test_the_previous_launcher_and_this_one_share_a_directory(wiki, node, previous_launcher, end):
    new, old = wiki.launcher, released_pages.install(wiki, previous_launcher)
    wiki.launcher = old
    owner, standby = create(wiki, FILES).start(), wiki.host()
    db = owner.connect("PRAGMA journal_mode=WAL")
    # Each launcher also starts on the data and state directories that the other one left.
    for turn, wiki.launcher in enumerate((new, new, old, old)):
        standby.start().wait_log("standing by")
        shell(db, f"echo {turn} >> log; rm -f turn-*; echo {turn} > turn-{turn}")
        db(f"INSERT INTO t VALUES({turn})")
        expected = contents(owner / "data")
        db("BEGIN", "INSERT INTO t VALUES('uncommitted')")
        fail_over(node, owner) if end == "crash" else owner.stop()
        owner, standby = standby, owner
        db = owner.connect()
        assert contents(owner / "data") == expected
    for wiki.launcher in old, new:
        assert contents(export(wiki)) == expected
    assert not set_aside(owner) and not set_aside(standby)
