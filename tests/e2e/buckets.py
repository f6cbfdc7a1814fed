"""Stores for backups: real servers, and before each a front that checks who asks and makes the faults a test orders.

S3_SERVER names the one for S3: minio or seaweedfs (from the PATH, or from conda-forge by micromamba), moto (from PyPI), or
double (below).  Without it that is minio where it can be had, else the double.  GCS is gcp-storage-emulator from PyPI,
or a double where a test needs pages or conditions.
Only minio and seaweedfs check signatures themselves, so the front does it for all.
"""
import base64
import bisect
import datetime
import hashlib
import hmac
import html
import http.client
import http.server
import itertools
import json
import os
import re
import shutil
import socket
import subprocess
import threading
import time
import urllib.parse

import pytest

import toolbox
from certificates import openssl
from conftest import PATIENCE, Answer, die_with_us, free_ports, wait_until

KEY, SECRET, REGION = "test-key", "test/secret+1", "us-east-1"
OPAQUE = "1+/="  # Amazon's continuation tokens and upload IDs contain these
NUMBERS = itertools.count(1)


def ask(port, method, path, body=b"", headers=None):
    c = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)
    try:
        c.request(method, path, body or None, headers or {})
        r = c.getresponse()
        return Answer(r.status, r.headers, r.read())
    finally:
        c.close()


def quote(text, safe=""):
    return urllib.parse.quote(text, safe=safe)


class Request:
    def __init__(self, method, target, headers, body):
        self.method, self.target, self.body = method, target, body
        self.headers = {k.lower(): v for k, v in headers.items()}
        path, _, query = target.partition("?")
        self.path = urllib.parse.unquote(path)
        self.query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))


class Web(http.server.ThreadingHTTPServer):
    """Answers by answer(request): an Answer, one and the number of its bytes that get through, or None to hang up."""

    def __init__(self, answer, context=None):
        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def serve(self):
                size = int(self.headers.get("Content-Length", 0))
                body = self.rfile.read(size)
                a = answer(Request(self.command, self.path, self.headers, body)) if len(body) == size else None
                a, sent = a if isinstance(a, tuple) else (a, None)
                self.close_connection |= a is None or sent is not None
                if a is None:
                    return
                self.send_response_only(a.status)
                for k, v in a.headers.items():
                    if k.lower() not in ("content-length", "transfer-encoding", "connection"):
                        self.send_header(k, v)
                self.send_header("Content-Length", str(len(a.body)))
                self.end_headers()
                if self.command != "HEAD":
                    self.wfile.write(a.body[:sent])

            do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve

        super().__init__(("127.0.0.1", 0), Handler)
        if context:
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.port = self.server_address[1]
        threading.Thread(target=self.serve_forever, args=(3600,), daemon=True).start()

    def handle_error(self, request, client_address):
        pass  # nodes are killed in the middle

    def close(self):
        threading.Thread(target=self.shutdown, daemon=True).start()
        socket.create_connection(("127.0.0.1", self.port)).close()  # wakes it


def download(q, body, headers):
    if "range" not in q.headers:
        return Answer(200, headers, body)
    at = int(q.headers["range"][6:-1])
    return Answer(206, {**headers, "Content-Range": "bytes %d-%d/%d" % (at, len(body) - 1, len(body))}, body[at:])


class Objects(dict):
    """The objects of a double's bucket, with their names in order."""

    def __init__(self):
        super().__init__()
        self.names = []

    def __setitem__(self, name, value):
        if name not in self:
            bisect.insort(self.names, name)
        super().__setitem__(name, value)

    def add_all(self, names, value):
        self.update(dict.fromkeys(names, value))
        self.names = sorted(self)

    def remove(self, name):
        if self.pop(name, None):
            del self.names[bisect.bisect_left(self.names, name)]

    def page(self, prefix, first, size):
        """So many names from first on, and whether more follow."""
        at = bisect.bisect_left(self.names, max(prefix, first))
        names = [name for name in self.names[at:at + size + 1] if name.startswith(prefix)]
        return names[:size], len(names) > size


# --- S3 ------------------------------------------------------------------------------------------


def signature(q, secret, scope, names):
    """Signature Version 4, by Amazon's description."""
    canonical = "\n".join([q.method, quote(q.path, "/"),
                           "&".join("%s=%s" % (quote(k), quote(v)) for k, v in sorted(q.query.items())),
                           *("%s:%s" % (n, q.headers[n]) for n in names), "", ";".join(names),
                           q.headers["x-amz-content-sha256"]])
    text = "\n".join(["AWS4-HMAC-SHA256", q.headers["x-amz-date"], scope, hashlib.sha256(canonical.encode()).hexdigest()])
    key = ("AWS4" + secret).encode()
    for part in [*scope.split("/"), text]:
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()


def ask_s3(port, method, target, body=b"", headers=None):
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    q = Request(method, target, {**(headers or {}), "host": "127.0.0.1:%d" % port, "x-amz-date": now,
                                 "x-amz-content-sha256": hashlib.sha256(body).hexdigest()}, body)
    scope, names = "%s/%s/s3/aws4_request" % (now[:8], REGION), sorted(q.headers)
    q.headers["authorization"] = "AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%s" % (
        KEY, scope, ";".join(names), signature(q, SECRET, scope, names))
    return ask(port, method, target, body, q.headers)


def s3_error(status, code):
    return Answer(status, {}, ("<Error><Code>%s</Code><Message>as ordered</Message></Error>" % code).encode())


class S3Double:
    """As much of S3 as is used, for machines that have no real one.  Pages of listings are short."""
    page_size = 4

    def __init__(self):
        self.buckets, self.uploads, self.lock = {}, {}, threading.Lock()
        self.web = Web(self.locked)
        self.port, self.close = self.web.port, self.web.close

    def locked(self, q):
        bucket, _, name = q.path[1:].partition("/")
        with self.lock:
            if q.method == "PUT" and not name:
                self.buckets[bucket] = Objects()
                return Answer(200, {}, b"")
            if bucket not in self.buckets:
                return s3_error(404, "NoSuchBucket")
            return self.object(q, self.buckets[bucket], name) if name else self.listing(q, self.buckets[bucket])

    def listing(self, q, objects):
        if "uploads" in q.query:
            return Answer(200, {}, b"".join(b"<Upload>" for u in self.uploads.values() if u[0] is objects))
        after = base64.b64decode(q.query.get("continuation-token", "").removeprefix(OPAQUE)).decode()
        after = after or q.query.get("start-after" if "list-type" in q.query else "marker", "")
        names, more = objects.page(q.query.get("prefix", ""), after + "\0", self.page_size)
        page = "".join("<Contents><Key>%s</Key><Size>%d</Size><LastModified>%s</LastModified></Contents>"
                       % (html.escape(n), len(objects[n][0]), objects[n][1]["put-at"])
                       for n in names)
        if more:
            page += "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>" % (
                OPAQUE + base64.b64encode(names[-1].encode()).decode())
        return Answer(200, {}, ("<ListBucketResult>%s</ListBucketResult>" % page).encode())

    def object(self, q, objects, name):
        body, meta = q.body, {k: v for k, v in q.headers.items() if k.startswith("x-amz-meta-")}
        tag = {"ETag": '"%d"' % next(NUMBERS)}
        if "uploads" in q.query:
            self.uploads[OPAQUE + tag["ETag"][1:-1]] = (objects, meta, {})
            return Answer(200, {}, ("<UploadId>%s</UploadId>" % (OPAQUE + tag["ETag"][1:-1])).encode())
        if "uploadId" in q.query:
            if q.query["uploadId"] not in self.uploads:
                return s3_error(404, "NoSuchUpload")
            if q.method == "PUT":
                self.uploads[q.query["uploadId"]][2][tag["ETag"].encode()] = body
                return Answer(200, tag, b"")
            _, meta, parts = self.uploads.pop(q.query["uploadId"])
            if q.method == "DELETE":
                return Answer(204, {}, b"")
            body = b"".join(parts[t] for t in re.findall(b"<ETag>(.*?)</ETag>", body))
        if q.method in ("PUT", "POST"):
            has = objects[name][1]["ETag"] if name in objects else None
            if "if-none-match" in q.headers and has or q.headers.get("if-match", has) != has:
                return s3_error(412, "PreconditionFailed")
            objects[name] = (body, {**meta, **tag, "put-at": datetime.datetime.now(datetime.timezone.utc).isoformat()})
            return Answer(200, tag, b"<CompleteMultipartUploadResult/>" if q.method == "POST" else b"")
        if q.method == "DELETE":
            objects.remove(name)
            return Answer(204, {}, b"")
        if name not in objects:
            return s3_error(404, "NoSuchKey")
        return download(q, *objects[name])


class Program:
    def __init__(self, command, port, directory, ready, **env):
        self.port = port
        with open(os.path.join(directory, "log"), "wb") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=directory,
                                            env=dict(os.environ, HOME=directory, **env), preexec_fn=die_with_us)

        def answers():
            assert self.process.poll() is None, open(log.name, encoding="utf-8").read()[-2000:]
            try:
                return ready().status == 200
            except (OSError, http.client.HTTPException):
                return False
        wait_until(answers, command[0], 2 * PATIENCE, 0.1)

    def close(self):
        self.process.kill()
        self.process.wait()


def s3_server(directory):
    kind = os.environ.get("S3_SERVER")
    port, *more = free_ports(8)

    def ready():
        return ask_s3(port, "PUT", "/ready-%d" % next(NUMBERS))

    if kind == "double":
        return S3Double()
    if kind == "moto":
        python = toolbox.python_with("moto", "moto[s3]", "flask", "flask-cors")
        return Program([python, "-m", "moto.server", "-p", str(port)], port, directory, ready)
    if kind == "seaweedfs":
        with open(os.path.join(directory, "users"), "w", encoding="ascii") as f:
            json.dump({"identities": [{"name": "t", "credentials": [{"accessKey": KEY, "secretKey": SECRET}],
                                       "actions": ["Admin", "Read", "Write", "List"]}]}, f)
        ports = ["-%s.port%s=%d" % (*of, p) for of, p in zip(itertools.product(("master", "volume", "filer", "s3"),
                                                                               ("", ".grpc")), [*more[:6], port, more[6]])]
        return Program([toolbox.conda_program("weed", "seaweedfs"), "server", "-dir=.", "-ip=127.0.0.1", "-s3",
                        "-s3.config=users", "-volume.max=1000", "-master.volumeSizeLimitMB=100", *ports], port, directory, ready)
    try:
        minio = toolbox.conda_program("minio", "minio-server")
    except pytest.skip.Exception:
        if kind:
            raise
        return S3Double()
    return Program([minio, "server", "--quiet", "--address", "127.0.0.1:%d" % port, "data"], port, directory, ready,
                   MINIO_ROOT_USER=KEY, MINIO_ROOT_PASSWORD=SECRET, MINIO_BROWSER="off", MINIO_UPDATE="off")


# --- what a test holds ---------------------------------------------------------------------------


class Bucket:
    """A new bucket, and a front for it.  fault(request, pass_on) answers in its place while it is set."""
    name = "a b+c/db.gz"

    def __init__(self, server, context=None):
        self.server, self.bucket = server, "bucket-%d" % next(NUMBERS)
        self.fault, self.seen = None, []
        self.front = Web(self.answer, context)
        self.port, self.close = self.front.port, self.front.close
        self.url = "%s://127.0.0.1:%d" % ("https" if context else "http", self.port)

    def answer(self, q):
        fault = self.fault
        self.seen.append((q.method, q.target, q.headers))
        return self.check(q) or (fault(q, lambda: self.pass_on(q)) if fault else self.pass_on(q))

    def pass_on(self, q):
        return ask(self.server.port, q.method, q.target, q.body, {k: v for k, v in q.headers.items() if k != "expect"})


class S3(Bucket):
    type = "s3"

    def __init__(self, server, context=None):
        super().__init__(server, context)
        self.keys = {KEY: (SECRET, None)}  # with its session's token
        assert self.own("PUT", "").status == 200

    def sub(self, **more):
        return {"access_key_id": KEY, "secret_access_key": SECRET, "region": REGION, "bucket": self.bucket, "path": self.name,
                "endpoint": self.url, "force_path_style": True, **more}

    def check(self, q):
        key, scope, names, given = re.fullmatch(r"AWS4-HMAC-SHA256 Credential=(.*?)/(.*), ?SignedHeaders=(.*), ?Signature=(.*)",
                                                q.headers["authorization"]).groups()
        names = names.split(";")
        if key not in self.keys or self.keys[key][1] != q.headers.get("x-amz-security-token"):
            return s3_error(403, "InvalidAccessKeyId")
        if (given != signature(q, self.keys[key][0], scope, names) or names != sorted(names) or
                any(h not in names for h in q.headers if h == "host" or h.startswith("x-amz-"))):
            return s3_error(403, "SignatureDoesNotMatch")
        if hashlib.sha256(q.body).hexdigest() != q.headers["x-amz-content-sha256"]:
            return s3_error(400, "XAmzContentSHA256Mismatch")
        return None

    def pass_on(self, q):
        by_host = q.headers["host"].startswith(self.bucket + ".")
        if not by_host and "Credential=%s/" % KEY in q.headers["authorization"]:
            return super().pass_on(q)
        return ask_s3(self.server.port, q.method, ("/" + self.bucket) * by_host + q.target, q.body,
                      {k: v for k, v in q.headers.items() if k.startswith("x-amz-meta-")})

    def own(self, method, rest, body=b"", headers=None):
        return ask_s3(self.server.port, method, "/" + self.bucket + rest, body, headers)

    def get(self, name=None):
        a = self.own("GET", "/" + quote(name or self.name, "/"))
        return a.body if a.status == 200 else None

    def id(self):
        return self.own("HEAD", "/" + quote(self.name, "/")).headers.get("x-amz-meta-x-rqlite-auto-backup-id")

    def put(self, body):
        assert self.own("PUT", "/" + quote(self.name, "/"), body).status == 200

    def delete(self):
        assert self.own("DELETE", "/" + quote(self.name, "/")).status == 204

    def unfinished(self):
        return self.own("GET", "?uploads=&prefix=" + quote(self.name)).body.count(b"<Upload>")

    @staticmethod
    def is_upload(q):
        return q.method == "PUT"

    @staticmethod
    def is_download(q):
        return q.method == "GET" and not q.query

    @staticmethod
    def is_listing(q):
        return "prefix" in q.query


def gcs_server(directory):
    port, = free_ports(1)
    python = toolbox.python_with("gcs", "gcp-storage-emulator")
    server = Program([python, "-m", "gcp_storage_emulator", "start", "-q", "-M", "-H", "127.0.0.1", "--port", str(port)], port,
                     directory, lambda: ask(port, "GET", "/"))
    server.key = os.path.join(directory, "key.pem")
    openssl("genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048", "-out", server.key)
    return server


class GcsDouble:
    """As much of the JSON API as is used. Unlike the emulator, it has pages, conditions and ranges."""
    page_size = 4

    def __init__(self, key):
        self.key, self.buckets, self.uploads, self.lock = key, {}, {}, threading.Lock()
        self.web = Web(self.locked)
        self.port, self.close = self.web.port, self.web.close

    @staticmethod
    def reply(status, **fields):
        return Answer(status, {}, json.dumps(fields).encode())

    def locked(self, q):
        with self.lock:
            if q.path == "/storage/v1/b":
                self.buckets[json.loads(q.body)["name"]] = Objects()
                return self.reply(200)
            if "upload_id" in q.query:
                return self.part(q, self.uploads[q.query["upload_id"]])
            bucket, name = re.fullmatch("(?:/upload)?/storage/v1/b/([^/]*)/o/?(.*)", q.path).groups()
            if bucket not in self.buckets:
                return self.reply(404, error={"message": "The specified bucket does not exist."})
            if name:
                return self.object(q, self.buckets[bucket], name)
            return (self.upload if q.method == "POST" else self.listing)(q, self.buckets[bucket])

    def listing(self, q, objects):
        first = q.query["pageToken"] + "\0" if "pageToken" in q.query else q.query.get("startOffset", "")
        names, more = objects.page(q.query["prefix"], first, self.page_size)
        return self.reply(200, kind="storage#objects", nextPageToken=names[-1] if more else "",
                          items=[{"name": n, "size": str(len(objects[n][0])), "updated": objects[n][1]["put-at"]} for n in names])

    def object(self, q, objects, name):
        if name not in objects:
            return self.reply(404, error={"message": "No such object"})
        if q.method == "DELETE":
            objects.remove(name)
            return Answer(204, {}, b"")
        body, fields = objects[name]
        return download(q, body, {}) if "alt" in q.query else self.reply(200, **fields)

    def store(self, q, objects, fields, body):
        has = objects[fields["name"]][1]["generation"] if fields["name"] in objects else "0"
        if q.query.get("ifGenerationMatch", has) != has:
            return self.reply(412, error={"message": "Precondition Failed"})
        fields = {**fields, "generation": str(next(NUMBERS)), "put-at": datetime.datetime.now(datetime.timezone.utc).isoformat()}
        objects[fields["name"]] = (body, fields)
        return self.reply(200, **fields)

    def upload(self, q, objects):
        if q.query["uploadType"] == "multipart":
            _, fields, body, _ = q.body.split(b"--" + q.headers["content-type"].partition("=")[2].encode())
            return self.store(q, objects, json.loads(fields.partition(b"\r\n\r\n")[2]), body.partition(b"\r\n\r\n")[2][:-2])
        number = str(next(NUMBERS))
        self.uploads[number] = {"start": q, "objects": objects, "body": b""}
        return Answer(200, {"Location": "http://store/upload?upload_id=" + number}, b"")

    def part(self, q, upload):
        at, size = re.fullmatch(r"bytes (?:(\d+)-\d+|\*)/(\d+)", q.headers["content-range"]).groups()
        if at:
            upload["body"] = upload["body"][:int(at)] + q.body
        if len(upload["body"]) < int(size):
            return Answer(308, {"Range": "bytes=0-%d" % (len(upload["body"]) - 1)} if upload["body"] else {}, b"")
        if "result" not in upload:
            upload["result"] = self.store(upload["start"], upload["objects"], json.loads(upload["start"].body), upload["body"])
        return upload["result"]


class Gcs(Bucket):
    type = "gcs"

    def __init__(self, server, directory):
        super().__init__(server)
        self.tokens, self.known, self.token_seconds = [], True, 3599
        self.account = os.path.join(directory, "account.json")
        with open(server.key, encoding="ascii") as key, open(self.account, "w", encoding="ascii") as f:
            json.dump({"client_email": "node@example.com", "private_key": key.read(), "token_uri": self.url + "/token"}, f)
        assert ask(server.port, "POST", "/storage/v1/b", json.dumps({"name": self.bucket}).encode(),
                   {"Content-Type": "application/json"}).status == 200

    def sub(self, **more):
        return {"project_id": "p", "bucket": self.bucket, "name": self.name, "endpoint": self.url,
                "credentials_path": self.account, **more}

    def token(self, q):
        form = dict(urllib.parse.parse_qsl(q.body.decode()))
        signed, _, given = form["assertion"].rpartition(".")
        claims = json.loads(base64.urlsafe_b64decode(signed.split(".")[1] + "=="))
        right = subprocess.run(["openssl", "dgst", "-sha256", "-sign", self.server.key], input=signed.encode(),
                               capture_output=True, check=True).stdout
        if not (self.known and base64.urlsafe_b64encode(right).decode().rstrip("=") == given and
                form["grant_type"] == "urn:ietf:params:oauth:grant-type:jwt-bearer" and
                claims == {"iss": "node@example.com", "scope": "https://www.googleapis.com/auth/devstorage.read_write",
                           "aud": "https://oauth2.googleapis.com/token", "iat": claims["iat"], "exp": claims["iat"] + 3600}):
            return Answer(400, {}, b'{"error":"invalid_grant","error_description":"Invalid JWT Signature."}')
        self.tokens.append("token-%d" % next(NUMBERS))
        return Answer(200, {}, json.dumps({"access_token": self.tokens[-1], "expires_in": self.token_seconds}).encode())

    def check(self, q):
        if q.path == "/token":
            return self.token(q)
        if "upload_id" not in q.query and q.headers.get("authorization", "")[7:] not in self.tokens:
            return Answer(401, {}, b'{"error":{"code":401,"message":"Invalid Credentials"}}')
        return None

    def pass_on(self, q):
        a = super().pass_on(q)
        headers = dict(a.headers)
        if "Location" in headers:
            headers["Location"] = re.sub(r"^http://[^/]*", self.url, headers["Location"])
        if self.is_download(q) and a.status < 300:  # which the real one tells, and the emulator does not
            headers["x-goog-generation"] = ask(self.server.port, "GET", q.target.partition("?")[0]).json["generation"]
        return Answer(a.status, headers, a.body)

    def own(self, method, name, query=""):
        return ask(self.server.port, method, "/storage/v1/b/%s/o/%s%s" % (self.bucket, quote(name or self.name), query))

    def get(self, name=None):
        a = self.own("GET", name, "?alt=media")
        return a.body if a.status == 200 else None

    def id(self):
        return self.own("GET", None).json["metadata"]["rqlite-auto-backup-id"]

    def put(self, body):
        assert ask(self.server.port, "POST", "/upload/storage/v1/b/%s/o?uploadType=media&name=%s" % (self.bucket, quote(self.name)),
                   body, {"Content-Type": "application/octet-stream"}).status == 200

    def delete(self):
        assert self.own("DELETE", None).status < 300

    @staticmethod
    def is_upload(q):
        return q.method == "PUT" or q.query.get("uploadType") == "multipart"

    @staticmethod
    def is_download(q):
        return q.query.get("alt") == "media"

    is_listing = staticmethod(S3.is_listing)


class Directory:
    type, name = "file", "db.gz"

    def __init__(self, directory):
        self.dir = os.path.join(directory, "backups")
        self.path = os.path.join(self.dir, self.name)

    def sub(self, **more):
        return {"dir": self.dir, "name": self.name, **more}

    def get(self, name=None):
        try:
            with open(os.path.join(self.dir, name or self.name), "rb") as f:
                return f.read()
        except FileNotFoundError:
            return None

    def id(self):
        return json.loads(self.get("METADATA.json"))["id"]

    def put(self, body):
        os.makedirs(self.dir, exist_ok=True)
        with open(self.path, "wb") as f:
            f.write(body)

    def delete(self):
        os.remove(self.path)

    def close(self):
        shutil.rmtree(self.dir, ignore_errors=True)
