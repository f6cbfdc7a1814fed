"""etcd and Consul for the tests of discovery, with TLS and a login if `ca` is given."""
import base64
import http.client
import http.server
import json
import os
import ssl
import subprocess
import threading
import urllib.parse

import toolbox
from conftest import die_with_us, free_ports, wait_until

SECRET = "0f2c7b1e-secret"


def b64(text):
    return base64.b64encode(text.encode()).decode()


class Store:
    def __init__(self, directory, ca=None):
        self.directory, self.ca, self.process = directory, ca, None
        self.port, *self.more_ports = free_ports(4)
        self.headers = {}
        if ca:
            self.pair = ca.issue("store", sans="DNS:store.test")
            self.client = ca.issue("client")

    def ask(self, method, path, body=None):
        if self.ca:
            context = self.ca.context(self.client)
            context.check_hostname = False
            c = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=60, context=context)
        else:
            c = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        try:
            c.request(method, path, body, self.headers)
            r = c.getresponse()
            return r.status, r.read()
        finally:
            c.close()

    def run(self, *command, **more):
        with open(os.path.join(self.directory, "store.log"), "ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            preexec_fn=die_with_us, **more)

        def serves():
            with open(log.name, encoding="utf-8", errors="replace") as f:
                assert self.process.poll() is None, f.read()[-2000:]
            try:
                self.put("probe", "1")
                return True
            except (OSError, AssertionError, http.client.HTTPException):
                return False
        wait_until(serves, "the store", pause=0.1)

    def stop(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = None

    def flags(self, **changes):
        return ["-disco-mode", self.mode, "-disco-key", "my shop", "-disco-config", json.dumps(self.config() | changes)]


class Etcd(Store):
    mode, key, wrong_login = "etcd-kv", "/my shop/leader", {"password": "wrong"}

    def start(self):
        url = "%s://127.0.0.1:%d" % ("https" if self.ca else "http", self.port)
        peer = "http://127.0.0.1:%d" % self.more_ports[0]
        tls = ["--cert-file", self.pair.cert, "--key-file", self.pair.key, "--bcrypt-cost", "4"] if self.ca else []
        self.run(toolbox.debian_program("etcd", "etcd-server"), "--data-dir", os.path.join(self.directory, "etcd"),
                 "--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", peer,
                 "--initial-advertise-peer-urls", peer, "--initial-cluster", "default=" + peer, *tls,
                 env=dict(os.environ, ETCD_UNSUPPORTED_ARCH="arm64"))
        if self.ca:
            self.call("auth/user/add", name="root", password=SECRET)
            self.call("auth/role/add", name="root")
            self.call("auth/user/grant", user="root", role="root")
            self.forget_logins()

    def forget_logins(self):
        if self.headers:
            self.call("auth/disable")
        self.headers = {}
        self.call("auth/enable")
        self.headers = {"Authorization": self.call("auth/authenticate", name="root", password=SECRET)["token"]}

    def call(self, path, **request):
        status, body = self.ask("POST", "/v3/" + path, json.dumps(request))
        assert status == 200, body
        return json.loads(body)

    def get(self, key):
        found = self.call("kv/range", key=b64(key)).get("kvs")
        return found and json.loads(base64.b64decode(found[0]["value"]))

    def put(self, key, value):
        self.call("kv/put", key=b64(key), value=b64(value))

    def delete(self, key):
        self.call("kv/deleterange", key=b64(key))

    def config(self):
        config = {"endpoints": ["127.0.0.1:9", "127.0.0.1:%d" % self.port], "dial-timeout": "10s"}
        if self.ca:
            config |= {"username": "root", "password": SECRET, "tls": {"ca_file": self.ca.cert, "server_name": "store.test"}}
        return config

    def distrust(self):
        return {"tls": {"ca_file": self.ca.cert}}


class Consul(Store):
    mode, key, wrong_login = "consul-kv", "my shop/leader", {"token": "wrong"}

    def start(self):
        serf, server, _ = self.more_ports
        config = {"server": True, "bootstrap": True, "data_dir": os.path.join(self.directory, "consul"), "node_name": "n",
                  "bind_addr": "127.0.0.1", "datacenter": "dc1", "disable_update_check": True,
                  "performance": {"raft_multiplier": 1},
                  "ports": {"http": self.port, "dns": -1, "serf_wan": -1, "serf_lan": serf, "server": server}}
        if self.ca:
            config["ports"] |= {"http": -1, "https": self.port}
            config |= {"cert_file": self.pair.cert, "key_file": self.pair.key, "ca_file": self.ca.cert,
                       "verify_incoming_https": True,
                       "acl": {"enabled": True, "default_policy": "deny", "tokens": {"master": SECRET}}}
            self.headers = {"X-Consul-Token": SECRET}
        path = os.path.join(self.directory, "consul.json")
        with open(path, "w", encoding="ascii") as f:
            json.dump(config, f)
        self.run(toolbox.conda_program("consul", "consul"), "agent", "-config-file", path)

    def forget_logins(self):
        pass

    def get(self, key):
        status, body = self.ask("GET", "/v1/kv/" + urllib.parse.quote(key))
        return status != 404 and json.loads(base64.b64decode(json.loads(body)[0]["Value"]))

    def put(self, key, value):
        assert self.ask("PUT", "/v1/kv/" + urllib.parse.quote(key), value)[0] == 200

    def delete(self, key):
        assert self.ask("DELETE", "/v1/kv/" + urllib.parse.quote(key))[0] == 200

    def config(self):
        config = {"address": "127.0.0.1:%d" % self.port, "datacenter": "dc1"}
        if self.ca:
            with open(self.client.key, encoding="ascii") as f:
                tls = {"address": "store.test:8501", "ca_file": self.ca.cert, "cert_file": self.client.cert,
                       "key_pem": b64(f.read())}
            config |= {"scheme": "https", "token": SECRET, "tls_config": tls}
        return config

    def distrust(self):
        return {"tls_config": self.config()["tls_config"] | {"address": "other.test"}}


class ConsulDouble(Consul):
    """As much of Consul's KV API as is used, for Debian has no Consul.  `make soak` runs the same tests with the real one."""

    def __init__(self, directory, ca=None):
        super().__init__(directory, ca)
        self.values, self.lock, self.server, self.seen = {}, threading.Lock(), None, []
        self.instead = None  # function(method, query) -> the status and body to answer with, after all is done

    def answer(self, method, key, query, headers, body):
        self.seen.append((query, headers))
        if self.ca and headers["X-Consul-Token"] != SECRET:
            return 403, b"ACL not found"
        if method == "GET":
            if key not in self.values:
                return 404, b""
            return 200, json.dumps([{"Key": key, "Value": base64.b64encode(self.values[key]).decode()}]).encode()
        if query.get("cas") == "0" and key in self.values:
            return 200, b"false"
        self.values[key] = body
        if method == "DELETE":
            del self.values[key]
        return 200, b"true"

    def start(self):
        store = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                url = urllib.parse.urlsplit(self.path)
                query = dict(urllib.parse.parse_qsl(url.query))
                body = self.rfile.read(int(self.headers["Content-Length"] or 0))
                with store.lock:
                    answer = store.answer(self.command, urllib.parse.unquote(url.path[len("/v1/kv/"):]), query,
                                          self.headers, body)
                status, body = (store.instead and store.instead(self.command, query)) or answer
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            do_PUT = do_DELETE = do_GET

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", self.port), Handler)
        self.server.handle_error = lambda *_: None
        if self.ca:
            context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=self.ca.cert)
            context.verify_mode = ssl.CERT_REQUIRED
            context.load_cert_chain(self.pair.cert, self.pair.key)
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True, do_handshake_on_connect=False)
            self.headers = {"X-Consul-Token": SECRET}
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self):
        if self.server:
            self.server.shutdown()
            self.server.server_close()
        self.server = None
