"""rqlite-run's tarball works wherever it is unpacked, and so does the Kubernetes example that uses it."""
import json
import os
import shutil
import subprocess
from pathlib import Path

import certificates
import manifests
import pytest
import yaml
from build_parts import require
from conftest import PATIENCE, ROOT, VARIANT
from pages_hosts import SQLITE3, empty_site  # noqa: F401 (fixture)

pytestmark = pytest.mark.skipif(VARIANT != "release", reason="only the release build has a tarball")
EXAMPLE = Path(ROOT, "deploy/kubernetes/application")


@pytest.fixture
def bundle(tmp_path):
    require(Path(ROOT, "build/bundle"), "the tarball of rqlite-run")
    tarball = max(Path(ROOT, "build").glob("rqlite-run-*.tar.gz"), key=os.path.getmtime)
    subprocess.check_call(["tar", "-xf", tarball, "-C", tmp_path])
    return tmp_path / "rqlite-run"


@pytest.fixture
def counter():
    """Builds tests/clients/pages/counter.c with these flags."""
    def build(path, *flags):
        path.parent.mkdir(parents=True, exist_ok=True)
        subprocess.run(["cc", f"{ROOT}/tests/clients/pages/counter.c", "-o", path, *flags], check=True, capture_output=True)
        return path
    return build


def needed(path):
    lines = subprocess.check_output(["objdump", "-p", path], text=True).splitlines()
    return {line.split()[1] for line in lines if "NEEDED" in line and "ld-linux" not in line}


def in_root(root, *command, **options):
    """Runs a command as process 1 of a container with this root."""
    enter = "unshare", "--map-root-user", "--mount", "--pid", "--fork", "--kill-child"
    (root / "proc").mkdir(exist_ok=True)
    if subprocess.run([*enter, "mount", "-t", "proc", "proc", root / "proc"], capture_output=True, check=False).returncode:
        pytest.skip("user namespaces are unavailable")
    return subprocess.run([*enter, "sh", "-c", 'mount -t proc proc "$0/proc" && exec /usr/sbin/chroot "$0" "$@"', root, *command],
                          capture_output=True, text=True, timeout=PATIENCE, check=False, **options)


def test_it_needs_only_glibc_and_the_applications_sqlite(bundle):
    assert needed(bundle / "bin/rqlite-run") == set()
    assert needed(bundle / "lib/rqlite-run/loader.so") == {"libc.so.6"}
    assert needed(bundle / "lib/rqlite-run/preload.so.0") == {"libc.so.6", "libsqlite3-system.so"}


@pytest.mark.soak
def test_the_example_runs_in_an_empty_image_with_tls_credentials_and_a_host_name(bundle, counter, node, empty_site, tmp_path):
    pod = next(yaml.safe_load_all((EXAMPLE / "application.yaml").read_text()))["spec"]["template"]["spec"]
    (init,), (app,) = pod["initContainers"], pod["containers"]
    (tmp_path / "users").write_text(json.dumps([{"username": "app", "password": "p", "perms": ["all"]}]))
    ca = certificates.Authority(str(tmp_path))
    server = ca.issue("node")
    node.context, node.login = ca.context(), "app:p"
    node.start("-auth", str(tmp_path / "users"), "-http-cert", server.cert, "-http-key", server.key)
    command = [word.replace("rqlite-svc-internal:4001", f"localhost:{node.http}") for word in app["command"]]
    for number, expected in enumerate(["0\n1\n", "1\n2\n"]):
        root = tmp_path / f"pod{number}"
        for directory in "etc/ssl/certs", *(mount["mountPath"][1:] for mount in app["volumeMounts"]):
            (root / directory).mkdir(parents=True)
        *copy, source, target = init["command"]
        subprocess.check_call([*copy, source.replace("/opt/rqlite-run", str(bundle)), f"{root}{target}"])
        counter(root / app["args"][0][1:], "-static", "-lsqlite3", "-lm")
        (root / "etc/hosts").write_text("127.0.0.1 localhost\n")
        shutil.copy(ca.cert, root / "etc/ssl/certs/ca-certificates.crt")
        if number == 0:
            (root / "data/app").mkdir()
            (root / "data/app/secret.key").write_text("key")
            subprocess.check_call([SQLITE3, root / "data/app/app.db", "CREATE TABLE t(v)"])
        env = {"PATH": os.environ["PATH"], "RQLITE_RUN_USER": "app:p", "RQLITE_RUN_TLS": "1"}
        done = in_root(root, *command, *app["args"], "/data/app/app.db", input="\n", env=env)
        assert (done.returncode, done.stdout) == (0, expected), done.stderr
        assert (root / "data/app/secret.key").read_text() == "key"
        assert sorted(os.listdir(root / "data")) == ["app", "app-rqlite"] and "warning" not in done.stderr
    forwarding = [word.replace("--dir=/data/app", "--db=/data/app.db") for word in command if not word.startswith("--app")]
    assert "needs glibc" in in_root(root, *forwarding, *app["args"], env=env).stderr


@pytest.mark.exhaustive
def test_the_examples_service_reaches_only_a_pod_whose_program_listens():
    deployment, service = manifests.kustomized("application")[::-1]
    pod = deployment["spec"]["template"]
    app, = pod["spec"]["containers"]
    assert deployment["spec"]["replicas"] == 2 and service["spec"]["selector"] == pod["metadata"]["labels"]
    assert app["readinessProbe"]["tcpSocket"]["port"] == service["spec"]["ports"][0]["targetPort"] == app["ports"][0]["name"]
    assert not {"livenessProbe", "startupProbe"} & set(app)
    assert "/src/build/bundle/rqlite-run /opt/rqlite-run" in Path(ROOT, "deploy/docker/Dockerfile").read_text()


@pytest.fixture
def forward(bundle, node, tmp_path):
    def run(*command, **env):
        return subprocess.run([bundle / "bin/rqlite-run", "--nodes", f"localhost:{node.http}", "--db", "app.db", "--", *command], cwd=tmp_path,
                              env=os.environ | env, input="\n", capture_output=True, text=True, timeout=PATIENCE, check=False)

    node.start().execute("CREATE TABLE t(v)")
    return run


@pytest.fixture
def own_sqlite(tmp_path):
    """A directory with a libsqlite3.so.0 that has another text for error 7."""
    (tmp_path / "own").mkdir()
    shutil.copy(Path(ROOT, "build/lib/rqlite-run/libsqlite3-system.so"), tmp_path / "own/libsqlite3.so.0")
    path = tmp_path / "own/libsqlite3.so.0"
    path.write_bytes(path.read_bytes().replace(b"\0out of memory\0", b"\0our own build\0"))
    return path.parent


@pytest.mark.exhaustive
def test_forwarding_uses_the_sqlite_that_the_application_would_load(bundle, forward, counter, own_sqlite, node, tmp_path):
    (bundle / "lib/rqlite-run/libsqlite3-system.so").unlink()
    assert forward(counter(tmp_path / "counter", "-lsqlite3", f"-Wl,-rpath,{own_sqlite}")).stdout == "0\n1\n"
    program = ("import ctypes, os; os.environ.clear(); import sqlite3; print(sqlite3.connect('app.db').execute('SELECT count(*) FROM t').fetchone());"
               "text = ctypes.CDLL('libsqlite3.so.0').sqlite3_errstr; text.restype = ctypes.c_char_p; print(text(7))")
    assert forward("/usr/bin/python3", "-c", program, LD_LIBRARY_PATH=str(own_sqlite)).stdout == "(1,)\nb'our own build'\n"
    assert node.one("SELECT count(*) FROM t") == 1


def test_forwarding_loads_no_library_into_a_program_without_sqlite(forward):
    def libraries(maps):
        return {os.path.basename(line.split()[-1]) for line in maps.splitlines() if ".so" in line}

    plain = libraries(subprocess.check_output(["cat", "/proc/self/maps"], text=True))
    assert libraries(forward("cat", "/proc/self/maps").stdout) == plain | {"loader.so"}


def test_forwarding_works_for_a_process_that_keeps_only_ld_preload(forward):
    assert forward("env", "-u", "LD_AUDIT", SQLITE3, "app.db", "INSERT INTO t VALUES(5) RETURNING v").stdout == "5\n"
