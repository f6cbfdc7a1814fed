"""What deploy/ holds: the container's entry point, the unit."""
import os
import re
import shutil
import subprocess

import pytest

from conftest import BIN, ROOT, RQLITED, SANITIZED, die_with_us, free_ports, wait_until

DEPLOY = os.path.join(ROOT, "deploy")
ENTRYPOINT = os.path.join(DEPLOY, "docker", "docker-entrypoint.sh")
DEFAULTS = ["-node-id=box", "-raft-adv-addr=box.example:4002", "-raft-addr=0.0.0.0:4002",
            "-http-adv-addr=box.example:4001", "-http-addr=0.0.0.0:4001"]
DATA = "/rqlite/file/data"


# --- the entry point ------------------------------------------------------------------------------

@pytest.fixture
def entry(directory):
    """Runs the entry point with programs of its own on the PATH, which tell how they were called."""
    bin_dir = os.path.join(directory, "bin")
    os.mkdir(bin_dir)
    scripts = {"rqlited": 'printf "%s\\n" rqlited "$@"', "rqlite": 'printf "%s\\n" rqlite "$@"',
               "sleep": 'echo "slept $1"',
               "hostname": 'case $1 in -f) echo box.example;; -i) echo "10.1.2.3 10.9.9.9";; *) echo box;; esac'}
    for name, script in scripts.items():
        path = os.path.join(bin_dir, name)
        with open(path, "w", encoding="ascii") as f:
            f.write("#!/bin/sh\n" + script + "\n")
        os.chmod(path, 0o755)

    def run(*args, status=0, **env):
        done = subprocess.run(["/bin/sh", ENTRYPOINT, *args], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              stdin=subprocess.DEVNULL, check=False, text=True, timeout=60,
                              env={"PATH": bin_dir + ":/usr/bin:/bin", "RQLITE_EXTENSIONS_HOME": directory, **env})
        assert done.returncode == status, done.stderr
        return done.stdout.splitlines() if status == 0 else done.stderr.strip()
    return run


@pytest.mark.parametrize("args", [(), ("run",), ("rqlite",)])
def test_the_defaults(entry, args):
    assert entry(*args) == ["rqlited", *DEFAULTS, DATA]


def test_flags_are_put_behind_the_defaults_and_replace_them(entry):
    assert entry("-bootstrap-expect", "3", "-join", "a:4002,b:4002") == [
        "rqlited", *DEFAULTS, "-bootstrap-expect", "3", "-join", "a:4002,b:4002", DATA]
    assert entry("run", "-node-id=7", "-http-addr", "1.2.3.4:80") == [
        "rqlited", *DEFAULTS[1:3], "-http-adv-addr=box.example:80", "-node-id=7", "-http-addr", "1.2.3.4:80", DATA]


def test_a_new_container_keeps_the_id_of_an_old_volume(entry, directory):
    assert "-node-id=box" in entry(DATA_DIR=directory)
    with open(os.path.join(directory, "node-id"), "w", encoding="ascii") as f:
        f.write("oldbox\n")
    assert not [w for w in entry(DATA_DIR=directory) if "node-id=" in w]
    assert "-node-id=n9" in entry(DATA_DIR=directory, NODE_ID="n9")


def test_a_flag_may_have_two_dashes(entry):
    for given in (["-http-addr", "x:1"], ["-raft-addr=x:2"], ["-node-id", "7"], ["-raft-adv-addr=y:3"], ["-fk=false"]):
        assert [w.replace("--", "-") for w in entry("-" + given[0], *given[1:], ENABLE_FK="1")] == entry(*given, ENABLE_FK="1")


def test_quotes_blanks_and_braces_survive(entry):
    assert entry("-disco-config={\"name\": \"a b\"}")[-2] == '-disco-config={"name": "a b"}'


@pytest.mark.parametrize("name,value,flag", [
    ("HTTP_ADDR", "1.1.1.1:1", "-http-addr=1.1.1.1:1"), ("HTTP_ADV_ADDR", "a:1", "-http-adv-addr=a:1"),
    ("RAFT_ADDR", "1.1.1.1:2", "-raft-addr=1.1.1.1:2"), ("RAFT_ADV_ADDR", "a:2", "-raft-adv-addr=a:2"),
    ("NODE_ID", "n9", "-node-id=n9"), ("ENABLE_FK", "1", "-fk"), ("SQLITE_TIME_ZONE", "Asia/Tokyo", "-time-zone=Asia/Tokyo"),
    ("HTTP_ADV_ADDR_IP", "9.9.9.9", "-http-adv-addr=9.9.9.9:4001"),
    ("HTTP_ADV_ADDR_PORT", "81", "-http-adv-addr=10.1.2.3:81"),
    ("RAFT_ADV_ADDR_IP", "9.9.9.9", "-raft-adv-addr=9.9.9.9:4002"),
    ("RAFT_ADV_ADDR_PORT", "82", "-raft-adv-addr=10.1.2.3:82")])
def test_a_variable_becomes_a_flag(entry, name, value, flag):
    assert flag in entry(**{name: value})


def test_the_port_that_others_are_told_is_the_one_listened_on(entry):
    for args, env in ((["-http-addr", "0.0.0.0:5001"], {}), (["-http-addr=0.0.0.0:5001"], {}), ([], {"HTTP_ADDR": "0.0.0.0:5001"})):
        assert "-http-adv-addr=box.example:5001" in entry(*args, **env)


def test_a_flag_wins_over_its_variable(entry):
    words = entry("-node-id=1", "-fk=false", NODE_ID="n9", ENABLE_FK="1")
    assert "-node-id=n9" not in words and "-fk" not in words


@pytest.mark.parametrize("value", ["", "0", "false", "no", "NO", "Off"])
def test_foreign_keys_can_be_off(entry, value):
    assert "-fk" not in entry(ENABLE_FK=value)


def test_the_data_directory_can_be_chosen(entry):
    assert entry(DATA_DIR="/rqlite")[-1] == "/rqlite"


def test_start_delay(entry):
    assert entry(START_DELAY="7")[0] == "slept 7"
    assert entry(KUBERNETES_SERVICE_HOST="10.0.0.1")[0] == "slept 5"
    assert entry(KUBERNETES_SERVICE_HOST="10.0.0.1", START_DELAY="0")[0] == "rqlited"


def test_extensions(entry, directory):
    for key in ("icu", "sqlean"):
        open(os.path.join(directory, key + ".zip"), "wb").close()
    both = "-extensions-path=%s/sqlean.zip,%s/icu.zip" % (directory, directory)
    assert both in entry(SQLITE_EXTENSIONS="sqlean,icu")
    assert both + ",/my.so" in entry(SQLITE_EXTENSIONS="sqlean icu", CUSTOM_SQLITE_EXTENSIONS_PATH="/my.so")
    assert entry(status=1, SQLITE_EXTENSIONS="foo").startswith("SQLite extension foo does not exist\nThis image does not include it. Mount")
    assert entry("-extensions-path=/x", status=1, SQLITE_EXTENSIONS="icu") == (
        "Setting both -extensions-path and SQLITE_EXTENSIONS is not allowed")
    assert entry("-extensions-path=/x", status=1, CUSTOM_SQLITE_EXTENSIONS_PATH="/my.so") == (
        "Setting both -extensions-path and CUSTOM_SQLITE_EXTENSIONS_PATH is not allowed")


def test_other_commands_run_as_given(entry):
    assert entry("rqlite", "-H", "db1") == ["rqlite", "-H", "db1"]
    assert entry("rqlited", "-version") == ["rqlited", "-version"]
    assert entry("sh", "-c", "echo $0-$1", "a", "b") == ["a-b"]


def test_a_real_node_behind_the_entry_point_ends_on_sigterm(directory):
    http, raft = free_ports(2)
    log = open(os.path.join(directory, "log"), "wb")
    process = subprocess.Popen(
        ["/bin/sh", ENTRYPOINT, "-http-addr=127.0.0.1:%d" % http, "-http-adv-addr=127.0.0.1:%d" % http,
         "-raft-addr=127.0.0.1:%d" % raft, "-raft-adv-addr=127.0.0.1:%d" % raft],
        stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=log, preexec_fn=die_with_us,
        env={"PATH": os.path.dirname(RQLITED) + ":/usr/bin:/bin", "DATA_DIR": os.path.join(directory, "data"),
             **{name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}})

    def ready():
        assert process.poll() is None, open(log.name, encoding="utf-8").read()[-2000:]
        return b"is now Leader" in open(log.name, "rb").read()
    try:
        wait_until(ready, "a leader")
        process.terminate()
        assert process.wait(60) == 0
    finally:
        process.kill()
        process.wait()
        log.close()


# --- the image --------------------------------------------------------------------------------------

@pytest.mark.soak
@pytest.mark.skipif(SANITIZED, reason="other libraries are linked then")
@pytest.mark.skipif(shutil.which("dpkg-query") is None, reason="not a Debian system")
def test_the_image_installs_every_library_the_binaries_need():
    with open(os.path.join(DEPLOY, "docker", "Dockerfile"), encoding="utf-8") as f:
        runtime = f.read().split("FROM debian:12-slim\n")[1]
    headers = subprocess.check_output(["objdump", "-p", "rqlited", "rqlite", "rqbench"], cwd=BIN, text=True)
    patterns = {"*/" + library for library in re.findall(r"NEEDED\s+(\S+)", headers)}
    found = subprocess.run(["dpkg-query", "-S", *patterns], capture_output=True, text=True, check=False).stdout
    owners = {}
    for owner, library in re.findall(r"^([^\s:]+):.*/(.+)$", found, re.M):
        owners.setdefault(library, owner.removesuffix("t64"))  # Debian 13's name of what the image has from Debian 12
    assert owners
    missing = {o for o in owners.values() if not o.startswith("libc6") and not re.search(r"\s%s\s" % re.escape(o), runtime)}
    assert missing <= {"libsqlite3-0"}  # a build may fall back on that; the image's does not


@pytest.mark.skipif(SANITIZED, reason="a sanitizer brings libraries of its own")
def test_the_licenses_route_names_every_library_of_the_server(node):
    projects = {"c": "GNU C library", "m": "GNU C library", "z": "zlib", "ssl": "OpenSSL", "crypto": "OpenSSL", "crypt": "libxcrypt"}
    dynamic = subprocess.run(["readelf", "-d", RQLITED], capture_output=True, text=True, check=True).stdout
    libraries = re.findall(r"NEEDED.*\[lib([a-z]+)", dynamic)
    text = node.start().get("/licenses").text.lower()
    assert libraries and not [name for name in libraries if projects.get(name, name).lower() not in text]


# --- the unit ---------------------------------------------------------------------------------------

UNIT = os.path.join(DEPLOY, "systemd", "rqlited.service")


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="there is no systemd-analyze")
@pytest.mark.parametrize("name", ["rqlited.service", "rqlited@.service"])
def test_the_unit_is_valid(directory, name):
    with open(os.path.join(DEPLOY, "systemd", name), encoding="utf-8") as f:
        text = f.read()
    # What it names is not installed here.
    text = text.replace("/usr/bin/rqlited", '"%s"' % RQLITED).replace("Documentation=man:rqlited(8)\n", "")
    path = os.path.join(directory, name)
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)
    done = subprocess.run(["systemd-analyze", "verify", path], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, check=False)
    said = [line for line in done.stdout.splitlines() if "rqlited" in line]
    assert not said, done.stdout


def test_the_template_unit_differs_only_in_its_name_and_paths():
    with open(UNIT, encoding="utf-8") as plain, open(UNIT.replace(".service", "@.service"), encoding="utf-8") as template:
        differing = {line.split("=")[0] for line in set(plain) ^ set(template) if not line.startswith("#")}
    assert differing == {"Description", "EnvironmentFile", "ExecStart", "ReadWritePaths", "StateDirectory", "StateDirectoryMode"}


@pytest.mark.soak
@pytest.mark.skipif(SANITIZED, reason="make install takes the ordinary ones")
def test_an_installed_unit_starts_what_was_installed(directory):
    # What is built is there: nothing is built here.
    subprocess.run(["make", "-C", ROOT, "-o", "all", "install", "PREFIX=/opt/rq", "DESTDIR=" + directory], check=True,
                   stdout=subprocess.DEVNULL)
    top = os.path.join(directory, "opt/rq")
    with open(os.path.join(top, "lib/systemd/system/rqlited.service"), encoding="utf-8") as f:
        unit = f.read()
    assert "ExecStart=/opt/rq/bin/rqlited $RQLITED_FLAGS /var/lib/rqlite/data\n" in unit and "/usr/bin" not in unit
    for name in ("bin/rqlited", "lib/sysusers.d/rqlite.conf", "lib/tmpfiles.d/rqlite.conf"):
        assert os.path.exists(os.path.join(top, name)), name


def test_no_page_names_the_image_of_another_product():
    for top, _, names in os.walk(DEPLOY):
        for name in names:
            with open(os.path.join(top, name), "rb") as f:  # a source archive has SQLite's archive here
                assert b"rqlite/rqlite" not in f.read(), name


def test_the_unit_keeps_what_drop_ins_build_on():
    with open(UNIT, encoding="utf-8") as f:
        lines = f.read().splitlines()
    for line in ("Type=notify", "ExecStart=/usr/bin/rqlited $RQLITED_FLAGS /var/lib/rqlite/data", "User=rqlite", "Group=rqlite",
                 "Restart=on-failure", "RestartSec=5", "LimitNOFILE=65536", "NoNewPrivileges=true",
                 "ProtectSystem=strict", "ProtectHome=true", "PrivateTmp=true", "ReadWritePaths=/var/lib/rqlite",
                 "WantedBy=multi-user.target"):
        assert line in lines
