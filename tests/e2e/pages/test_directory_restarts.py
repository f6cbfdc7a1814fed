"""What a host of --dir finds when it starts again or takes over: modes, layers, its own files and its working directory."""
import json
import os
import pwd
import shutil
import struct
import subprocess

import pytest
from conftest import PATIENCE, wait_until
from directory_hosts import create, export, fail_over, listing, shell, stored, wiki  # noqa: F401 (fixture)
from pages_hosts import PYTHON, USER, empty_site, site  # noqa: F401 (fixtures)


def start_in(host, place, script):
    """The launcher's working directory is below the host's."""
    command = host.command(["sh", "-c", script], ["--health", "true"])
    command[command.index("data")] = host / "data"
    with open(host.log_path, "ab") as log:
        host.process = subprocess.Popen(command, cwd=host / place, stderr=log, env=host.site.env, start_new_session=True, **USER)
    host.site.processes.append(host.process)


def test_a_restart_uses_the_rebuilt_working_directory(wiki):
    host = create(wiki)
    start_in(host, "data", "[ -e ../started ] || { touch ../started; exec sleep 999; }; sqlite3 app.db 'INSERT INTO t VALUES(1)'")
    wait_until((host / "started").exists, "the program")
    (host / "data").rename(host / "data.old")
    assert host.process.wait(PATIENCE) == 0 and stored(wiki) == {"app.db": [1]}


@pytest.mark.parametrize("returns", [True, False])
def test_a_takeover_uses_the_directory_that_has_the_original_path(wiki, node, returns):
    first, second = create(wiki, "mkdir site; echo old > site/v"), wiki.host()
    second.run("true")
    worker = first.start().connect()
    start_in(second, "data/site", "cat v >&2")
    second.wait_log("standing by")
    shell(worker, "mv site site.old; " + "mkdir site; echo new > site/v; " * returns + "sync .")
    fail_over(node, first)
    assert second.process.wait(PATIENCE) == (0 if returns else 125)
    assert ("new\n" if returns else "cannot enter the working directory") in second.log() and "old\n" not in second.log()


def test_a_log_name_beside_a_link_is_refused_only_for_a_database(wiki):
    host = create(wiki, "ln -s x notes; ln -s text more; echo > text; ln -s app.db link")
    done = host.run("sh", "-c", "cd data; for name in notes more link; do echo 1 > $name-journal; done; true")
    assert {name for name in stored(wiki) if "-" in name} == {"notes-journal", "more-journal"} and done.stderr.count("beside the link") == 1


def test_an_acl_grants_nothing_on_the_next_host_and_stays_on_this_one(wiki):
    host = create(wiki, "touch key denied; mkdir d; chmod 600 key; chmod 644 denied; chmod 700 d")
    if not shutil.which("setfacl") or host.outside("sh", "-c", "touch probe; setfacl -m u:1:r probe", status=None).returncode:
        pytest.skip("needs setfacl, and a file system with ACLs")
    assert "ACLs are not replicated" in host.run("sh", "-ec", "cd data; sync .; setfacl -m u:1:r key d; setfacl -m u:1:- denied").stderr
    out = export(wiki)
    assert [(out / name).stat().st_mode & 0o777 for name in ("key", "denied", "d")] == [0o600, 0o640, 0o700]
    assert host.run("stat", "-c", "%a", "data/key", "data/denied", "data/d").stdout.split() == ["640", "644", "740"]


@pytest.mark.skipif(not USER, reason="needs root")
def test_a_reader_in_an_acl_limits_the_group_only_as_its_member(wiki):
    host, reader = create(wiki), pwd.getpwnam("daemon")
    entries = (1, 6, -1), (2, 4, reader.pw_uid), (4, 6, -1), (16, 6, -1), (32, 0, -1)  # mode 660, and u:daemon:r
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    for name, group in ("member", reader.pw_gid), ("other", 1500):
        (host / name).touch()
        os.chown(host / name, USER["user"], group)
        try:
            os.setxattr(host / name, "system.posix_acl_access", acl)
        except OSError:
            pytest.skip("needs a file system with ACLs")
    host.run("mv", "member", "other", "data")
    out = export(wiki)
    assert [(out / name).stat().st_mode & 0o777 for name in ("member", "other")] == [0o640, 0o660]


@pytest.mark.parametrize("mode", ["555", "0"])
def test_a_host_starts_again_with_a_database_in_a_read_only_directory(wiki, mode):
    host = create(wiki)
    host.run(PYTHON, "-c", """import os, sqlite3
db = sqlite3.connect("data/app.db"); db.executescript("PRAGMA journal_mode=WAL; INSERT INTO t VALUES(1)")
os.system("cd data; mkdir copy; cp app.db* copy; chmod 555 copy")""")
    host.outside("chmod", mode, "data/copy")
    assert host.run("sh", "-c", "stat -c %a data/copy; chmod 755 data/copy; sqlite3 data/copy/app.db 'SELECT v FROM t'").stdout == "555\n1\n"


def test_a_standby_moves_the_directories_of_a_lower_layer(wiki, node):
    first, second = create(wiki, "mkdir -p old/sub; echo 1 > old/sub/f; ln -s f old/sub/l"), wiki.host()
    second.run("true")
    second.outside("sh", "-ec", "mkdir lower upper work; mv data data-rqlite lower")
    layers = f"lowerdir={second / 'lower'},upperdir={second / 'upper'},workdir={second / 'work'},redirect_dir=off"
    if not USER or subprocess.run(["mount", "-t", "overlay", "-o", layers, "overlay", second.directory], check=False).returncode:
        pytest.skip("needs root and overlayfs")
    try:
        worker = first.start().connect()
        second.start("true").wait_log("standing by")
        shell(worker, "mv old new; sync .")
        fail_over(node, first)
        assert second.process.wait(PATIENCE) == 0 and "warning" not in second.log()
        assert listing(second / "data") == {"app.db": [], "new": {}, "new/sub": {}, "new/sub/f": b"1\n", "new/sub/l": "f"}
    finally:
        subprocess.run(["umount", "--lazy", second.directory], check=False)


def test_a_standby_reuses_its_staged_databases_after_they_were_swapped(wiki):
    first, second = create(wiki, "for n in p q; do sqlite3 $n.db \"CREATE TABLE t(v); INSERT INTO t VALUES('$n')\"; done"), wiki.host()
    worker = first.start().connect()
    second.start("true").wait_log("standing by")
    wait_until(lambda: [each["ready"] for each in status(wiki)["standbys"]] == [True], "the standby")
    second.stop()
    shell(worker, "cp q.db t; cat p.db > q.db; cat t > p.db; rm t")
    first.stop()
    assert "warning" not in second.run("true").stderr
    assert listing(second / "data") == {"app.db": [], "p.db": ["q"], "q.db": ["p"]}


def status(site):
    return json.loads(site.operator.run(flags=["--status", "--json"]).stdout)["applications"][0]


def set_aside(site):
    return [each for each in status(site)["problems"] if each["name"] == "files_set_aside"]


@pytest.mark.exhaustive
def test_a_log_that_was_written_after_its_replication_is_explained_and_counted(wiki):
    host = create(wiki, "head -c 50000 /dev/urandom > app.log")
    host.outside("sh", "-c", "echo last line >> data/app.log")
    log = host.run("true").stderr
    assert "this host wrote it after its last replication" in log and "10 bytes differ" in log
    host.start()
    (found,) = wait_until(lambda: set_aside(wiki), "the count", pause=0.5)
    assert found["detail"] == f"1 file of 50010 bytes was set aside as {host / 'data-rqlite/set-aside-1/app.log'}"
    shutil.rmtree(host / "data-rqlite/set-aside-1")
    wait_until(lambda: not set_aside(wiki), "the count to be withdrawn", pause=1)


@pytest.mark.parametrize(("name", "magic"), [("FUSE", 0x65735546), ("9p", 0x01021997)])
def test_a_file_system_that_may_be_shared_gets_a_warning(wiki, name, magic):
    host, library = create(wiki), wiki.directory / "statfs.so"
    source = "".join(f"int {call}(const char *path, long *type) {{ *type = {magic}; return 0; }}" for call in ("statfs", "statfs64"))
    subprocess.run(["cc", "-shared", "-fPIC", "-x", "c", "-o", library, "-"], input=source, text=True, check=True)
    wiki.env |= {"LD_PRELOAD": str(library), "ASAN_OPTIONS": wiki.env.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
    assert f"is on a {name} file system" in host.run("true").stderr
