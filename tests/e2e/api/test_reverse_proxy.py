"""The origin check serves redirected programs and the console behind nginx, and still refuses other pages."""
import json
import os
import subprocess
from pathlib import Path

import pytest

import buckets
import test_console
import toolbox
from conftest import E2E, Answer, free_ports, wait_until
from test_other_origins import shared  # noqa: F401 (a fixture)
from tiers import not_in_quick

PROXIES = {"default": "", "host": "proxy_set_header Host $host;",
           "forwarded": "proxy_set_header X-Forwarded-Host $http_host;"}
CONSOLE = {"X-Requested-With": "console"}


@pytest.fixture(scope="module")
def nginx(shared, tmp_path_factory):
    """The port of each configuration in PROXIES."""
    program = toolbox.debian_program("nginx", "nginx", where="usr/sbin")
    home = tmp_path_factory.mktemp("nginx")
    ports = dict(zip(PROXIES, free_ports(len(PROXIES)), strict=True))
    lines = [f"{kind}_temp_path {home};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")]
    lines += [f"server {{ listen 127.0.0.1:{port}; location / {{ proxy_pass http://127.0.0.1:{shared.http}; {PROXIES[name]} }} }}"
              for name, port in ports.items()]
    (home / "conf").write_text(f"daemon off; master_process off; pid {home}/pid; events {{}} http {{ access_log off; {' '.join(lines)} }}")
    server = buckets.Program([program, "-e", "stderr", "-c", home / "conf"], ports["default"], str(home),
                             lambda: buckets.ask(ports["default"], "GET", "/readyz"))
    yield ports
    server.close()


@pytest.fixture(scope="module")
def browser(tmp_path_factory):
    """Unlike localhost, "nas" is not a secure context, so Chromium sends it no Sec-Fetch-Site."""
    not_in_quick("a browser")
    if not (test_console.webdriver and test_console.CHROMIUM and test_console.DRIVER):
        pytest.skip("needs chromium, chromium-driver and python3-selenium")
    b = test_console.Browser(str(tmp_path_factory.mktemp("browser")), "--no-proxy-server",
                             "--host-resolver-rules=MAP nas 127.0.0.1, MAP * ~NOTFOUND")
    yield b
    b.driver.quit()


@pytest.mark.exhaustive
@pytest.mark.parametrize("proxy", PROXIES)
def test_console_works_behind_nginx_and_another_page_does_not(proxy, nginx, browser, shared):
    url = f"http://nas:{nginx[proxy]}"
    browser.driver.get(url + "/console/")
    wait_until(lambda: browser.id("raft-state").text == "Leader", "the console")
    browser.paste(f"UPDATE t SET x = '{proxy}'")
    assert shared.one("SELECT x FROM t") == proxy

    other = buckets.Web(lambda q: Answer(200, {"Content-Type": "text/html"}, b"<title>other</title>"))
    browser.driver.get(f"http://nas:{other.port}/")
    outcomes = browser.driver.execute_async_script("""
        const [url, done] = arguments;
        const headers = {'X-Requested-With': 'console', 'X-Forwarded-Host': location.host};
        Promise.allSettled(['no-cors', 'cors'].map(mode => fetch(url, {method: 'POST', mode, headers, body: 'DELETE FROM t'})))
            .then(all => done(all.map(one => one.status)));""", url + "/db/load")
    other.close()
    assert outcomes == ["fulfilled", "rejected"]
    assert shared.one("SELECT x FROM t") == proxy


@pytest.mark.exhaustive
def test_large_backup_downloads_behind_nginx(nginx, browser):
    browser.driver.get(f"http://nas:{nginx['default']}/console/")
    browser.driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": browser.downloads})
    browser.driver.execute_script("request = async () => new Response('', {headers: {'Content-Length': BLOB_MAX + 1}}); backup()")
    wait_until(lambda: any(f.read_bytes().startswith(b"SQLite format 3") for f in Path(browser.downloads).glob("*.sqlite")), "the backup")


@pytest.mark.parametrize("origin, headers, status", [
    ("http://nas:8080", {"X-Forwarded-Host": "nas:8080, inner"}, 200),
    ("http://nas:8080", {"X-Forwarded-Host": "nas", "X-Forwarded-Port": "8080"}, 200),
    ("http://nas:8080", CONSOLE, 200),
    ("http://nas:3000", {"X-Forwarded-Host": "nas:8080"}, 403),
    ("http://nas:3000", {"Host": "nas"}, 403),
    ("http://nas", {"Host": "nas:8080", "X-Forwarded-Host": "nas"}, 403),
    ("http://nas", {"Host": "nas:4001", "X-Forwarded-Host": "nas", **CONSOLE}, 200),
    ("http://nas:3000", {"X-Requested-With": "com.example.webview"}, 403),
    ("http://nas:3000", {**CONSOLE, "Sec-Fetch-Site": "same-site"}, 403),
    ("http://other.example", {**CONSOLE, "X-Forwarded-Host": "other.example"}, 403),
    ("null", CONSOLE, 403)])
def test_proxy_headers_admit_only_the_proxys_own_pages(origin, headers, status, shared):
    assert shared.post("/db/query", ["SELECT 1"], headers={"Origin": origin, **headers}).status == status


def test_preflight_allows_no_header_that_proves_the_origin(shared):
    response = shared.ask("OPTIONS", "/db/query", headers={"Access-Control-Request-Headers": "x-requested-with,x-forwarded-host"})
    allowed = response.headers["Access-Control-Allow-Headers"].lower()
    assert not any(name in allowed for name in ("*", "x-requested-with", "x-forwarded"))


@pytest.mark.exhaustive
def test_kubernetes_service_names_are_served(shared):
    for host, status in ("rqlite.apps.svc:4001", 200), ("rqlite.svc.example:4001", 403):
        assert shared.get("/status", headers={"Host": host, "User-Agent": "Mozilla/5.0 (monitor)"}).status == status


@pytest.mark.soak
def test_go_client_follows_a_redirect_to_the_leader(cluster):
    program = toolbox.go_program("redirect", os.path.join(E2E, "clients", "redirect"))
    cluster.start(2)
    url = f"http://127.0.0.1:{cluster.follower().http}/db/query?redirect&q=SELECT+1"
    status, host, body = subprocess.check_output([program, url], text=True).split(" ", 2)
    assert (status, host) == ("200", f"127.0.0.1:{cluster.leader().http}")
    assert json.loads(body)["results"][0]["values"] == [[1]]
