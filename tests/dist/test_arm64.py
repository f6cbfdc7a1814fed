"""The arm64 archive under qemu-user, with glibc 2.34: alone, and in a cluster with amd64 nodes."""
import os
import subprocess
from pathlib import Path

import pytest
import releases
from conftest import CALM, wait_until
from old_system import Root, sysroot, unpack, write_script
from releases import FIFTH, FIRST, MODES, SECOND, rows, since
from switching import wait_switched
from test_extensions import NUMBER
from test_old_data import addresses  # noqa: F401 (fixture)
from test_released_data import check_survives_restarts, open_fixture


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    directory = tmp_path_factory.mktemp("arm64")
    top = unpack("linux-arm64", directory / "unpacked")
    script, library = directory / "rqlited", directory / "emulated_self.so"
    subprocess.run(["aarch64-linux-gnu-gcc", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("emulated_self.c")], check=True)
    return {"amd64": Root(tmp_path_factory.mktemp("amd64"), with_libraries=False).server,
            "arm64": write_script(script, "qemu-aarch64-static", "-L", sysroot("arm64"), "-E", "LD_LIBRARY_PATH=/lib64",
                                  "-E", f"LD_PRELOAD={library}", "-E", f"EMULATED_SELF={script}", top / "bin/rqlited")}


@pytest.fixture(autouse=True)
def outside_the_checkout(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_every_program_and_library_is_for_arm64(tmp_path):
    top = unpack("linux-arm64", tmp_path / "unpacked")
    files = [path for path in [*top.glob("bin/*"), *top.glob("lib/rqlite-run/*")] if not path.is_symlink()]
    assert len(files) == 5
    for path in files:
        assert "AArch64" in subprocess.check_output(["readelf", "-h", path], text=True)
    assert os.readlink(top / "lib/rqlite-run/libsqlite3-system.so") == "/usr/lib/aarch64-linux-gnu/libsqlite3.so.0"


def test_an_extension_loads(servers, node):
    subprocess.run(["aarch64-linux-gnu-gcc", "-shared", "-fPIC", "-o", "seven.so", "-x", "c", "-"], input=NUMBER % (7, "seven"),
                   text=True, check=True)
    node.program = servers["arm64"]
    assert node.start("-extensions-path", str(Path("seven.so").resolve())).one("SELECT seven()") == 7


@pytest.mark.parametrize("kind", MODES)
@pytest.mark.parametrize("name", [f"{FIRST}-%s-clean", *(f"{release}-%s-killed" for release in since(SECOND))])
def test_a_released_directory_opens_unchanged(servers, node, directory, name, kind):
    expected = open_fixture(node, directory, name % kind)
    node.program = servers["arm64"]
    assert rows(node.start(*MODES[kind])) == expected
    check_survives_restarts(node)


def test_a_mixed_cluster_opens_released_directories_and_stays_equal_under_either_leader(servers, addresses, cluster, directory):
    expected = releases.unpack(f"{FIFTH}-read-leases", directory)
    for (number, flags), arch in zip(releases.READ_LEASES.items(), ["amd64", "arm64", "arm64"], strict=True):
        node = releases.place(cluster.make_node(number), directory)
        node.program, node.flags, node.timeouts = servers[arch], flags, CALM
        cluster.nodes.append(node)
    releases.start_all(cluster)
    wait_switched(*cluster.nodes)
    for node in cluster.nodes:
        wait_until(lambda node=node: rows(node) == expected, "the released rows on node " + node.id)

    def takes_over(node):
        if cluster.leader() is not node:
            node.post("/leader?wait", {"id": node.id})
        return cluster.leader() is node

    for leader in cluster[1], cluster[2]:
        wait_until(lambda leader=leader: takes_over(leader), f"node {leader.id} to lead")
        before = rows(leader)
        for sql in releases.WRITES:
            leader.execute(sql, errors=True)
        leader.write("INSERT INTO sums VALUES(exp(0.3) * sin(1.1) + pow(1.7, 2.3) / ln(9.1)), (CAST(1e300 AS INTEGER)), (hex(upper('é')))")
        written = rows(leader)
        assert written != before
        for node in cluster.nodes:
            wait_until(lambda node=node, written=written: rows(node) == written, "equal rows on node " + node.id)
        releases.wait_equal_hashes(cluster)
    # A repair would also make the rows equal.
    assert [node.id for node in cluster.nodes if node.has_rebuilt()] == []
