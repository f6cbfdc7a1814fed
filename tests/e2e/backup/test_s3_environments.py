"""S3 with private CAs, proxies, roles and long listings. Every endpoint is an explicit mock on the loopback interface."""
import os
import ssl
import time
from pathlib import Path

import pytest

import buckets
from certificates import self_signed
from conftest import Answer
from test_backups import (  # noqa: F401 (config is a fixture)
    config,
    database,
    fill,
    wait_backed_up,
    wait_failure,
)

NO_KEYS = {"access_key_id": "", "secret_access_key": ""}


@pytest.fixture
def serve():
    """Registers a mock, to be closed after the test."""
    servers = []
    yield lambda server: servers.append(server) or server
    for server in servers:
        server.close()


@pytest.fixture
def s3(serve, directory):
    bucket = serve(buckets.S3(serve(buckets.S3Double())))
    bucket.put(database(directory))
    return bucket


@pytest.fixture
def tls(directory):
    """A server context, and the file of its certificate."""
    pair = self_signed(directory, "private")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pair.cert, pair.key)
    return context, pair.cert


@pytest.fixture
def metadata(serve):
    """An instance metadata service whose IMDSv2 token never arrives."""
    def respond(q):
        mock.methods.append(q.method)
        if q.method == "PUT":
            return None
        keys = '{"AccessKeyId": "%s", "SecretAccessKey": "%s"}' % (buckets.KEY, buckets.SECRET)
        return Answer(mock.status, {}, b"role" if q.path.endswith("/") else keys.encode())

    mock = serve(buckets.Web(respond))
    mock.methods, mock.status = [], 200
    return mock


@pytest.fixture
def restore(make_node, config, directory, metadata):
    """Restores a node in a controlled environment; checks its data, or that it exits with the error."""
    def run(bucket, sub=None, error=None, profile="", **variables):
        path = Path(directory, "aws-config")
        path.write_text(profile)
        env = {k: v for k, v in os.environ.items() if not k.startswith(("AWS_", "SSL_")) and not k.lower().endswith("_proxy")}
        mock = f"http://127.0.0.1:{metadata.port}"
        env.update(HOME=directory, AWS_CONFIG_FILE=str(path), AWS_EC2_METADATA_SERVICE_ENDPOINT=mock, AWS_ENDPOINT_URL_STS=mock)
        node = make_node().launch("-auto-restore", config(bucket, sub), env={**env, **variables})
        if error:
            assert node.wait_end() == 1 and error in node.log().splitlines()[-1]
        else:
            assert node.wait_ready().one("SELECT v FROM t") == "old"
    return run


@pytest.mark.parametrize("variable", ["AWS_CA_BUNDLE", "SSL_CERT_FILE", "SSL_CERT_DIR"])
def test_private_ca_comes_from_the_environment(variable, s3, tls, serve, restore, directory):
    context, cert = tls
    sub = {"endpoint": f"https://127.0.0.1:{serve(buckets.Web(s3.answer, context)).port}"}
    env = {variable: f"{directory}/missing:{directory}" if variable == "SSL_CERT_DIR" else cert}
    restore(s3, sub, **env)
    restore(s3, {**sub, "ca_cert_file": self_signed(directory, "other").cert}, error="certificate", **env)


@pytest.mark.parametrize("trusted_by", ["ca_cert_file", "system"])
def test_web_identity_precedes_the_profile_and_trusts_both_cas(trusted_by, s3, tls, serve, restore, directory):
    context, cert = tls
    keys = f"<R><AccessKeyId>{buckets.KEY}</AccessKeyId><SecretAccessKey>{buckets.SECRET}</SecretAccessKey></R>"
    sts = serve(buckets.Web(lambda q: Answer(200, {}, keys.encode()), context))
    Path(directory, "token").write_text("token")
    other = self_signed(directory, "other", cn="other").cert
    own, system = (other, cert) if trusted_by == "system" else (cert, other)
    restore(s3, {**NO_KEYS, "ca_cert_file": own}, profile="[default]\naws_access_key_id=no\naws_secret_access_key=no",
            SSL_CERT_FILE=system, AWS_ROLE_ARN="arn:role", AWS_WEB_IDENTITY_TOKEN_FILE=directory + "/token",
            AWS_ENDPOINT_URL_STS=f"https://127.0.0.1:{sts.port}")


def test_requests_are_signed_for_the_region_of_the_profile(s3, restore):
    restore(s3, {"region": ""}, profile="[profile prod]\nregion = eu-west-1", AWS_PROFILE="prod")
    assert "/eu-west-1/s3/" in s3.seen[-1][2]["authorization"]


@pytest.mark.parametrize("profile, error", [("", "does not exist"), ("[profile prod]\nrole_arn = arn:role", "uses role_arn")])
def test_unusable_profile_does_not_fall_back_to_the_instance_role(profile, error, s3, restore, metadata):
    restore(s3, NO_KEYS, 'profile "prod" ' + error, profile, AWS_PROFILE="prod")
    assert metadata.methods == []


@pytest.mark.parametrize("quote", "\"'")
def test_quotes_in_a_profile_are_no_part_of_the_value(quote, s3, restore):
    restore(s3, NO_KEYS, profile=f"[default]\naws_access_key_id = {quote}{buckets.KEY}{quote}\n"
                                 f"aws_secret_access_key={quote}{buckets.SECRET}{quote} # comment")


def test_instance_role_falls_back_to_imdsv1_where_allowed(s3, restore, metadata):
    restore(s3, NO_KEYS, "hop limit", AWS_EC2_METADATA_V1_DISABLED="true")
    assert set(metadata.methods) == {"PUT"}
    restore(s3, NO_KEYS)
    metadata.status = 401
    restore(s3, NO_KEYS, "requires a token")


@pytest.mark.parametrize("no_proxy, direct", [("*.corp.localhost", True), ("a, s3.corp.localhost:PORT", True), ("a,*", True),
                                              (".corp.localhost", True), ("s3.corp.localhost:1,*.other", False)])
def test_no_proxy_has_the_syntax_of_go(no_proxy, direct, s3, serve, restore):
    """libcurl resolves names below localhost to the loopback address itself."""
    proxy = serve(buckets.Web(lambda q: buckets.s3_error(403, "ViaProxy")))
    restore(s3, {"endpoint": f"http://s3.corp.localhost:{s3.port}"}, None if direct else "ViaProxy",
            http_proxy=f"http://127.0.0.1:{proxy.port}", NO_PROXY=no_proxy.replace("PORT", str(s3.port)))


def test_upper_case_http_proxy_applies_to_the_store_only(s3, serve, restore):
    proxy = "http://127.0.0.1:%d" % serve(buckets.Web(lambda q: buckets.s3_error(403, "ViaProxy"))).port
    sub = {"endpoint": f"http://s3.corp.localhost:{s3.port}"}
    restore(s3, sub, "ViaProxy", HTTP_PROXY=proxy)
    restore(s3, {**sub, **NO_KEYS}, HTTP_PROXY=proxy, NO_PROXY=".corp.localhost")


@pytest.mark.parametrize("proxy", ["http://me:hunter2#word@127.0.0.1:PORT", "unknown://me:hunter2@127.0.0.1:PORT",
                                   "http://me:hunter2#" + "x" * 300 + "@127.0.0.1:PORT"], ids=["syntax", "scheme", "long"])
def test_an_invalid_proxy_is_reported_without_its_password(proxy, s3, config, node):
    env = {k: v for k, v in os.environ.items() if not k.lower().endswith("_proxy")}
    node.start("-auto-backup", config(s3, {"endpoint": f"http://s3.corp.localhost:{s3.port}"}),
               env={**env, "http_proxy": proxy.replace("PORT", str(s3.port))})
    wait_failure(node, "Unsupported proxy")
    node.wait_log("Unsupported proxy")
    assert "hunter2" not in node.log() + node.get("/status").text


# --- server-side encryption ----------------------------------------------------------------------

SSE = "x-amz-server-side-encryption"


@pytest.mark.parametrize("mode, algorithm, key", [("incremental", "aws:kms", "alias/backups"), ("full", "AES256", None),
                                                  ("full", "aws:kms:dsse", "arn:aws:kms:us-east-1:1:key/2")])
def test_requests_that_create_an_object_ask_for_encryption(mode, algorithm, key, s3, config, node):
    sub = {"server_side_encryption": algorithm, "sse_kms_key_id": key, "part_size": 5 << 20}
    fill(node.start("-auto-backup", config(s3, sub, mode=mode, no_compress=True)), 1)
    wait_backed_up(node)
    node.write("INSERT INTO t VALUES(x'%s')" % os.urandom(5 << 20).hex())
    wait_backed_up(node)
    assert "unknown keys" not in node.stop().log()
    creating = set()
    for method, target, headers in s3.seen:  # the front has verified that the headers are signed
        creates = (method, target.partition("?")[2]) in (("PUT", ""), ("POST", "uploads="))
        assert (headers.get(SSE), headers.get(SSE + "-aws-kms-key-id")) == ((algorithm, key) if creates else (None, None))
        creating |= {method} if creates else set()
    assert creating == {"PUT", "POST"}


@pytest.mark.parametrize("algorithm, key, sent", [("kms", "k", None), (True, None, None), ("AES256", "k", "AES256"),
                                                  (None, "k", None), ("aws:kms", 7, "aws:kms")])
def test_invalid_encryption_settings_are_ignored_with_a_warning(algorithm, key, sent, s3, config, node):
    fill(node.start("-auto-backup", config(s3, {"server_side_encryption": algorithm, "sse_kms_key_id": key})), 1)
    wait_backed_up(node)
    node.wait_log('"server_side_encryption" must be' if algorithm and not sent else '"sse_kms_key_id" must')
    assert {(h.get(SSE), h.get(SSE + "-aws-kms-key-id")) for method, _, h in s3.seen if method == "PUT"} == {(sent, None)}


# --- long listings and conditions ----------------------------------------------------------------


def back_up_rows(node, path, n):
    node.start("-auto-backup", path)
    for i in range(n):
        fill(node, i)
        wait_backed_up(node)
    node.stop()


@pytest.mark.exhaustive
def test_restore_lists_once_with_a_timeout_for_each_page(s3, config, make_node):
    def slow_listing(q, pass_on):
        time.sleep(0.8 if "continuation-token" in q.query else 0)
        return pass_on()

    path = config(s3, mode="incremental", interval="10ms", timeout="3s")
    back_up_rows(make_node(), path, 18)
    s3.fault, s3.seen = slow_listing, []
    assert make_node().start("-auto-restore", path).one("SELECT count(*) FROM t") == 18
    pages = [target for _, target, _ in s3.seen if "continuation-token=1%2B%2F%3D" in target]
    objects = s3.server.buckets[s3.bucket]  # each pause in the writes adds an empty log
    assert len(pages) == (len(objects) - 1) // 4 >= 4  # a page has four objects, and the first needs no token


def test_incremental_backup_works_where_conditions_get_400(s3, config, make_node):
    s3.fault = lambda q, pass_on: buckets.s3_error(400, "InvalidArgument") if "if-none-match" in q.headers else pass_on()
    path = config(s3, mode="incremental")
    back_up_rows(make_node(), path, 3)
    assert make_node().start("-auto-restore", path).one("SELECT count(*) FROM t") == 3
    assert sum("if-none-match" in headers for _, _, headers in s3.seen) == 2  # once for bases, and once for logs
