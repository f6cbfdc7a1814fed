"""Real servers fail over under rqlite-run --dir, and their users carry on.

docs/rqlite-run/replication.md lists the --exclude patterns that are used here.
"""
import os

import pytest
from conftest import ROOT, basic, wait_until
from directory_fixtures import Browser, Clone, content, service  # noqa: F401 (fixture)
from pages_hosts import PYTHON, empty_site, site  # noqa: F401 (fixtures)

EMAIL, PASSWORD = "admin@example.com", "a-long-test-password"


def test_pocketbase_keeps_logins_and_uploads_and_restores_its_backup(service):
    def log_in():
        token = Browser(service.url).post("/api/collections/_superusers/auth-with-password", identity=EMAIL, password=PASSWORD)["token"]
        return Browser(service.url, Authorization=token)

    def upload(name):
        admin.upload(records, "file", name, title=name)

    def uploads():
        found = {item["title"]: admin.fetch(f"/api/files/notes/{item['id']}/{item['file']}") for item in admin.get(records)["items"]}
        assert all(data == content(name) for name, data in found.items())
        return set(found)

    records = "/api/collections/notes/records"
    pocketbase = service.program("pocketbase") / "base", "--dir=data", "--dev=false", "--automigrate=false"
    service.owner.outside(*pocketbase, "superuser", "create", EMAIL, PASSWORD)
    service.start(*pocketbase, "serve", f"--http=127.0.0.1:{service.port}", exclude=["backups"])
    admin = log_in()
    admin.post("/api/collections", name="notes", fields=[{"name": "title", "type": "text"}, {"name": "file", "type": "file"}])
    upload("saved.txt")
    admin.post("/api/backups", name="backup.zip")
    upload("before.txt")
    backup = (service.owner / "data/backups/backup.zip").read_bytes()

    service.take_over()
    service.rejoin()
    assert not (service.owner / "data/backups/backup.zip").exists()
    service.owner.outside("sh", "-c", "mkdir -p data/backups; cat > data/backups/backup.zip", input=backup.decode("latin-1"), encoding="latin-1")
    upload("after.txt")
    assert uploads() == {"saved.txt", "before.txt", "after.txt"}

    # PocketBase responds first. Then it swaps the directory's contents and executes itself again.
    admin.post("/api/backups/backup.zip/restore")
    wait_until(lambda: (admin.poll(records) or {}).get("totalItems") == 1, "the restore")
    upload("restored.txt")

    service.take_over()
    admin = log_in()
    upload("last.txt")
    assert uploads() == {"saved.txt", "restored.txt", "last.txt"}
    assert len(list((service.owner / "data/storage").glob("*/*/*.txt"))) == 3
    # The restore moves both databases away without closing them.
    warnings = service.warnings()
    assert len(warnings) == 2 and all("while the database is open" in line for line in warnings), warnings


MEDIAWIKI_SETTINGS = """
$wgEnableUploads = true;
$wgFileExtensions[] = 'txt';
$wgUploadDirectory = __DIR__ . '/images';
$wgCacheDirectory = __DIR__ . '/cache';
$wgPingback = $wgUseInstantCommons = $wgEnableEmail = false;
"""


@pytest.mark.soak
def test_mediawiki_keeps_sessions_pages_and_uploads(service):
    def token(browser, kind="csrf"):
        return browser.submit(api, action="query", meta="tokens", type=kind)["query"]["tokens"][f"{kind}token"]

    def log_in():
        browser = Browser(service.url)
        response = browser.submit(api, action="clientlogin", username="Admin", password=PASSWORD, loginreturnurl=service.url,
                                  logintoken=token(browser, "login"))
        assert response["clientlogin"]["status"] == "PASS"
        return browser

    def contribute(browser, csrf, title):
        assert browser.submit(f"{api}&assert=user", action="edit", title=title, text=f"About {title}", token=csrf)["edit"]["result"] == "Success"
        response = browser.upload(api, "file", f"{title}.txt", action="upload", filename=f"{title}.txt", token=csrf)
        assert response["upload"]["result"] == "Success"
        return response["upload"]["imageinfo"]["url"].partition("/images/")[2]

    api = "/api.php?format=json"
    code = service.program("mediawiki/usr/share/mediawiki")
    data = service.owner / "data"
    service.owner.outside("php", code / "maintenance/install.php", "--dbtype=sqlite", "--dbname=wiki", f"--dbpath={data}", f"--confpath={data}",
                          f"--server={service.url}", "--scriptpath=", f"--pass={PASSWORD}", "Wiki", "Admin")
    # Real hosts would have the directory at the same path.
    settings = data / "LocalSettings.php"
    settings.write_text(settings.read_text().replace(f'"{data}"', "__DIR__") + MEDIAWIKI_SETTINGS)
    service.start("sh", "-c", f'MW_CONFIG_FILE="$PWD/data/LocalSettings.php" exec php -S 127.0.0.1:{service.port} -t {code}', exclude=["cache"])
    admin = log_in()
    csrf = token(admin)
    files = {"Before": contribute(admin, csrf, "Before")}

    service.take_over()
    files["After"] = contribute(admin, csrf, "After")
    reader = log_in()
    for title, path in files.items():
        assert reader.fetch(f"/index.php?title={title}&action=raw").decode() == f"About {title}"
        assert reader.fetch(f"/img_auth.php/{path}") == content(f"{title}.txt")
    assert service.warnings() == []


@pytest.mark.soak
def test_a_git_repository_keeps_every_push(service, tmp_path):
    service.owner.outside("git", "init", "--bare", "--initial-branch=main", "data/project.git")
    # Git does not sync after it renames a reference into place, so a push needs this barrier.
    hook = service.owner / "data/project.git/hooks/post-receive"
    service.owner.outside("sh", "-c", f"printf '#!/bin/sh\\nsync .\\n' >{hook} && chmod +x {hook}")
    service.start("git", "daemon", "--listen=127.0.0.1", f"--port={service.port}", "--reuseaddr", "--base-path=data", "--export-all",
                  "--enable=receive-pack", exclude=["*.lock"])
    url = f"git://127.0.0.1:{service.port}/project.git"
    author = Clone(tmp_path / "author", url)
    author.push(*(f"packed{number}.txt" for number in range(100)))
    author.push("loose.txt")

    service.take_over()
    assert Clone(tmp_path / "reader", url).history() == author.history()
    author.push("after.txt")
    assert Clone(tmp_path / "later", url).history() == author.history()
    assert list((service.owner / "data/project.git/objects/pack").glob("*.pack"))
    service.owner.outside("git", "-C", "data/project.git", "fsck", "--strict")
    assert service.warnings() == []


GITEA_SETTINGS = """
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {port}
ROOT_URL = http://127.0.0.1:{port}/
OFFLINE_MODE = true
DISABLE_SSH = true
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
[cron.update_checker]
ENABLED = false
"""


@pytest.mark.soak
@pytest.mark.skipif(not os.path.exists(f"{ROOT}/build/clients/gitea"), reason="make test-rqlite-run installs gitea")
def test_gitea_keeps_tokens_repositories_and_attachments(service, tmp_path):
    def attach(name):
        return user.upload(f"{project}/issues/1/assets", "attachment", name)["uuid"]

    # Each host has its own configuration, as in /etc. Gitea keeps everything else in the subdirectory `data`.
    for host in service.owner, service.standby:
        host.outside("tee", "app.ini", input=GITEA_SETTINGS.format(port=service.port))
    gitea = "sh", "-c", 'HOME=$PWD exec "$0" --work-path "$PWD" --config "$PWD/app.ini" "$@"', service.program("gitea/bin") / "gitea"
    service.owner.outside(*gitea, "migrate")
    service.owner.outside(*gitea, "admin", "user", "create", "--username=tester", f"--email={EMAIL}", f"--password={PASSWORD}",
                          "--must-change-password=false")
    service.start(*gitea, "web", exclude=["indexers", "*.lock"])
    token = Browser(service.url, Authorization=basic(f"tester:{PASSWORD}")).post("/api/v1/users/tester/tokens", name="test", scopes=["all"])["sha1"]
    user, project = Browser(service.url, Authorization=f"token {token}"), "/api/v1/repos/tester/project"
    user.post("/api/v1/user/repos", name="project", private=True, default_branch="main")
    url = f"http://tester:{PASSWORD}@127.0.0.1:{service.port}/tester/project.git"
    author = Clone(tmp_path / "author", url)
    user.post(f"{project}/issues", title="Failover")
    author.push("before.txt")
    wait_until(lambda: not user.get(project)["empty"], "Gitea to process the push in the background")
    attachments = {"before.txt": attach("before.txt")}

    service.take_over()
    assert Clone(tmp_path / "reader", url).history() == author.history()
    author.push("after.txt")
    attachments["after.txt"] = attach("after.txt")
    for name, key in attachments.items():
        assert user.fetch(f"{project}/raw/{name}") == user.fetch(f"/attachments/{key}") == content(name)
    wait_until(lambda: user.get(f"{project}/issues?q=Failover"), "Gitea to rebuild its search index")
    assert service.warnings() == []


HOME_ASSISTANT_SETTINGS = """
homeassistant:
  media_dirs:
    local: data/media
http:
  server_host: 127.0.0.1
  server_port: {port}
recorder:
  commit_interval: 0
history:
media_source:
"""


@pytest.mark.soak
@pytest.mark.skipif(not os.path.exists(f"{ROOT}/build/clients/home-assistant"), reason="make test-rqlite-run installs home-assistant")
def test_home_assistant_keeps_its_owner_history_and_media(service):
    def authorize(**grant):
        tokens = browser.submit("/auth/token", client_id=service.url, **grant)
        browser.headers["Authorization"] = f"Bearer {tokens['access_token']}"
        return tokens

    def wait_for_start():
        wait_until(lambda: (browser.poll("/api/config") or {}).get("state") == "RUNNING", "Home Assistant to start")

    def history():
        return [row["state"] for rows in browser.get("/api/history/period?filter_entity_id=sensor.step") for row in rows]

    def record(step):
        browser.upload("/api/media_source/local_source/upload", "file", f"{step}.png", "image/png", media_content_id="media-source://media_source/local/.")
        browser.post("/api/states/sensor.step", state=step)
        wait_until(lambda: step in history(), "the recorder's commit")

    service.site.env["PYTHONPATH"] = str(service.program("home-assistant"))
    service.owner.outside("mkdir", "data/media")
    service.owner.outside("tee", "data/configuration.yaml", input=HOME_ASSISTANT_SETTINGS.format(port=service.port))
    service.start(PYTHON, "-S", "-m", "homeassistant", "--config=data", "--skip-pip", exclude=["home-assistant.log*"])
    browser = Browser(service.url)
    wait_until(lambda: browser.poll("/api/onboarding"), "the first-run page")
    code = browser.post("/api/onboarding/users", client_id=service.url, name="Test", username="tester", password=PASSWORD, language="en")["auth_code"]
    refresh_token = authorize(grant_type="authorization_code", code=code)["refresh_token"]
    wait_for_start()
    accounts = service.owner / "data/.storage/auth"
    wait_until(lambda: accounts.exists() and refresh_token in accounts.read_text(), "Home Assistant's delayed save of the token")
    record("before")

    service.take_over()
    wait_for_start()
    assert {"step": "user", "done": True} in browser.get("/api/onboarding")
    authorize(grant_type="refresh_token", refresh_token=refresh_token)
    flow = browser.post("/auth/login_flow", client_id=service.url, handler=["homeassistant", None], redirect_uri=service.url)["flow_id"]
    authorize(grant_type="authorization_code",
              code=browser.post(f"/auth/login_flow/{flow}", client_id=service.url, username="tester", password=PASSWORD)["result"])
    record("after")
    assert history() == ["before", "after"]
    for name in "before.png", "after.png":
        assert browser.fetch(f"/media/local/{name}") == content(name)
    assert service.warnings() == []
