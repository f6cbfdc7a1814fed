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
    last_words,
    times,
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


def test_a_mistake_in_the_stores_encryption_fails_startup(s3, config, node):
    kms = {"server_side_encryption": "aws:kms"}
    for sub, top, words in [
            ({"server_side_encryption": "AWS:KMS"}, {}, '"server_side_encryption" must be'),
            ({"server_side_encryption": True}, {}, '"server_side_encryption" must be'),
            ({"server_side_encryption": "$UNSET"}, {}, '"server_side_encryption" is empty'),
            ({"sse_kms_key_id": "alias/backups"}, {}, '"sse_kms_key_id" needs'),
            ({"server_side_encryption": "AES256", "sse_kms_key_id": "k"}, {}, '"sse_kms_key_id" needs'),
            (kms | {"sse_kms_key_id": 7}, {}, '"sse_kms_key_id" must be a string'),
            (kms | {"sse_kms_key_id": "${UNSET}"}, {}, '"sse_kms_key_id" is empty'),
            (kms | {"kms_key_id": "k"}, {}, '"kms_key_id" would be ignored'),
            ({"SSE": "AES256"}, {}, '"SSE" would be ignored'),
            ({"options": {"cmek": "k"}}, {}, '"options" would be ignored'),
            ({}, kms, '"server_side_encryption" would be ignored')]:
        assert words in last_words(node, "-auto-backup", config(s3, sub, **top))
    assert not s3.seen


def test_a_key_that_resembles_a_known_one_fails_startup(s3, config, node):
    for sub, top, words in [({}, {"timestamps": True}, 'write "timestamp"'), ({}, {"timestmap": True}, 'write "timestamp"'),
                            ({"forcePathStyle": True}, {}, 'write "force_path_style"'),
                            ({"timestamp": True}, {}, "wrong level"), ({}, {"region": "eu-west-1"}, "wrong level")]:
        assert words in last_words(node, "-auto-backup", config(s3, sub, **top))
    assert 'write "until"' in last_words(node, "-auto-restore", config(s3, untill=7))


@pytest.mark.quick
@pytest.mark.parametrize("status, code", [(409, "OperationAborted"), (400, "KMS.DisabledException")])
def test_a_passing_refusal_does_not_end_conditional_uploads(status, code, s3, config, node):
    conditions = {"if-match", "if-none-match"}
    s3.fault = times(1, lambda q: conditions & set(q.headers), lambda q, pass_on: buckets.s3_error(status, code))
    node.start("-auto-backup", config(s3))
    for n in 1, 2:
        fill(node, n)
        wait_backed_up(node)
    puts = [headers for method, target, headers in s3.seen if method == "PUT" and ".replaced-" not in target]
    assert len(puts) > 2 and all(conditions & set(headers) for headers in puts)


@pytest.mark.parametrize("code", ["ThrottlingException", "SlowDown"])
def test_a_restore_retries_by_error_code(code, s3, config, node, directory):
    s3.put(database(directory))
    s3.fault = times(1, lambda q: q.method == "GET", lambda q, pass_on: buckets.s3_error(400, code))
    assert node.start("-auto-restore", config(s3)).one("SELECT v FROM t") == "old"


# --- long listings and conditions ----------------------------------------------------------------


def back_up_rows(node, path, n):
    node.start("-auto-backup", path)
    for i in range(n):
        fill(node, i)
        wait_backed_up(node)
    node.stop()


@pytest.mark.soak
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
    assert sum("if-none-match" in headers for _, _, headers in s3.seen) <= 8  # two attempts of two uploads, for bases and for logs
