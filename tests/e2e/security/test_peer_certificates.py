"""Which certificates of clients and other nodes are accepted, and for how long [authentication#tls]."""
import os
import socket
import ssl
import struct
from pathlib import Path

import peer
import pytest
from certificates import Authority, bundle, openssl
from conftest import PATIENCE, SANITIZED
from test_adoption_cluster import BEHIND, assert_serve, unpack
from test_healing import build_library

DAY = 24 * 3600
# The extensions of the OpenSSL example in Kubernetes' manual.
KUBERNETES = ["keyUsage=keyEncipherment,dataEncipherment", "extendedKeyUsage=serverAuth,clientAuth"]


def mutual_flags(ca, pair):
    return [word for port in ("http", "node") for word in
            (f"-{port}-cert", pair.cert, f"-{port}-key", pair.key, f"-{port}-ca-cert", ca.cert, f"-{port}-verify-client")]


def connect(node, port, context, session=None):
    """Completes one exchange. Returns whether the session was resumed, and its successor."""
    with socket.create_connection((node.host, port), PATIENCE) as raw, \
            context.wrap_socket(raw, server_hostname=node.host, session=session) as s:
        if port == node.http:
            s.sendall(b"GET /readyz?noleader HTTP/1.1\r\nHost: localhost\r\n\r\n")
        else:
            s.sendall(peer.PREFACE + peer.frame(peer.HELLO, peer.hello()))
        if not s.recv(1):
            raise ConnectionError("closed without a response")
        return s.session_reused, s.session


@pytest.mark.skipif(SANITIZED, reason="a sanitizer's runtime must be the first library")
@pytest.mark.parametrize(("version", "expiring"), [("TLSv1_3", "client"), ("TLSv1_2", "client"), ("TLSv1_3", "authority")])
def test_a_session_is_not_resumed_after_its_certificate_expires(node, directory, version, expiring):
    ca = Authority(directory)  # for 30 days
    context = ca.context(ca.issue("client", days=1 if expiring == "client" else 90))
    context.maximum_version = ssl.TLSVersion[version]
    expiry = DAY if expiring == "client" else 30 * DAY
    clock = Path(directory, "clock")
    clock.write_bytes(struct.pack("=q", (expiry - 1800) * 10**9))
    node.context = context
    node.start(*mutual_flags(ca, ca.issue("node", days=90)),
               env=os.environ | {"LD_PRELOAD": build_library("wrong_clock", directory), "WRONG_CLOCK": str(clock)})
    sessions = {}
    for port in node.http, node.raft:
        for attempt in range(3):
            resumed, sessions[port] = connect(node, port, context, sessions.get(port))
            assert resumed == (attempt > 0)
    with clock.open("r+b") as f:  # within the two hours of a ticket
        f.write(struct.pack("=q", (expiry + 1800) * 10**9))
    for port, session in sessions.items():
        with pytest.raises((ssl.SSLError, ConnectionError)):
            connect(node, port, context, session)
    node.wait_log("certificate has expired")


@pytest.mark.soak("ns-*", "any")
@pytest.mark.parametrize("extensions", [KUBERNETES, ["extendedKeyUsage=anyExtendedKeyUsage"], ["nsCertType=server"], ["nsCertType=client"]],
                         ids=["key-usage", "any", "ns-server", "ns-client"])
def test_only_the_extended_key_usage_limits_the_purpose(cluster, directory, extensions):
    ca = Authority(directory)
    pair = ca.issue("node", extensions=extensions, rsa=True)
    flags = [*mutual_flags(ca, pair), "-node-verify-common-name", "node"]
    context = ca.context(pair)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # Python has OpenSSL's stricter rules
    first, second = cluster.make_node("1"), cluster.make_node("2")
    first.context = second.context = context
    first.start(*flags)
    second.start(*flags, "-raft-non-voter", "-join", f"{first.host}:{first.raft}").write("CREATE TABLE t AS SELECT 1")
    second.wait_rows("SELECT * FROM t", [[1]])


def test_other_faults_of_a_certificate_still_count(node, directory):
    ca, other = Authority(directory), Authority(directory, "other")
    pair = ca.issue("node")
    node.context = ca.context(pair)
    node.start(*mutual_flags(ca, pair), "-http-verify-common-name", "node")
    for refused in (ca.issue("server-only", "node", extensions=["extendedKeyUsage=serverAuth"]),
                    ca.issue("expired", "node", extensions=KUBERNETES, expired=True),
                    ca.issue("misnamed", extensions=KUBERNETES), other.issue("foreign", "node", extensions=KUBERNETES)):
        with pytest.raises((ssl.SSLError, ConnectionError)):
            connect(node, node.http, ca.context(refused))


def test_an_issuer_must_be_an_authority_for_that_role(node, directory):
    ca = Authority(directory)
    pair = ca.issue("node")
    node.context = ca.context(pair)
    node.start(*mutual_flags(ca, pair))

    def connect_as_issued_by(*extensions):
        issuer, leaf = ca.issue("issuer", extensions=extensions), ca.issue("leaf")
        openssl("x509", "-req", "-in", leaf.cert + ".csr", "-CA", issuer.cert, "-CAkey", issuer.key, "-set_serial", "1", "-out", leaf.cert)
        bundle(leaf.cert, leaf.cert, issuer.cert)
        connect(node, node.http, ca.context(leaf))

    connect_as_issued_by("basicConstraints=CA:TRUE", "extendedKeyUsage=anyExtendedKeyUsage")
    for extensions in ([], ["basicConstraints=CA:FALSE"], ["keyUsage=keyCertSign"], ["nsCertType=sslCA"],
                       ["basicConstraints=CA:TRUE", "keyUsage=digitalSignature"], ["basicConstraints=CA:TRUE", "extendedKeyUsage=serverAuth"]):
        with pytest.raises((ssl.SSLError, ConnectionError)):
            connect_as_issued_by(*extensions)


@pytest.mark.exhaustive
def test_a_waiting_adoption_reports_the_connection_error(cluster, directory, brisk):
    facts = unpack(cluster, BEHIND)
    ca = Authority(directory)

    def launch(node, pair):
        return node.launch("-node-cert", pair.cert, "-node-key", pair.key, "-node-ca-cert", ca.cert, "-node-verify-client")

    good = ca.issue("good", extensions=KUBERNETES, rsa=True)
    launch(cluster[2], good)
    launch(cluster[3], ca.issue("client-only", extensions=["extendedKeyUsage=clientAuth"]))
    cluster[2].wait_readyz("certificate purpose")
    assert "Last error from node node3: " in cluster[2].get("/readyz").text
    launch(cluster[3].kill(), good)
    assert_serve(facts, cluster[2], cluster[3])
