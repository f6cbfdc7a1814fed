"""The container image.  What needs no image is checked always; the Dockerfile is built as new_debian.py says.

How variables become flags is in test_deploy.py.
"""
import contextlib
import glob
import json
import os
import pty
import re
import select
import shutil
import signal
import subprocess
import urllib.parse
import urllib.request

import pytest

import new_debian
from conftest import PATIENCE, ROOT, die_with_us, free_ports, wait_until
from new_debian import check
from test_extensions import MISC

DOCKER = os.path.join(ROOT, "deploy", "docker")
ENTRYPOINT = ["/bin/sh", os.path.join(DOCKER, "docker-entrypoint.sh")]


def read(*path):
    with open(os.path.join(*path), encoding="utf-8", errors="replace") as f:
        return f.read()


def children(pid):
    return [int(word) for word in check("ps", "-o", "pid=", "--ppid", pid, status=None).split()]


# --- the entry point ------------------------------------------------------------------------------

@pytest.fixture
def programs(tmp_path):
    """Puts scripts on a PATH, and gives the environment with that."""
    def put(**scripts):
        for name, script in scripts.items():
            (tmp_path / name).write_text("#!/bin/sh\n" + script + "\n")
            (tmp_path / name).chmod(0o755)
        return {"PATH": "%s:/usr/bin:/bin" % tmp_path}
    put(rqlited="echo node", rqlite="echo shell", hostname="echo box")
    return put


def test_rqlite_is_the_shell_at_a_terminal_or_a_pipe_and_else_a_node(programs):
    master, terminal = pty.openpty()
    try:
        assert check(*ENTRYPOINT, "rqlite", env=programs(), stdin=terminal) == "shell\n"
        assert check(*ENTRYPOINT, "run", env=programs(), stdin=terminal) == "node\n"
    finally:
        os.close(master)
        os.close(terminal)
    assert check(*ENTRYPOINT, "rqlite", env=programs(), input="") == "shell\n"
    assert check(*ENTRYPOINT, "rqlite", env=programs()) == "node\n"


def test_the_environment_reaches_the_node_as_it_came(programs):
    # Configurations of discovery and backups may name any variable, also one that the script has a use for.
    words = set(re.findall(r"\b(?:for )?([a-z_]+)(?:=| in\b)", read(ENTRYPOINT[1])))
    given = {name: "a $b 'c' *" for name in [w for w in words if not w.startswith("entry_")] + [
        "RQLITE_DISCO_DNS_HOSTS", "CONSUL_HTTP_TOKEN", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]}
    assert "name" in given
    said = check(*ENTRYPOINT, "-fk", env={**programs(rqlited="exec env"), **given}).splitlines()
    assert not {"%s=%s" % pair for pair in given.items()} - set(said)


def test_a_host_name_that_does_not_resolve_yet_is_advertised_as_it_is(programs):
    env = programs(rqlited='echo "$@"', hostname='[ $# = 0 ] && echo box')
    assert "-raft-adv-addr=box:4002" in check(*ENTRYPOINT, env=env).split()


def test_sigterm_during_the_start_delay_starts_no_node(programs):
    env = {**programs(sleep="echo sleeping; exec /bin/sleep 100 >/dev/null"), "START_DELAY": "100"}
    with subprocess.Popen(ENTRYPOINT, env=env, stdout=subprocess.PIPE, text=True, preexec_fn=die_with_us) as process:
        assert process.stdout.readline() == "sleeping\n"
        process.terminate()
        assert process.communicate(timeout=PATIENCE)[0] == "" and process.returncode == 0


# --- what the build is given ------------------------------------------------------------------------

@pytest.mark.exhaustive
def test_the_commit_is_found_without_git(tmp_path):
    def git(*args):
        return check("git", "-C", tmp_path, "-c", "user.name=a", "-c", "user.email=a@example.org", *args,
                     env={"PATH": os.environ["PATH"]})

    def found():
        return check("sh", os.path.join(DOCKER, "commit"), tmp_path / ".git")
    assert found() == "unknown\n"
    git("init", "-b", "some/branch")
    assert found() == "unknown\n"
    for step in (["commit", "--allow-empty", "-m", "1"], ["pack-refs", "--all"], ["commit", "--allow-empty", "-m", "2"],
                 ["checkout", "HEAD~"]):
        git(*step)
        assert found() == git("rev-parse", "HEAD")[:8] + "\n"


def copied(text):
    """What the COPY lines of a part of the Dockerfile take from the tree."""
    return [path for line in re.findall(r"^COPY ([^-.].*)", text, re.M) for path in line.split()[:-1]]


def among(path, paths):
    return any((path + "/").startswith(p + "/") for p in paths)


def test_what_is_copied_is_there_and_not_ignored():
    let_in = re.findall(r"^!(.*)", read(ROOT, ".dockerignore"), re.M)
    paths = copied(read(DOCKER, "Dockerfile"))
    for path in paths:
        assert os.path.exists(os.path.join(ROOT, path)) and among(path, let_in), path
    for path in re.findall(r"^include (?!build/)(\S+)", read(ROOT, "Makefile"), re.M):
        assert among(path, paths)


def test_the_layer_of_sqlite_has_all_that_it_includes():
    paths = copied(read(DOCKER, "Dockerfile").split("RUN make sqlite")[0])
    for source in [p for p in paths if p.endswith(".h")] + glob.glob(os.path.join(ROOT, "core/db/sql/sqlite/*.[ch]")):
        for path in re.findall(r'^#include "(core/.*)"', read(ROOT, source), re.M):
            assert among(path, paths), "%s, which %s includes" % (path, source)


@pytest.mark.exhaustive
def test_make_image_takes_the_builder_that_works(programs):
    env = programs(docker="exit 1", podman="exit 1", buildah='echo buildah "$@"')
    said = check("make", "-s", "-C", ROOT, "image", "IMAGE=example.org/db:1", "COMMIT=0123abcd", env=env)
    assert "buildah build --layers -f deploy/docker/Dockerfile -t example.org/db:1 " in said
    assert "--build-arg COMMIT=0123abcd" in said
    assert "-t rqlited " in check("make", "-s", "-C", ROOT, "image", env=env)
    assert "none of docker, podman and buildah works" in check("make", "-C", ROOT, "image", status=2,
                                                               env=programs(buildah="exit 1"))


def test_no_document_pulls_the_image_of_another_product():
    for path in glob.glob(os.path.join(ROOT, "*.md")) + glob.glob(os.path.join(ROOT, "docs", "**", "*.md"), recursive=True):
        assert not re.search(r"(?<!github\.com/)(?<!helm upgrade rqlite )\brqlite/rqlite\b", read(path)), path


# --- the image itself -------------------------------------------------------------------------------

long = new_debian.needs("buildah", "mmdebstrap")


class Builder:
    """A copy of the tree, and a buildah with a store of its own in which debian:12-slim is one that was made here."""

    def __init__(self, home, tree):
        self.tree = tree
        self.command = ["buildah", "--root", home + "/layers", "--runroot", home + "/run"]
        self.env = {**{k: v for k, v in os.environ.items() if not k.startswith(("MAKE", "MFLAGS"))},
                    "BUILDAH_ISOLATION": "chroot"}
        if "debian" not in self("images"):
            base = self("from", "scratch")
            self("add", base, new_debian.tarball(home + "/slim.tar", "bookworm", "--dpkgopt=path-exclude=/usr/share/man/*",
                                                 "--dpkgopt=path-exclude=/usr/share/doc/*"), "/")
            if os.path.isdir(authorities := "/usr/local/share/ca-certificates"):  # a mirror of PyPI may have a private one
                self("add", base, authorities, authorities)
            self("config", "--env", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", base)
            self("commit", "--rm", base, "debian:12-slim")
        for path in check("git", "-C", ROOT, "ls-files", "-z", "-co", "--exclude-standard").split("\0"):
            if os.path.isfile(os.path.join(ROOT, path)):
                os.makedirs(os.path.dirname(tree / path), exist_ok=True)
                shutil.copy(os.path.join(ROOT, path), tree / path)
        check("git", "-C", tree, "init")
        self.commit()

    def __call__(self, *args):
        return check(*self.command, *args, env=self.env, cwd=self.tree).strip()

    def commit(self):
        check("git", "-C", self.tree, "-c", "user.name=a", "-c", "user.email=a@example.org", "commit", "--allow-empty", "-m", "a")
        self.id = check("git", "-C", self.tree, "rev-parse", "--short=8", "HEAD").strip()

    def make(self, name):
        return check("make", "-C", self.tree, "image", "IMAGE=" + name, "BUILDER=" + " ".join(self.command),
                     "IMAGE_FLAGS=--pull-never", "COMMIT=" + self.id, env=self.env)

    def version(self, name):
        return self("run", self("from", "--pull-never", name), "docker-entrypoint.sh", "-version")


class Image:
    """Runs an image as an engine would: as its user, as process 1, with a root that cannot be written and a volume."""

    def __init__(self, builder, name):
        self.config = json.loads(builder("inspect", "--type", "image", name))["OCIv1"]["config"]
        self.root = builder("mount", builder("from", "--pull-never", name))

    def command(self, volume, *args, host="box", user=None, **env):
        mounts = """set -e; r=$1; hostname "$3"; mount --bind -o ro "$r" "$r"; mount -t proc proc "$r/proc"
            mount --rbind /dev "$r/dev"; mount --bind /etc/hosts "$r/etc/hosts"; mount --bind "$2" "$r/rqlite/file"
            shift 3; exec "$@" """
        user = user or self.config["User"]
        os.makedirs(volume, exist_ok=True)
        os.chown(volume, *map(int, user.split(":")))
        return ["unshare", "--mount", "--uts", "--pid", "--fork", "--kill-child", "sh", "-c", mounts, "sh", self.root,
                str(volume), host, "chroot", "--userspec=" + user, self.root, "env", "-i", *self.config["Env"],
                *("%s=%s" % pair for pair in env.items()), *self.config["Entrypoint"], *(args or self.config["Cmd"])]

    @contextlib.contextmanager
    def node(self, volume, ports, *args, **more):
        """A container that has to end well on SIGTERM."""
        env = {"HTTP_ADDR": "127.0.0.1:%d" % ports[0], "HTTP_ADV_ADDR": "127.0.0.1:%d" % ports[0],
               "RAFT_ADDR": "127.0.0.1:%d" % ports[1], "RAFT_ADV_ADDR": "127.0.0.1:%d" % ports[1]}
        with subprocess.Popen(self.command(volume, *args, **env, **more), stdin=subprocess.DEVNULL,
                              preexec_fn=die_with_us) as process:
            try:
                yield process
                os.kill(children(process.pid)[0], signal.SIGTERM)
                assert process.wait(PATIENCE) == 0
            finally:
                # Who changes his user no longer dies with his parent.
                for pid in children(process.pid) if process.poll() is None else []:
                    os.kill(pid, signal.SIGKILL)


def get(port, path):
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open("http://127.0.0.1:%d%s" % (port, path),
                                                                               timeout=PATIENCE) as answer:
            return answer.read().decode()
    except OSError:
        return ""


def wait_ready(port):
    wait_until(lambda: get(port, "/readyz"), "the container to be ready", pause=0.1)


@pytest.fixture(scope="module")
def builder(tmp_path_factory):
    home = new_debian.home(tmp_path_factory)
    made = Builder(home, tmp_path_factory.mktemp("tree"))
    try:
        made.make("rqlited")
        yield made
    finally:
        made("rm", "--all")
        check("umount", home + "/layers/overlay", status=None)
        if not os.environ.get("PACKAGING_CACHE"):
            shutil.rmtree(home)


@pytest.fixture(scope="module")
def image(builder):
    return Image(builder, "rqlited")


@pytest.mark.soak
@long
def test_the_image_has_the_names_that_scripts_use(builder, image):
    assert set(image.config["ExposedPorts"]) == {"4001/tcp", "4002/tcp"} and list(image.config["Volumes"]) == ["/rqlite/file"]
    assert image.config["Labels"]["org.opencontainers.image.revision"] == builder.id
    for name in ("docker-entrypoint.sh", "rqlited", "rqlite", "rqbench", "wget", "hostname", "sleep"):
        assert os.access(image.root + "/bin/" + name, os.X_OK), name
    assert check(image.root + "/opt/rqlite-run/bin/rqlite-run", "--version").startswith("rqlite-run v")
    assert os.stat(image.root + "/rqlite/file").st_uid == 1000
    assert os.path.getsize(image.root + "/etc/ssl/certs/ca-certificates.crt") > 0
    assert not os.path.exists(image.root + "/usr/bin/cc")
    version = builder.version("rqlited")
    assert "(commit %s," % builder.id in version and "plain" not in version.lower()


@pytest.mark.soak
@long
@pytest.mark.parametrize("user", [None, "10050:10050"])
def test_a_new_container_goes_on_with_the_volume_of_an_old_one(image, tmp_path, user):
    ports = free_ports(2)
    volume, other = tmp_path / "volume", tmp_path / "other"
    with image.node(volume, ports, host="first", user=user):
        wait_ready(ports[0])
        check(*image.command(other, "rqlite", RQLITE_HOST="127.0.0.1:%d" % ports[0]),
              input="CREATE TABLE t(a); INSERT INTO t VALUES('kept');")
        check(*image.command(other, "wget", "-qO-", "http://127.0.0.1:%d/readyz" % ports[0]))
        check(*image.command(other, "rqbench", "-a", "127.0.0.1:%d" % ports[0], "-n", "2", "INSERT INTO t VALUES(1)"))
    with image.node(volume, ports, "rqlite", host="second", user=user):
        wait_ready(ports[0])
        assert "kept" in get(ports[0], "/db/query?q=SELECT+*+FROM+t")
        assert list(json.loads(get(ports[0], "/nodes"))) == ["first"]


@pytest.mark.soak
@long
def test_the_image_at_a_terminal_is_the_shell(image, node, tmp_path):
    master, terminal = pty.openpty()
    seen = bytearray()

    def shows(text):
        if select.select([master], [], [], 0)[0]:
            seen.extend(os.read(master, 4096))
        return text in seen
    node.start()
    command = image.command(tmp_path, "rqlite", RQLITE_HOST="127.0.0.1:%d" % node.http, TERM="xterm")
    with subprocess.Popen(command, stdin=terminal, stdout=terminal, stderr=terminal) as process:
        try:
            wait_until(lambda: shows(b">"), "the prompt")
            os.write(master, b"SELECT 54320 + 1;\n")
            wait_until(lambda: shows(b"54321"), "the answer")
            os.write(master, b".quit\n")
            assert process.wait(PATIENCE) == 0
        finally:
            os.close(master)
            os.close(terminal)


@pytest.mark.soak
@long
def test_three_containers_find_one_another_by_a_variable(image, tmp_path):
    ports = [free_ports(2) for _ in range(3)]
    hosts = ",".join("127.0.0.1:%d" % p[1] for p in ports)
    with contextlib.ExitStack() as running:
        for i, p in enumerate(ports):
            running.enter_context(image.node(tmp_path / str(i), p, "-bootstrap-expect=3", "-disco-mode=dns", host="db%d" % i,
                                             RQLITE_DISCO_DNS_HOSTS=hosts))
        for p in ports:
            wait_ready(p[0])
        wait_until(lambda: sorted(json.loads(get(ports[0][0], "/nodes") or "{}")) == ["db0", "db1", "db2"], "three members")


@pytest.mark.soak
@long
def test_a_variable_loads_the_extensions_that_the_image_brings(image, tmp_path):
    ports = free_ports(2)
    assert sorted(os.listdir(image.root + "/opt/extensions")) == ["NOTICE", "misc.zip", "sqlean.zip", "sqlite-vec.zip"]
    with image.node(tmp_path, ports, SQLITE_EXTENSIONS="sqlean,sqlite-vec,misc"):
        wait_ready(ports[0])
        assert json.loads(get(ports[0], "/status?key=extensions"))["names"] == sorted([*MISC, "sqlean.so", "vec0.so"])
        # sqlean replaces sha1() with one that returns a blob.
        for expression, value in (MISC | {"sha1.so": ("lower(hex(sha1('abc')))", MISC["sha1.so"][1])}).values():
            answer = json.loads(get(ports[0], "/db/query?q=" + urllib.parse.quote("SELECT " + expression)))
            assert answer["results"][0]["values"] == [[value]]


@pytest.mark.soak
@long
def test_a_backup_goes_where_a_variable_says_and_comes_back(image, tmp_path):
    ports = free_ports(2)
    (tmp_path / "backup.json").write_text(json.dumps({"version": 1, "type": "file", "interval": "100ms",
                                                      "sub": {"dir": "$BACKUPS", "name": "db.gz"}}))
    (tmp_path / "backup.json").chmod(0o644)
    env = {"BACKUPS": "/rqlite/file/backups"}
    with image.node(tmp_path, ports, "-auto-backup=/rqlite/file/backup.json", **env):
        wait_ready(ports[0])
        check(*image.command(tmp_path, "rqlite", "-p", ports[0], "CREATE TABLE kept(a)"))
        wait_until((tmp_path / "backups/db.gz").exists, "a backup")
    with image.node(tmp_path, ports, "-auto-restore=/rqlite/file/backup.json", DATA_DIR="/rqlite/file/new", **env):
        wait_until(lambda: "kept" in get(ports[0], "/db/query?q=SELECT+name+FROM+sqlite_master"), "the table", pause=0.1)


@pytest.mark.soak
@long
def test_process_one_hears_sigterm_during_the_start_delay(image, tmp_path):
    with image.node(tmp_path, free_ports(2), START_DELAY=1000) as process:
        wait_until(lambda: any("sleep" in check("ps", "-o", "comm=", "--ppid", pid, status=None)
                               for pid in children(process.pid)), "the delay")


@pytest.mark.soak
@long
def test_a_new_commit_compiles_only_what_tells_it(builder, image):
    builder.commit()
    (builder.tree / "README.md").write_text("another")
    # Without make, too.
    said = builder("build", "--layers", "--pull-never", "-f", "deploy/docker/Dockerfile", "-t", "next", ".")
    assert "(commit %s," % builder.id in builder.version("next")
    compiled = re.findall(r"^CC (\S+)", said, re.M)
    assert compiled and all("version.h" in read(ROOT, path) for path in compiled), compiled
    assert "Setting up" not in said
