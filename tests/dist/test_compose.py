"""The Compose files. docker-compose resolves them, and each container's command runs on a host, without Docker."""
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import toolbox
from conftest import ROOT, free_ports, run, wait_until
from machines import hosts  # noqa: F401 (fixture)

COMPOSE = Path(ROOT, "deploy/compose")


def resolve(directory, **env):
    program = toolbox.conda_program("docker-compose", "docker-compose")
    return subprocess.run([program, "config", "--format", "json"], cwd=directory,
                          env={"PATH": os.environ["PATH"], "HOME": "/nonexistent", **env}, capture_output=True, text=True, check=False)


def project(directory, **env):
    done = resolve(directory, **env)
    assert done.returncode == 0 and not done.stderr, done.stderr
    return json.loads(done.stdout)


def readme_steps(heading):
    section = Path(ROOT, "deploy/README.md").read_text().split(heading)[1].split("###")[0]
    return re.findall(r"```sh\n(.*?)\n```", section, re.S)


def run_once(host, services, line):
    """Stands in for `docker compose run`. The command may name only mounted paths, since its container is removed."""
    source, target, program, name, arguments = re.fullmatch(
        r"docker compose run --rm --no-deps (?:-v /(\S+):(\S+):ro|--user root) --entrypoint (\S+) (\S+) (.*)", line).groups()
    volumes = [volume["target"] for volume in services[name]["volumes"] if not volume.get("read_only")]
    assert {os.path.normpath(word) for word in arguments.split() if word[0] == "/"} <= {target, *volumes}
    host.run(f"mkdir -p {' '.join(volumes)}; {program} {arguments.replace(target, source) if source else arguments}")


def start(host, name, service):
    """A volume is a directory of the host. Only the image's own, /rqlite/file, gets another path."""
    env = host.env | service.get("environment", {})
    for volume in service["volumes"]:
        if volume["target"] == "/rqlite/file":
            env["DATA_DIR"] = "/var/lib/node/data"
        else:
            host.run(f"mkdir -p {volume['target']}")
    for secret in service.get("secrets", []):
        host.run(f"install -D -m 644 secrets/{secret['source']} /run/secrets/{secret['source']}")
    if "hostname" in service:
        host.run(f"hostname {service['hostname']}; sed -i '/ {host.name} /s/ {host.name} / /' /etc/hosts")
    entrypoint = service.get("entrypoint") or [Path(ROOT, "deploy/docker/docker-entrypoint.sh")]
    with open(host.home / f"{name}.log", "a") as log:
        host.children.append(subprocess.Popen(host.command(*entrypoint, *service["command"]), env=env, stdin=subprocess.DEVNULL, stdout=log, stderr=log))
    return host.children[-1]


def test_the_cluster_forms_and_survives_the_loss_of_a_container(hosts):
    client, *servers = hosts
    nodes = project(COMPOSE / "cluster")["services"]
    for host, (name, service) in zip(servers, nodes.items(), strict=True):
        host.install_archive()
        start(host, name, service)
    for host, service in zip(servers, nodes.values(), strict=True):
        check = " ".join(service["healthcheck"]["test"][1:])
        wait_until(lambda host=host, check=check: "leader ok" in host.run(f"{check} || true"), "the health check")
    client.run("""curl -fs node1:4001/db/execute -d '["CREATE TABLE t AS SELECT 42"]'""")
    servers[0].cut_power()
    wait_until(lambda: "[[42]]" in client.run("curl -s 'node2:4001/db/query?q=SELECT+*+FROM+t&timeout=2s'"), "the row")


def test_the_cluster_builds_its_image_once():
    nodes = project(COMPOSE / "cluster")["services"].values()
    (build,) = [node["build"] for node in nodes if "build" in node]
    assert Path(build["context"]).samefile(ROOT) and Path(ROOT, build["dockerfile"]).is_file()
    assert {(node["image"], node["pull_policy"]) for node in nodes} == {("rqlited", "never")}


def test_a_host_variable_of_the_shell_does_not_rename_the_node(tmp_path):
    def names(line, **env):
        (tmp_path / ".env").write_text(line)
        found = project(tmp_path, **env)["services"]["node"]["environment"]
        return [found[key] for key in ("NODE_ID", "HTTP_ADV_ADDR", "RAFT_ADV_ADDR")]

    shutil.copy(COMPOSE / "application/compose.yaml", tmp_path)
    ours, expected = "RQLITE_NODE_NAME=host1", ["host1", "host1:4001", "host1:4002"]
    assert names(ours) == names(ours, HOST="box7") == names("HOST=host1") == expected


def test_a_node_without_a_name_does_not_start(tmp_path):
    """Compose 2 would fail at a required variable even in an unused fallback, so the node has to refuse."""
    assert ":?" not in (COMPOSE / "application/compose.yaml").read_text()
    node = project(COMPOSE / "application")["services"]["node"]
    status, _, error = run("-http-adv-addr", node["environment"]["HTTP_ADV_ADDR"], "-raft-adv-addr", node["environment"]["RAFT_ADV_ADDR"],
                           "-join", "127.0.0.1:%d" % free_ports(1)[0], str(tmp_path / "data"))
    assert "-join" in node["command"] and status == 1 and "is not routable" in error and not (tmp_path / "data").exists()


def test_the_application_survives_the_loss_of_its_host(hosts):
    client, *servers = hosts
    prepare, copy, chown, up, status = readme_steps("### Docker Compose")
    client.run(readme_steps("## Containers")[1])
    write_env, up_node = prepare.splitlines()
    assert (up_node, up) == ("docker compose up -d node", "docker compose up -d")
    assert all(line in (COMPOSE / "application/compose.yaml").read_text() for line in (write_env, up_node, status))
    key, _, _ = [host.install_application("wiki", has_data=host is servers[0]) for host in servers]
    servers[0].run("mkdir old; mv /var/lib/wiki old/data")
    containers = []
    for host in servers:
        host.install_archive()
        host.run(f"cp -R {ROOT}/build/bundle/rqlite-run /opt; mkdir /var/lib/wiki; hostname > /var/lib/wiki/from-the-image")
        shutil.copy(COMPOSE / "application/compose.yaml", host.home)
        shutil.copytree(client.home / "secrets", host.home / "secrets")
        host.run(write_env.replace("host1", host.name))
        resolved = project(host.home)
        assert all(Path(secret["file"]) == host.home / "secrets" / name for name, secret in resolved["secrets"].items())
        assert resolved["volumes"]["data"]["name"] == "wiki_data"
        assert resolved["services"]["node"]["environment"]["NODE_ID"] == host.name
        containers.append(resolved["services"])
        start(host, "node", containers[-1]["node"])
    run_once(servers[0], containers[0], copy)
    environment = " ".join(map("=".join, containers[0]["wiki"]["environment"].items()))
    status = status.replace("docker compose exec wiki", environment)
    for host, each in zip(servers, containers, strict=True):
        run_once(host, each, chown)
        assert start(host, "launcher", each["launcher"]).wait() == 0
        as_user = ["setpriv", "--reuid=wiki", "--regid=wiki", "--clear-groups", *each["wiki"]["entrypoint"]]
        start(host, "wiki", each["wiki"] | {"entrypoint": as_user})
        wait_until(lambda: "owned by host1" in servers[0].run(f"{status} || true"), "the owner")
    assert client.run("curl -s -w '%{http_code}' 'host1:4001/db/query?q=SELECT+1'") == "401"
    with client.keep_writing(key, *(f"http://{host.name}:8080" for host in servers)):
        servers[0].cut_power()
