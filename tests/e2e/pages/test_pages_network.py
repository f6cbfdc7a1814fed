"""How rqlite-run finds and verifies nodes: name lookups and TLS."""
import os
import ssl
import subprocess
from pathlib import Path

import certificates
import pytest
from build_parts import forwarder
from conftest import SANITIZED
from pages_hosts import SQLITE3, empty_site, site  # noqa: F401 (fixtures)

pytestmark = pytest.mark.skipif(SANITIZED, reason="a sanitizer must be the first library")


@pytest.fixture(scope="module")
def resolver(tmp_path_factory):
    path = tmp_path_factory.mktemp("resolver") / "name_server.so"
    subprocess.check_call(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", path, Path(__file__).with_name("name_server.c")])
    return path


@pytest.fixture
def name_server(resolver, empty_site):
    """The file that holds its state."""
    state = empty_site.directory / "name-server"
    state.touch()
    state.chmod(0o666)
    empty_site.env |= {"LD_PRELOAD": str(empty_site.install(resolver)), "NAME_SERVER": str(state)}
    return state


@pytest.mark.parametrize("outage", ["failing", "silent"])
def test_the_owner_reconnects_and_fails_over_without_a_name_server(site, node, make_node, name_server, outage):
    next_port = make_node().http
    host = site.create().start(flags=["--nodes", f"a.test:{node.http},b.test:{next_port}"])
    worker = host.connect("INSERT INTO t VALUES(1)")
    name_server.write_text(outage)
    node.kill()
    node.http = next_port
    node.start()
    worker("INSERT INTO t VALUES(2)")
    assert site.stored() == [1, 2] and "stopped the program" not in host.log()


@pytest.mark.parametrize("outage", ["failing", "silent"])
def test_a_process_that_starts_during_an_outage_can_forward_statements(site, node, name_server, outage):
    node.execute("CREATE TABLE t(v)")
    script = f'echo {outage} > "$NAME_SERVER"; {SQLITE3} app.db "INSERT INTO t VALUES(5)"'
    site.host().outside(forwarder(), "--nodes", f"a.test:{node.http}", "--timeout", "5s", "--db", "app.db", "--", "sh", "-c", script, user={})
    assert node.query("SELECT v FROM t") == [[5]]


@pytest.fixture
def secure(node, empty_site, name_server, tmp_path):
    """A root authority, an intermediate one, and a function that connects to a node that the latter has certified."""
    root, intermediate = certificates.Authority(str(tmp_path), "root"), certificates.Authority(str(tmp_path), "intermediate")
    (tmp_path / "extensions").write_text("basicConstraints=critical,CA:true\nkeyUsage=critical,keyCertSign\n")
    certificates.openssl("x509", "-in", intermediate.cert, "-clrext", "-extfile", tmp_path / "extensions",
                         "-CA", root.cert, "-CAkey", root.path + ".key", "-out", intermediate.cert + ".new")
    os.replace(intermediate.cert + ".new", intermediate.cert)
    server = intermediate.issue("node", sans="DNS:db.test,DNS:p*.x.test,DNS:*.y.test,DNS:localhost,IP:127.0.0.1")
    Path(server.cert).write_text(Path(server.cert).read_text() + Path(intermediate.cert).read_text())
    node.context = ssl.create_default_context(cafile=root.cert)
    node.start("-http-cert", server.cert, "-http-key", server.key)
    empty_site.env = {key: value for key, value in empty_site.env.items() if not key.startswith("SSL_CERT")}

    def connect(name, *flags, prefix=(), status=0):
        return empty_site.operator.outside(*prefix, empty_site.launcher, "--pages", "--status", "--nodes", f"{name}:{node.http}", *flags,
                                           user={}, status=status).stderr

    return root, intermediate, connect


def test_certificates_are_verified_as_curl_does(secure):
    root, intermediate, connect = secure
    connect("db.test.", "--ca-cert", root.cert)
    connect("db.test", "--ca-cert", intermediate.cert)
    connect("pp.y.test", "--ca-cert", root.cert)
    assert "hostname mismatch; partial wildcards" in connect("pp.x.test", "--ca-cert", root.cert, status=125)
    assert "hostname mismatch; check" in connect("qq.x.test", "--ca-cert", root.cert, status=125)
    assert "certificate rejected" in connect("db.test", "--tls", status=125)


def test_the_authorities_of_other_distributions_are_found(secure):
    root, _, connect = secure
    enter = "unshare", "--map-root-user", "--mount", "sh", "-ec"
    if subprocess.run([*enter, "true"], check=False).returncode:
        pytest.skip("user namespaces are unavailable")
    empty = "for each in /etc /usr/lib/ssl; do mount -t tmpfs none $each; done; mkdir -p /usr/lib/ssl/certs"
    for path in "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/ca-bundle.pem", "/etc/ssl/certs/ca-certificates.crt":
        connect("db.test", "--tls", prefix=(*enter, f'{empty}; install -D {root.cert} {path}; exec "$@"', "sh"))


def test_a_certificate_file_that_is_not_pem_is_named(secure, tmp_path):
    root, _, connect = secure
    text, bad = Path(root.cert).read_text(), tmp_path / "bad"
    for content in b"", text.encode("utf-16"), ssl.PEM_cert_to_DER_cert(text):
        bad.write_bytes(content)
        assert f"--ca-cert {bad} must hold certificates, as PEM in ASCII" in connect("db.test", "--ca-cert", bad, status=125)
    assert f"--client-key {bad}" in connect("db.test", "--client-cert", root.cert, "--client-key", bad, status=125)
