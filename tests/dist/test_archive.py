"""The amd64 archive works outside the checkout, with glibc 2.34 and libcurl 7.76."""
import base64
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
from pathlib import Path

import buckets
import certificates
import pytest
import test_manual
from conftest import ROOT, wait_until
from old_system import DIST, NAME, PROGRAMS, Root
from test_backups import config  # noqa: F401 (fixture)
from test_encryption import key  # noqa: F401 (fixture)
from test_extensions import NUMBER


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    return Root(tmp_path_factory.mktemp("full"), with_libraries=True)


@pytest.fixture(scope="module")
def bare(tmp_path_factory):
    return Root(tmp_path_factory.mktemp("bare"), with_libraries=False)


@pytest.fixture(autouse=True)
def outside_the_checkout(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in [name for name in os.environ if name.startswith(("AWS_", "SSL_"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")


@pytest.fixture
def authority(tmp_path):
    (tmp_path / "ca").mkdir()
    return certificates.Authority(str(tmp_path / "ca"))


@pytest.fixture
def https_bucket(authority):
    pair, context = authority.issue("store"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pair.cert, pair.key)
    server = buckets.S3Double()
    bucket = buckets.S3(server, context)
    yield bucket
    bucket.close()
    server.close()


def serve(node, root):
    node.program = root.server
    return node


def test_the_checksums_cover_both_archives():
    lines = subprocess.check_output(["sha256sum", "-c", "SHA256SUMS"], cwd=DIST, text=True).splitlines()
    assert {f"{NAME}-linux-amd64.tar.gz: OK", f"{NAME}-source.tar.gz: OK"} <= set(lines)


def test_it_has_the_programs_units_and_licences(bare):
    assert bare.top.name == f"{NAME}-linux-amd64"
    assert sorted(os.listdir(bare.top / "bin")) == sorted(PROGRAMS)
    for unit in Path(ROOT, "deploy/systemd").glob("*.service"):
        text = (bare.top / "lib/systemd/system" / unit.name).read_text()
        assert re.search(r"^ExecStart=.*/usr/local/bin/rqlite", text, re.MULTILINE) and "/usr/bin/rqlite" not in text
    assert {"libssl3", "libevent-2.1-7", "libedit2", "libc6", "llhttp"} <= set(os.listdir(bare.top / "licenses"))


@pytest.mark.parametrize("page", ["README.md", "docs/getting-started/quick-start.md"])
def test_the_first_examples_run(root, node, tmp_path, monkeypatch, page):
    monkeypatch.setattr(test_manual, "BIN", root.bin)
    test_manual.test_the_examples_succeed_and_print_what_the_page_shows(page, serve(node, root), tmp_path)


def test_the_server_needs_only_glibc_and_loads_an_extension(bare, node, tmp_path):
    subprocess.run(["cc", "-shared", "-fPIC", "-o", "seven.so", "-x", "c", "-"], input=NUMBER % (7, "seven"), text=True, check=True)
    serve(node, bare).start("-extensions-path", str(tmp_path / "seven.so"))
    node.execute("CREATE TABLE t(v)", "INSERT INTO t VALUES(seven())")
    assert node.one("SELECT v FROM t") == 7
    libc = next(line.split()[-1] for line in Path(f"/proc/{node.process.pid}/maps").read_text().splitlines() if "/libc.so" in line)
    assert b"release version 2.34" in Path(libc).read_bytes()


@pytest.mark.parametrize("trusted_by", ["ca_cert_file", "SSL_CERT_FILE", "SSL_CERT_DIR"])
def test_an_encrypted_backup_goes_over_https_with_a_private_authority(root, make_node, https_bucket, authority, key, config, trusted_by):
    env = os.environ | {"SSL_CERT_FILE": {trusted_by: authority.cert}, "SSL_CERT_DIR": {trusted_by: authority.directory}}.get(trusted_by, {})
    sub = {trusted_by: authority.cert} if trusted_by == "ca_cert_file" else {}
    settings = config(https_bucket, sub, no_compress=True, **key.settings)
    node = serve(make_node(), root).start("-auto-backup", settings, env=env)
    node.execute("CREATE TABLE t(v)", "INSERT INTO t VALUES('a secret')")
    wait_until(lambda: (stored := https_bucket.get()) and b"a secret" in key.decrypt(stored), "the backup")
    node.stop()
    assert b"a secret" not in https_bucket.get()
    assert serve(make_node(), root).start("-auto-restore", settings, env=env).one("SELECT v FROM t") == "a secret"


def test_another_authority_is_not_trusted(root, node, https_bucket, config, tmp_path):
    other = certificates.self_signed(str(tmp_path), "other").cert
    serve(node, root).launch("-auto-restore", config(https_bucket), env=os.environ | {"SSL_CERT_FILE": other})
    assert node.wait_end() == 1 and "certificate" in node.log().splitlines()[-1]


def test_nodes_find_the_authorities_where_rhel_keeps_them(cluster, authority, tmp_path):
    rhel, pair = Root(tmp_path, with_libraries=False), authority.issue("node")
    (rhel.path / "etc/pki/tls/certs").mkdir(parents=True)
    shutil.copy(authority.cert, rhel.path / "etc/pki/tls/certs/ca-bundle.crt")
    flags = "-node-cert", pair.cert, "-node-key", pair.key
    first = serve(cluster.make_node("1"), rhel).start(*flags)
    cluster.nodes = [first, serve(cluster.make_node("2"), rhel).start(*flags, "-join", f"127.0.0.1:{first.raft}")]
    cluster.wait_voters(2)


def test_the_shell_queries_over_https(root, node, authority):
    pair, node.context = authority.issue("node"), authority.context()
    serve(node, root).start("-http-cert", pair.cert, "-http-key", pair.key)
    done = root.run("rqlite", "-s", "https", "-p", str(node.http), "-c", authority.cert, "SELECT 6 * 7")
    assert (done.returncode, done.stderr) == (0, "") and "42" in done.stdout


def test_statement_forwarding_works(root, node):
    serve(node, root).start().execute("CREATE TABLE t(v)")
    subprocess.check_call(["cc", f"{ROOT}/tests/clients/pages/counter.c", "-o", "counter", "-lsqlite3"])
    done = root.run("rqlite-run", "--nodes", f"localhost:{node.http}", "--db", "app.db", "--", "./counter", stdin="\n")
    assert (done.returncode, done.stdout) == (0, "0\n1\n"), done.stderr
    assert node.one("SELECT count(*) FROM t") == 1


def test_the_unwinder_of_statement_forwarding_works_without_dl_find_object(bare):
    subprocess.check_call(["cc", "-D_GNU_SOURCE", "-static-libgcc", "-o", "unwind", f"{ROOT}/tests/dist/unwind.c",
                           f"{ROOT}/clients/run/forward/loader/find_object.c"])
    subprocess.check_call([*bare.enter, "./unwind"])


def test_a_missing_libcurl_is_named(bare, node, https_bucket, config):
    done = bare.run("rqlite", "SELECT 1")
    assert done.returncode != 0 and "libcurl.so.4" in done.stderr
    serve(node, bare).launch("-auto-restore", config(https_bucket))
    assert node.wait_end() == 1 and "need libcurl: install it" in node.log()


def test_an_inline_authority_says_which_libcurl_it_needs(root, node, authority):
    pem = base64.b64encode(Path(authority.cert).read_bytes()).decode()
    with socket.create_server(("127.0.0.1", 0)) as consul:
        settings = {"address": f"127.0.0.1:{consul.getsockname()[1]}", "scheme": "https", "tls_config": {"ca_pem": pem}}
        serve(node, root).launch("-disco-mode", "consul-kv", "-disco-config", json.dumps(settings))
        node.wait_log("needs libcurl 7.77")
        node.kill()
