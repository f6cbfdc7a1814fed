"""Dual-stack listeners, intermediate CAs and requests to webhooks and etcd."""
import os
import socket
import ssl

import pytest

import buckets
from certificates import Authority, openssl, self_signed
from conftest import Answer, wait_until


@pytest.mark.parametrize("host", ["0.0.0.0", ""])
def test_wildcard_address_serves_both_ip_versions(host, make_node):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("needs IPv6 on the loopback interface")
    first, second = make_node("1"), make_node("2")
    for node, join in (first, ()), (second, ("-join", f"[::1]:{first.raft}")):
        node.start("-http-addr", f"{host}:{node.http}", "-http-adv-addr", f"[::1]:{node.http}",
                   "-raft-addr", f"{host}:{node.raft}", "-raft-adv-addr", f"[::1]:{node.raft}", *join)
        socket.create_connection(("::1", node.http)).close()
        socket.create_connection(("127.0.0.1", node.raft)).close()
    second.write("CREATE TABLE t AS SELECT 1")
    second.wait_rows("SELECT * FROM t", [[1]])


def test_intermediate_ca_is_trusted_but_its_root_is_not(directory, make_node):
    root, ca = Authority(directory, "root"), Authority(directory, "intermediate")
    openssl("req", "-x509", "-new", "-key", ca.path + ".key", "-subj", "/CN=intermediate", "-CA", root.cert,
            "-CAkey", root.path + ".key", "-addext", "keyUsage=critical,keyCertSign", "-out", ca.cert)
    pair = ca.issue("node")

    def context(client):
        c = ca.context(client)
        c.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        return c

    flags = [f"-{side}-{flag}" for side in ("http", "node")
             for flag in (f"cert={pair.cert}", f"key={pair.key}", f"ca-cert={ca.cert}", "verify-client")]
    first, second = make_node("1"), make_node("2")
    first.context = second.context = context(pair)
    first.start(*flags)
    second.start(*flags, "-join", f"127.0.0.1:{first.raft}")
    assert second.one("SELECT 1") == 1
    first.context = context(root.issue("outsider"))
    with pytest.raises(OSError):
        first.get("/status")


def test_webhook_is_verified_by_ssl_cert_file_and_gets_a_user_agent(node, directory):
    pair, requests = self_signed(directory, "hook"), []
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pair.cert, pair.key)
    hook = buckets.Web(lambda q: requests.append(q) or Answer(200, {}, b""), context)
    node.start("-cdc-config", f"https://127.0.0.1:{hook.port}/", env={**os.environ, "SSL_CERT_FILE": pair.cert})
    node.execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(1)")
    assert wait_until(lambda: requests, "an event")[0].headers["user-agent"].startswith("rqlited/")
    hook.close()


def test_etcd_without_its_gateway_names_the_setting(node):
    etcd = buckets.Web(lambda q: Answer(404, {}, b"404 page not found"))
    node.launch("-disco-mode", "etcd-kv", "-disco-config", '{"endpoints": ["127.0.0.1:%d"]}' % etcd.port)
    assert "HTTP status 404" in node.wait_log("enable-grpc-gateway")
    etcd.close()


def test_libcurl_is_not_loaded_until_it_is_needed(node):
    with open(f"/proc/{node.start().process.pid}/maps", encoding="utf-8") as maps:
        assert "libcurl" not in maps.read()
