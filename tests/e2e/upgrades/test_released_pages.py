"""What a release's rqlite-run --pages stored opens whole, and its launcher works beside the current one."""
import pytest
import released_pages
from pages_hosts import SHORT_LEASE, SQLITE3, empty_site, site  # noqa: F401 (fixtures)
from released_pages import FILES, ROWS
from releases import FIFTH, since

# ruff: noqa: F811 (fixtures are imported)


@pytest.mark.soak
@pytest.mark.exhaustive("*-killed-owner")
@pytest.mark.quick("3d325e01-clean-standby")
@pytest.mark.parametrize("role", ["owner", "standby", "new"])
@pytest.mark.parametrize("end", ["clean", "killed"])
@pytest.mark.parametrize("release", since(FIFTH))
def test_a_host_takes_over_the_pages_of_a_release(empty_site, node, release, end, role):
    expected, owner, standby = released_pages.unpack(f"{release}-pages-{end}", empty_site, node)
    assert released_pages.rows(empty_site.export()) == expected
    host = {"owner": owner, "standby": standby, "new": empty_site.host()}[role].start()
    db = host.connect()
    for name in FILES:
        db.evaluate(f"connect({name!r})")
        assert [list(row) for row in db(ROWS)] == expected[name] and db("PRAGMA integrity_check") == [("ok",)]
        expected[name].append(list(*db("INSERT INTO t VALUES('upgraded') RETURNING rowid, hex(v)")))
    assert released_pages.rows(empty_site.export()) == expected
    assert not list(host.directory.glob("*set-aside*")), host.log()


@pytest.mark.soak
@pytest.mark.exhaustive("3d325e01-clean")
@pytest.mark.parametrize("end", ["clean", "killed"])
@pytest.mark.parametrize("release", since(FIFTH))
def test_the_owner_of_a_release_reuses_its_files(empty_site, node, release, end):
    expected, owner, _ = released_pages.unpack(f"{release}-pages-{end}", empty_site, node)
    node.execute("DELETE FROM _rqlite_pages")  # so that it cannot download them again
    done = owner.run(SQLITE3, "app.db", f"{ROWS}; ATTACH 'journal.db' AS journal; SELECT rowid, hex(v) FROM journal.t")
    assert done.stdout.split() == [f"{rowid}|{value}" for name in FILES for rowid, value in expected[name]]


@pytest.mark.soak
@pytest.mark.exhaustive("WAL-stop")
@pytest.mark.parametrize("mode, end", [("WAL", "stop"), ("WAL", "crash"), ("DELETE", "crash")])
def test_the_previous_launcher_and_this_one_take_over_from_each_other(site, previous_launcher, mode, end):
    def start(host, launcher):
        site.launcher = launcher
        return host.start(flags=SHORT_LEASE if end == "crash" else ())

    new, old = site.launcher, released_pages.install(site, previous_launcher)
    site.launcher = old
    owner, standby = start(site.create(), old), site.host()
    db, values = owner.connect(f"PRAGMA journal_mode={mode}"), []
    # Without a lease to wait for, each launcher also starts on the files that the other one left.
    for launcher in (new, old) if end == "crash" else (new, new, old, old):
        start(standby, launcher)
        values.append(len(values))
        db(f"INSERT INTO t VALUES({values[-1]})", "BEGIN", "INSERT INTO t VALUES('uncommitted')")
        getattr(owner, end)()
        owner, standby = standby, owner
        db = owner.connect()
        assert db("SELECT v FROM t") == [(value,) for value in values]
    db("INSERT INTO t VALUES('last')")
    for site.launcher in old, new:
        assert site.stored() == [*values, "last"]
    assert not list(site.directory.glob("*/*set-aside*"))
