"""The commands of the production page, the tutorial, and the page that adds a second application."""
import re
from pathlib import Path

from conftest import ROOT, wait_until
from machines import hosts  # noqa: F401 (fixture)

ADDRESS = "192.0.2.10"
NOTES_UNIT = """[Service]
User=notes
Environment=PORT=8081
StateDirectory=notes
ExecStart=/opt/notes/server
ProtectSystem=strict
"""


def blocks(page, language="sh"):
    return re.findall(rf"```{language}\n(.*?)```", Path(ROOT, page).read_text(), re.S)


def has_address(host):
    return f"{ADDRESS}/" in host.run("ip address")


def start_production_cluster(servers):
    """Returns the steps that a replacement repeats."""
    page = "docs/guides/production.md"
    install, secrets, cluster, check = blocks(page)
    for host in servers:
        host.install_archive(install)
    servers[0].run(secrets)
    for host in servers:
        host.run(cluster.replace("self=host1", f"self={host.name}"))
    assert [servers[1].run(check)] == blocks(page, "text")
    return install, cluster, check


def add_second_application(servers):
    """Returns the key in its data, and the command that moves it."""
    secrets, cluster, application, haproxy, move = blocks("deploy/second-application.md")
    key, _, _ = [host.install_application("notes", has_data=host is servers[0]) for host in servers]
    servers[0].run(secrets)
    for step in f"echo '{NOTES_UNIT}' > /usr/local/lib/systemd/system/notes.service", cluster, application, haproxy:
        for host in servers:
            host.run(step)
    assert not servers[0].run("systemd-analyze verify --man=no notes.service 2>&1")
    return key, move


def test_the_tutorials_applications_survive_the_host_that_has_the_owner_and_the_address(hosts):
    page = "docs/rqlite-run/tutorial.md"
    application, routing, status = blocks(page)
    expected = ".*".join(map(re.escape, blocks(page, "text")[0].split("...")))
    client, *servers = hosts
    start_production_cluster(servers)
    key, _, _ = [host.install_application("wiki", has_data=host is servers[0]) for host in servers]
    for host in servers:
        host.run(application)
    servers[0].run(routing)
    wait_until(lambda: has_address(servers[0]), "host1 to take the address")
    for host in servers[1:]:
        host.run(routing)
    assert servers[0].run("cd /proc/$(cat /run/haproxy.pid); stat -c %U:%G .; readlink root") == "haproxy:haproxy\n/var/lib/haproxy\n"
    # A new HAProxy takes the standbys for up until it has checked them.
    requests = "systemctl restart haproxy; for _ in {1..9}; do curl -fsS http://host2/client; echo; done"
    wait_until(lambda: servers[0].run("curl -fs localhost:4080/owner || true"), "the first health check")
    assert servers[1].run(requests).split() == ["192.0.2.3"] * 9
    notes_key, move = add_second_application(servers)
    wait_until(lambda: servers[1].run(f"{move.strip()} && echo moved || true"), "the move")
    assert servers[0].run("""rqlite-run --env-file /etc/default/rqlite-run@wiki --nodes host1:4011 --timeout 0 --status 2>/dev/null || echo $?""") == "125\n"
    holder = wait_until(lambda: next(filter(has_address, servers), None), "a host to have the address")
    survivor = next(host for host in servers if host is not holder)
    survivor.run(f"rqlite-run --env-file /etc/default/rqlite-run@wiki --move-to {holder.name}")
    wait_until(lambda: survivor.run(f"{move.strip().replace('host3', holder.name)} && echo moved || true"), "the move to the address")
    for port in 4080, 4081:
        wait_until(lambda port=port: holder.run(f"curl -fs localhost:{port}/owner || true"), "one host to own both applications")
    with client.keep_writing(key, f"http://{ADDRESS}"):
        holder.run("rqlite-run --env-file /etc/default/rqlite-run@wiki --exec -- touch /var/lib/wiki/by-exec")
        holder.cut_power()
    wait_until(lambda: re.fullmatch(expected, survivor.run(status), re.S), "the status in the tutorial")
    survivor.run("test -e /var/lib/wiki/by-exec")
    wait_until(lambda: client.run(f"curl -s http://{ADDRESS}:81/key || true") == notes_key, "the second application")


def test_a_dead_node_of_the_production_cluster_is_replaced(hosts):
    _, first, _, dead = hosts
    install, cluster, check = start_production_cluster(hosts[1:])
    shell = 'rqlite -c secrets/ca.crt -u "$(cat secrets/admin.user)" -list --noheader'
    wait_until(lambda: first.run(f"{shell} https://host1:4001 'CREATE TABLE IF NOT EXISTS t AS SELECT 42' >&2 && echo done || true"), "a write")
    dead.run('kill -9 "$(cat /run/rqlited.pid)"')
    wait_until(lambda: not dead.run("ss -Hltn"), "the node to exit")
    dead.run("rm -r secrets /var/lib/rqlite /etc/rqlite /etc/default/rqlited")
    remove, = (block for block in blocks("docs/guides/membership.md") if ".remove host3" in block)
    # An election can interrupt the removal.
    wait_until(lambda: first.run(f"{' && '.join(remove.splitlines())} && echo removed || true").endswith("removed\n"), "the removal")
    wait_until(lambda: "host3" not in first.run(f"{shell} https://host1:4001 .nodes"), "host1 to list two members")
    dead.install_archive(install)
    dead.run(cluster.replace("self=host1", "self=host3"))
    assert dead.run(check) == "3\n"
    assert dead.run(f"{shell} https://host3:4001 '.consistency none' 'SELECT * FROM t'") == "42\n"
