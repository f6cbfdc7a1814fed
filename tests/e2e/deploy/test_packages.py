"""`make deb`: what the packages hold and what their scripts do; and, as new_debian.py says, their life on a new system."""
import contextlib
import functools
import glob
import os
import re
import shutil
import signal
import subprocess

import pytest

import new_debian
import releases
from conftest import BIN, PATIENCE, ROOT, SANITIZED, die_with_us, wait_until
from new_debian import check

PACKAGES = ["librqlite-dev", "librqlite0", "rqlite", "rqlite-run", "rqlited", "rqlited-dbgsym"]
pytestmark = [pytest.mark.skipif(SANITIZED, reason="the ordinary binaries are packed"),
              pytest.mark.skipif(shutil.which("dpkg-shlibdeps") is None, reason="there is no dpkg-dev")]


def make_deb(out, **env):
    """The packages by their names.  What is built is there: nothing is built here."""
    if not os.environ.get("SOAK"):
        env["DPKG_DEB_COMPRESSOR_TYPE"] = "none"  # in a third of the time
    check("make", "-C", ROOT, "-o", "all", "deb", "PGO=0", "DEB_OUT=%s" % out, umask=0o077, env={**os.environ, **env})
    return {path.name.split("_")[0]: path for path in out.iterdir()}


@pytest.fixture(scope="module")
def debs(tmp_path_factory):
    out = tmp_path_factory.mktemp("debs")
    yield make_deb(out)
    shutil.rmtree(out)


@pytest.fixture(scope="module")
def unpacked(debs, tmp_path_factory):
    root = tmp_path_factory.mktemp("unpacked")
    for deb in debs.values():
        check("dpkg-deb", "-x", deb, root)
    check("dpkg-deb", "-e", debs["rqlited"], root / "DEBIAN")
    yield root
    shutil.rmtree(root)


def field(deb, name):
    return check("dpkg-deb", "-f", deb, name).strip()


def contents(deb):
    """Of each path the mode and the owner."""
    return {words[5][1:]: (words[0], words[1]) for words in map(str.split, check("dpkg-deb", "-c", deb).splitlines())}


@pytest.mark.exhaustive
def test_the_packages_have_the_profile_guided_server_unless_pgo_is_0():
    for words in [], ["PGO=0"]:
        plan = check("make", "-C", ROOT, "-n", "-o", "all", "-o", "pgo", "deb", "MAKE=true", *words)
        assert ("build/pgo/bin/rqlited" in plan) == (not words)


# --- what they hold -------------------------------------------------------------------------------

@pytest.mark.soak
def test_each_package_holds_its_files(debs):
    assert sorted(debs) == PACKAGES
    lib = "/usr/lib/%s/" % check("dpkg-architecture", "-qDEB_HOST_MULTIARCH").strip()
    completions = "/usr/share/bash-completion/completions/"
    for name, paths in {
            "rqlited": ["/usr/bin/rqlited", "/usr/lib/systemd/system/rqlited.service", "/usr/lib/sysusers.d/rqlite.conf",
                        "/usr/lib/tmpfiles.d/rqlite.conf", "/etc/default/rqlited", completions + "rqlited",
                        "/usr/lib/systemd/system/rqlited@.service",
                        "/usr/share/man/man8/rqlited.8.gz", "/usr/share/doc/rqlited/docs/operations.md"],
            "rqlite": ["/usr/bin/rqlite", "/usr/bin/rqbench", completions + "rqlite", completions + "rqbench",
                       "/usr/share/man/man1/rqlite.1.gz", "/usr/share/man/man1/rqbench.1.gz"],
            "rqlite-run": ["/usr/bin/rqlite-run", "/usr/lib/rqlite-run/preload.so.0", "/usr/lib/rqlite-run/libsqlite3-system.so",
                           "/usr/lib/rqlite-run/loader.so", "/usr/share/man/man1/rqlite-run.1.gz", "/usr/lib/systemd/system/rqlite-run@.service"],
            "librqlite0": [lib + "librqlite.so.0"],
            "librqlite-dev": ["/usr/include/rqlite.h", lib + "librqlite.so", lib + "librqlite.a", lib + "pkgconfig/librqlite.pc",
                              "/usr/share/man/man3/librqlite.3.gz"]}.items():
        found = contents(debs[name])
        assert not set(paths) - set(found)
        for path, (mode, owner) in found.items():
            assert owner == "root/root"
            assert mode == ("drwxr-xr-x" if path.endswith("/") else "-rwxr-xr-x" if path.startswith("/usr/bin/") else
                            "lrwxrwxrwx" if path.endswith(("librqlite.so", "system.so")) else "-rw-------" if path.startswith("/etc/") else
                            "-rw-r--r--"), path


@pytest.mark.exhaustive
def test_the_packages_name_what_they_need(debs):
    for name, library in (("rqlited", "libnghttp2"), ("rqlite", "libedit"), ("librqlite0", "libprotobuf-c")):
        assert library in field(debs[name], "Depends")
    version = field(debs["rqlited"], "Version")
    assert "librqlite0 (= %s)" % version in field(debs["librqlite-dev"], "Depends")
    # The Go server's package has our files, and the name of our shell's.
    check("dpkg", "--compare-versions", version, "lt", re.fullmatch(r"rqlite \(>= (.*)\)", field(debs["rqlited"], "Conflicts"))[1])


@pytest.mark.exhaustive
def test_versions_sort_after_those_of_earlier_releases(debs, unpacked):
    for deb in debs.values():
        # Their packages end in the commit's time and hash.
        check("dpkg", "--compare-versions", field(deb, "Version"), "gt", "1.0.0~dev+99991231.235959.ffffffff")
    library, = unpacked.glob("usr/lib/*/pkgconfig")
    version = check(unpacked / "usr/bin/rqlited", "-version").split()[1][1:]
    env = {**os.environ, "PKG_CONFIG_PATH": str(library)}
    assert check("pkg-config", "--modversion", "librqlite", env=env).startswith(version)
    check("pkg-config", "--exists", "librqlite > 1.0.0-dev", env=env)


@pytest.mark.exhaustive
def test_the_packed_server_is_the_one_that_was_built_and_has_its_symbols(debs, unpacked):
    said = check(unpacked / "usr/bin/rqlited", "-version")
    assert said == check(os.path.join(BIN, "rqlited"), "-version")
    assert field(debs["rqlited"], "Version").startswith(said.split()[1][1:].replace("-", "~"))
    build = re.search(r"Build ID: (..)(\w+)", check("readelf", "-n", unpacked / "usr/bin/rqlited", env={"PATH": os.environ["PATH"]}))
    assert " T main\n" in check("nm", unpacked / ("usr/lib/debug/.build-id/%s/%s.debug" % build.groups()))


@pytest.mark.exhaustive
def test_the_unit_reads_the_defaults_whose_flags_are_ours(unpacked):
    unit = (unpacked / "usr/lib/systemd/system/rqlited.service").read_text()
    assert "\nEnvironmentFile=-/etc/default/rqlited\nExecStart=/usr/bin/rqlited $RQLITED_FLAGS /var/lib/rqlite/data\n" in unit
    assert (unpacked / "DEBIAN/conffiles").read_text() == "/etc/default/rqlited\n"
    examples = re.findall(r'^#?RQLITED_FLAGS="(.*)"$', (unpacked / "etc/default/rqlited").read_text(), re.M)
    assert len(examples) > 1
    for flags in examples:
        check(unpacked / "usr/bin/rqlited", *flags.split(), "-version")


# --- their scripts --------------------------------------------------------------------------------

@pytest.fixture
def script(unpacked, tmp_path):
    """Runs a script of rqlited's package on an empty root, with programs that only tell how they were called."""
    for name in ("systemctl", "systemd-sysusers", "systemd-tmpfiles"):
        (tmp_path / name).write_text('#!/bin/sh\necho %s "$@"\n' % name)
        (tmp_path / name).chmod(0o755)

    def run(name, *args):
        said = check(unpacked / "DEBIAN" / name, *args, env={"PATH": "%s:/usr/bin:/bin" % tmp_path, "DPKG_ROOT": str(tmp_path)})
        return said.replace(" --root=%s" % tmp_path, "").replace(" --quiet", "").splitlines()
    return run


@pytest.mark.exhaustive
def test_installing_starts_nothing_and_an_upgrade_stops_nothing(script, tmp_path):
    made = ["systemd-sysusers rqlite.conf", "systemd-tmpfiles --create rqlite.conf"]
    assert script("postinst", "configure", "") == made
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    assert script("postinst", "configure", "") == made + ["systemctl daemon-reload"]
    assert script("prerm", "upgrade", "2") == script("postrm", "upgrade", "2") == script("postinst", "abort-upgrade", "2") == []
    *done, advice = script("postinst", "configure", "1")
    assert done == made + ["systemctl daemon-reload", "systemctl is-active rqlited.service"] and "one node" in advice


@pytest.mark.exhaustive
def test_removing_stops_the_service_and_even_a_purge_keeps_the_data(script, tmp_path):
    assert script("prerm", "remove") == ["systemctl disable rqlited.service"]
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    assert script("prerm", "remove") == ["systemctl stop rqlited.service", "systemctl disable rqlited.service"]
    (tmp_path / "var/lib/rqlite/data").mkdir(parents=True)
    assert script("postrm", "remove") == ["systemctl daemon-reload"]
    assert "are kept" in script("postrm", "purge")[0]
    assert (tmp_path / "var/lib/rqlite/data").exists()


# --- completion -----------------------------------------------------------------------------------

@pytest.fixture
def complete(unpacked, tmp_path):
    """What bash offers for the last of these words, beside a file and a directory."""
    (tmp_path / "a file").touch()
    (tmp_path / "a directory").mkdir()

    def offered(*words):
        return sorted(check("bash", "-c", '''. "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1))
            "$(complete -p "$1" | cut -d " " -f 3)"; for word in "${COMPREPLY[@]}"; do echo "$word"; done''',
                            unpacked / "usr/share/bash-completion/completions" / words[0], *words, cwd=tmp_path).splitlines())
    return offered


@pytest.mark.exhaustive
def test_every_flag_that_does_something_is_offered(complete):
    rows = re.findall(r"^\| `(-\S+)` \|(.*)", check(os.path.join(BIN, "rqlited"), "-flags-markdown"), re.M)
    working = sorted(flag for flag, row in rows if not re.search("Legacy:|without effect", row))
    assert "-http-addr" in working and complete("rqlited", "-") == working
    assert complete("rqlite", "--ba") == ["--bail", "--batch"] and complete("rqbench", "-m") == ["-m", "-man"]


@pytest.mark.exhaustive
def test_values_are_offered_by_their_kind(complete):
    assert complete("rqlited", "a") == complete("rqlited", "-fk", "a") == ["a directory"]
    for words in (["rqlited", "-auth", "a"], ["rqlited", "-auth", "="], ["rqlited", "-auth", "=", "a"], ["rqlite", "-f", "a"]):
        assert complete(*words) == ["a directory", "a file"]
    assert complete("rqlited", "-node-id", "") == complete("rqlited", "-fk", "=") == complete("rqlite", "") == []
    usage = check(os.path.join(BIN, "rqlited"), "-h")
    for flag in ("-disco-mode", "-log-format", "-raft-log-level"):
        meaning = re.search(r"^  %s .*\n(.*)" % flag, usage, re.M)[1]
        choices = complete("rqlited", flag, "")
        assert choices and all(choice in meaning for choice in choices)


@pytest.mark.exhaustive
def test_restore_has_flags_of_its_own(complete):
    assert complete("rqlited", "res") == ["restore"] and complete("rqlited", "restore", "-u") == ["-until"]
    assert complete("rqlited", "restore", "-from", "a") == ["a directory", "a file"]


@pytest.mark.exhaustive
def test_completion_knows_which_options_of_the_shell_take_a_value(complete):
    page = check(os.path.join(BIN, "rqlite"), "--man").split(".SH OPTIONS")[1].split(".SH")[0].replace("\\-", "-")
    options = re.findall(r"^\\fB.*?(--[a-z-]+)\\fR( \\fI)?", page, re.M)
    assert len(options) > 10
    for option, value in options:
        assert bool(value) == (complete("rqlite", option, "--ba") == []), option


# --- on a new system --------------------------------------------------------------------------------

@pytest.mark.soak
@new_debian.needs("lintian")
def test_lintian_finds_no_error(debs):
    check("lintian", "--fail-on", "error", *debs.values())


@pytest.mark.soak
@new_debian.needs()
def test_the_same_files_give_the_same_packages(debs, tmp_path):
    for name, again in make_deb(tmp_path).items():
        check("cmp", again, debs[name])


def new_system(tmp_path_factory, root, *packages):
    """Unpacks a Debian of this machine's release, and gives the directory."""
    suite = check("sh", "-c", '. /etc/os-release; echo "$VERSION_CODENAME"').strip()
    tar = os.path.join(new_debian.home(tmp_path_factory), "-".join([suite, *packages]) + ".tar")
    root.mkdir()
    check("tar", "-xf", new_debian.tarball(tar, suite, *("--include=" + p for p in packages)), "-C", root)
    (root / "etc/hosts").write_text("127.0.0.1 localhost\n")  # as Debian's installer does
    return root


def shell_in(*enter):
    return lambda line, **more: check(*enter, "sh", "-ec", line, env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
                                                                      "DEBIAN_FRONTEND": "noninteractive"}, **more).strip()


def bring(debs, root, name):
    (root / name).mkdir()
    for deb in debs.values():
        shutil.copy(deb, root / name)


@contextlib.contextmanager
def own_cgroups():
    """Empty ones below ours, in the hierarchies that systemd keeps its services in."""
    made = []
    with open("/proc/self/cgroup", encoding="utf-8") as f:
        ours = dict(line.rstrip("\n").split(":", 2)[1:] for line in f)
    for name, top in (("", "/sys/fs/cgroup"), ("", "/sys/fs/cgroup/unified"), ("name=systemd", "/sys/fs/cgroup/systemd")):
        if name in ours and os.path.exists(top + "/cgroup.procs"):
            made.append("%s%s/rqlite-e2e-%d" % (top, ours[name], os.getpid()))
            os.mkdir(made[-1])
    try:
        yield made
    finally:
        for top in made:
            for path, _, _ in os.walk(top, topdown=False):
                os.rmdir(path)


@contextlib.contextmanager
def booted(root):
    """A shell in that system, which runs its own systemd and has a network of its own."""
    machine = "rqlite-e2e-%d" % os.getpid()

    def enter(cgroups):
        die_with_us()
        for path in cgroups:
            with open(path + "/cgroup.procs", "w", encoding="ascii") as f:
                f.write("0")

    def init():
        assert nspawn.poll() is None
        return re.search(r"(\d+) systemd$", check("ps", "-o", "pid=,comm=", "--ppid", nspawn.pid, status=None), re.M)
    with own_cgroups() as cgroups, subprocess.Popen(
            ["systemd-nspawn", "--boot", "--directory", root, "--machine", machine, "--register=no", "--keep-unit",
             "--private-network", "--link-journal=no", "--console=pipe"], stdin=subprocess.DEVNULL,
            preexec_fn=functools.partial(enter, cgroups)) as nspawn:
        pid = int(wait_until(init, "systemd", pause=0.1)[1])
        run = shell_in("nsenter", "--all", "--target", pid)
        try:
            wait_until(lambda: run("systemctl is-system-running", status=None) in ("running", "degraded"), "the boot", pause=0.1)
            yield run
        finally:
            print(run("journalctl -u 'rqlited*'", status=None))
            os.kill(pid, signal.SIGKILL)
            nspawn.wait(PATIENCE)


@pytest.fixture
def root(tmp_path):
    yield tmp_path / "root"
    check("rm", "-rf", "--one-file-system", tmp_path / "root")


@pytest.mark.soak
@new_debian.needs("mmdebstrap")
def test_the_packages_bring_all_they_need_to_a_system_without_systemd(debs, root, tmp_path_factory):
    bring(debs, new_system(tmp_path_factory, root), "debs")
    run = shell_in("chroot", root)
    run("apt-get update; apt-get install -y --no-install-recommends /debs/*.deb gcc libc6-dev pkgconf")
    assert run("stat -c '%a %U %G' /var/lib/rqlite") == "750 rqlite rqlite"
    run("rqlited -version; rqlite --version; rqbench -h")
    shutil.copy(glob.glob(os.path.join(ROOT, "clients/c/example/*.c"))[0], root / "example.c")
    assert "librqlite.so.0 => /" in run("cc example.c $(pkg-config --cflags --libs librqlite); $(readelf -l a.out | "
                                        "grep -o '/lib[^]]*') --list ./a.out")
    run("cc example.c $(pkg-config --static --cflags --libs librqlite | sed s/-lrqlite/-l:librqlite.a/)")
    run("dpkg --purge " + " ".join(PACKAGES))
    assert run("find /etc /usr /var/lib -name '*rqlite*'") == ""


@pytest.mark.soak
@new_debian.needs("mmdebstrap", "systemd-nspawn")
def test_the_service_is_installed_started_upgraded_and_removed(debs, root, tmp_path, tmp_path_factory):
    bring(debs, new_system(tmp_path_factory, root, "systemd", "procps"), "old")
    bring(make_deb(tmp_path / "new", DEB_VERSION=field(debs["rqlited"], "Version") + ".1"), root, "new")
    # The Go server's package, as far as dpkg is concerned.
    (tmp_path / "go/DEBIAN").mkdir(parents=True)
    (tmp_path / "go/DEBIAN/control").write_text("Package: rqlite\nVersion: 9.1.3\nArchitecture: all\nMaintainer: a\nDescription: a\n")
    for name in ("rqlited", "rqlite"):
        check("install", "-D", "/dev/null", tmp_path / "go/usr/bin" / name)
    check("dpkg-deb", "--build", tmp_path / "go", root / "go.deb")
    shell_in("chroot", root)("dpkg -i /go.deb; apt-get update; apt-get install -y --no-install-recommends --allow-downgrades "
                             "/old/rqlited_* /old/rqlite_*; dpkg --purge rqlited")

    with booted(root) as run:
        def state():
            return run("systemctl is-enabled rqlited || true; systemctl is-active rqlited", status=None).split()[-2:]

        def pid():
            return run("systemctl show --value -p MainPID rqlited")

        def ask(sql):
            wait_until(lambda: "54321" in run("rqlite -p 4005 'SELECT 54320 + 1'", status=None), "the node", pause=0.1)
            return run('rqlite -p 4005 "%s"' % sql)
        run("dpkg -i /old/rqlited_*")
        assert state() == ["disabled", "inactive"]
        assert run("stat -c '%a %U %G' /var/lib/rqlite") == "750 rqlite rqlite"
        run("""echo 'RQLITED_FLAGS="-node-id seven -http-addr localhost:4005"\nAWS_ACCESS_KEY_ID=key' >>/etc/default/rqlited""")
        run("systemctl enable --now rqlited", timeout=PATIENCE)
        first = pid()
        assert run("stat -c %%U /proc/%s" % first) == "rqlite"
        assert "AWS_ACCESS_KEY_ID=key" in run("cat /proc/%s/environ" % first).split("\0")
        ask("CREATE TABLE t(a); INSERT INTO t VALUES('kept')")
        run("systemctl reload rqlited")

        assert "systemctl restart rqlited" in run("dpkg -i /new/rqlited_* /new/rqlite_*")
        assert state() == ["enabled", "active"] and pid() == first and "kept" in ask("SELECT * FROM t")
        run("systemctl restart rqlited", timeout=PATIENCE)
        assert pid() != first and "kept" in ask("SELECT * FROM t")

        run("dpkg --remove rqlited")
        assert run("pgrep -x rqlited; true", status=None) == "" and state()[1] == "inactive"
        assert run("find /etc/systemd -name '*rqlite*'") == "" and "seven" in run("cat /etc/default/rqlited")
        assert "are kept" in run("dpkg --purge rqlited; test ! -e /etc/default/rqlited")

        # The data are still good, and a drop-in with flags serves as it always did.
        run("dpkg -i /new/rqlited_*; mkdir /etc/systemd/system/rqlited.service.d")
        (root / "etc/systemd/system/rqlited.service.d/flags.conf").write_text(
            "[Service]\nExecStart=\nExecStart=/usr/bin/rqlited -http-addr localhost:4005 /var/lib/rqlite/data\n")
        run("systemctl daemon-reload; systemctl start rqlited", timeout=PATIENCE)
        assert "kept" in ask("SELECT * FROM t")


@pytest.mark.soak
@new_debian.needs("mmdebstrap", "systemd-nspawn")
def test_instances_of_the_template_unit_are_separate_databases(debs, root, tmp_path_factory):
    bring(debs, new_system(tmp_path_factory, root, "systemd", "procps"), "debs")
    shell_in("chroot", root)("apt-get update; apt-get install -y --no-install-recommends /debs/rqlited_* /debs/rqlite_*")
    ports = {"orders": 4011, "user-events": 4021}

    with booted(root) as run:
        def query(name, sql):
            shell = f"rqlite -p {ports[name]} -list --noheader"
            wait_until(lambda: run(f"{shell} 'SELECT 1'", status=None) == "1", name, pause=0.1)
            return run(f'{shell} "{sql}"')

        run("systemctl start rqlited@unconfigured", status=1)
        run("systemctl stop rqlited@unconfigured; test ! -e /var/lib/rqlite-unconfigured/data")
        for name, port in ports.items():
            (root / f"etc/default/rqlited@{name}").write_text(
                f'RQLITED_FLAGS="-http-addr localhost:{port} -raft-addr localhost:{port + 1}"\n')
            run(f"systemctl enable --now rqlited@{name}", timeout=PATIENCE)
            query(name, f"CREATE TABLE t AS SELECT '{name}'")
            assert run(f"stat -c '%a %U' /var/lib/rqlite-{name}") == "750 rqlite"
        assert "systemctl restart rqlited@orders" in run("dpkg -i /debs/rqlited_*")
        run("systemctl restart rqlited@orders; systemctl reload rqlited@user-events", timeout=PATIENCE)
        assert [query(name, "SELECT * FROM t") for name in ports] == list(ports)

        pid = run("systemctl show --value -p MainPID rqlited@orders")
        assert "Read-only" in run(f"nsenter --mount --target {pid} touch /var/lib/rqlite-user-events/x", status=1)

        # The manual's drop-in keeps a node off the disk beneath its volume.
        guide = check("cat", os.path.join(ROOT, "deploy/encrypted-volumes.md"))
        drop_in = root / "run-on-volume.conf"
        drop_in.write_text(re.search(r"```ini\n(.*?)```", guide, re.S)[1].replace("/rqlite", "/rqlite-orders"))
        run(f"install -D -m 644 -t /run/systemd/system/rqlited@orders.service.d /{drop_in.name}; systemctl daemon-reload")
        run("systemctl stop rqlited@orders; mv /var/lib/rqlite-orders /plain; mkdir /var/lib/rqlite-orders")
        assert "Assertion failed" in run("systemctl start rqlited@orders", status=1)
        run("mount -t tmpfs volume /var/lib/rqlite-orders; mv /plain/data /var/lib/rqlite-orders")
        run("systemctl start rqlited@orders", timeout=PATIENCE)
        assert query("orders", "SELECT * FROM t") == "orders"

        run("dpkg --purge rqlited; test -d /var/lib/rqlite-orders/data/wal")
        assert run("pgrep -x rqlited; true", status=None) == run("find /etc/systemd -name '*rqlite*'") == ""


@pytest.mark.soak
@new_debian.needs("mmdebstrap", "systemd-nspawn")
def test_the_service_switches_sqlite_without_a_restart(debs, root, tmp_path_factory):
    bring(debs, new_system(tmp_path_factory, root, "systemd", "procps"), "debs")
    shell_in("chroot", root)("apt-get update; apt-get install -y --no-install-recommends /debs/rqlited_* /debs/rqlite_*")
    expected = releases.unpack(f"{releases.TWELFTH}-memory-killed", root)

    with booted(root) as run:
        def query(sql):
            return run(f'rqlite -list --noheader "{sql}"', status=None)

        run("mv /1 /var/lib/rqlite/data; chown -R rqlite:rqlite /var/lib/rqlite; systemctl start rqlited", timeout=PATIENCE)
        wait_until(lambda: query("SELECT sqlite_version()") == releases.PINNED_SQLITE, "the switch", pause=0.1)
        assert query("SELECT v FROM evaluated ORDER BY rowid").splitlines() == [v for _, _, v in expected["evaluated"]]
        run("systemctl reload rqlited")
        assert set(run("systemctl show -p ActiveState,NRestarts rqlited").split()) == {"ActiveState=active", "NRestarts=0"}
        pid = run("pgrep -x rqlited")
        assert pid == run("systemctl show --value -p MainPID rqlited")
        assert "switching to SQLite" in run(f"journalctl --sync; journalctl _PID={pid}")
        run("systemctl stop rqlited", timeout=PATIENCE)
        assert run("systemctl show --value -p Result rqlited") == "success"
