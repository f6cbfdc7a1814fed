"""The release fixture of the launcher's records: of a recovery, of the owners, and of problems."""
import json
import tempfile
from pathlib import Path

import released_pages
import releases
from conftest import wait_until
from pages_hosts import SHORT_LEASE, Site
from recovery import recover, save_images

RECORD = "app.db-rqlite-cluster"


def status(site):
    return json.loads(site.operator.run(flags=["--status", "--json"]).stdout)["applications"][0]


def make(program, launcher, name):
    """A recovered node, its directory from before the recovery, and a host whose launcher was killed while it had a problem."""
    with tempfile.TemporaryDirectory() as directory:
        node, site = releases.single_node(program, directory).start(), Site(Path(directory))
        site.nodes, site.launcher = [node], released_pages.install(site, launcher)
        host = site.create("CREATE TABLE t(v)", "INSERT INTO t VALUES('before')")
        host.run("sh", "-c", "exit 7", status=7)
        save_images([node], "before")
        recover(node)
        (host / "app.db.set-aside-1").write_text("old")
        host.start(flags=SHORT_LEASE).connect("INSERT INTO t VALUES('after')")
        wait_until(lambda: "files_set_aside" in (node.one("SELECT reports FROM _rqlite_apps") or ""), "the published problem")
        expected = {"history": status(site)["history"], "record": (host / RECORD).read_text()}
        host.crash()
        node.kill()
        site.close()
        host.directory.rename(site.directory / "owner")
        releases.pack(name, site.directory, expected, ["1", "1-before", "owner"])
