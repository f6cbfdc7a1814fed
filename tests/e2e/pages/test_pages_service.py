"""Operating an application: --exec, standbys in --status, --http, --health, and systemd."""
import contextlib
import http.client
import json
import os
import pty
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import pytest
import toolbox
from conftest import PATIENCE, ROOT, free_ports, wait_until
from directory_hosts import create, stored, wiki  # noqa: F401 (fixture)
from pages_hosts import PYTHON, SQLITE3, USER, Stopped, empty_site, site  # noqa: F401 (fixtures)

LEASE = "--lease", "5s"


def execute(host, *words, **options):
    """It needs neither the cluster nor credentials."""
    where = ["--db", "app.db"] if host.site.files else ["--dir", "data"]
    return host.outside(host.site.launcher, *where, "--exec", "--", *words, **options)


def start_execution(host, *words, **options):
    process = subprocess.Popen([host.site.launcher, "--db", "app.db", "--exec", "--", *words], cwd=host.directory, text=True,
                               **{"start_new_session": True, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE} | options | USER)
    host.site.processes.append(process)
    return process


def get(port, path, method="GET"):
    with contextlib.suppress(ConnectionError), contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)) as connection:
        connection.request(method, path)
        response = connection.getresponse()
        return response.status, response.read().decode()
    return None, ""


def metrics(port):
    lines = [line.split() for line in get(port, "/metrics")[1].splitlines() if not line.startswith(("#", "rqlite_run_problem", "rqlite_run_owner_", "rqlite_run_cluster_"))]
    return {name.split("{")[0].removeprefix("rqlite_run_"): float(value) for name, value in lines}


def status(host):
    done = host.run(flags=["--status", "--json", "--check"], status=None)
    found = json.loads(done.stdout)["applications"][0]
    return done.returncode, {key: found[key] for key in ("name", "owner", "standbys", "files", "directory")}


def test_a_command_beside_the_owner_waits_for_the_cluster(site):
    host = site.create().start()
    host.connect()
    execute(host, SQLITE3, "app.db", "INSERT INTO t VALUES(2)")
    host.crash()
    assert site.stored() == [2] and host.log() == ""


def test_the_end_of_a_command_is_a_barrier(wiki, node):
    host = create(wiki).start()
    host.connect()
    execute(host, "sh", "-c", "echo key > data/key")
    assert stored(wiki)["key"] == b"key\n"
    node.execute("CREATE TRIGGER refuse AFTER INSERT ON _rqlite_pages BEGIN SELECT json('{'); END")
    assert "not replicated" in execute(host, "touch", "data/more", status=125).stderr


def test_a_command_has_the_callers_streams_directory_and_variables(site):
    site.env["OF_PROGRAM"] = "a"
    host = site.create().start()
    host.connect()
    site.env = {"OF_CALLER": "b", "PATH": "/usr/bin"}
    (host / "sub").mkdir()
    script = 'cd sub; umask 077; exec "$@" --db ../app.db --exec -- sh -c \'cat; echo $OF_PROGRAM$OF_CALLER $(umask) $(pwd); echo e >&2; exit 7\''
    done = host.outside("sh", "-c", script, "sh", site.launcher, input="in\n", status=7)
    assert (done.stdout, done.stderr) == (f"in\nab 0077 {host / 'sub'}\n", "e\n")
    execute(host, "/no/such/program", status=127)
    execute(host, "sh", "-c", "kill -USR1 $$", status=-signal.SIGUSR1)


def test_a_console_can_use_the_callers_terminal(site):
    host = site.create().start()
    host.connect()
    master, terminal = pty.openpty()
    console = start_execution(host, PYTHON, "-c", "import sys; print(sys.stdin.isatty(), input())", stdin=terminal)
    os.write(master, b"typed\n")
    assert console.communicate(timeout=PATIENCE)[0] == "True typed\n"
    os.close(master)
    os.close(terminal)


@pytest.mark.parametrize("end", ["signal", "caller", "owner"])
def test_a_command_ends_with_its_caller_and_with_the_owner(site, end):
    host = site.create().start()
    host.connect()
    caller = start_execution(host, "sh", "-c", "sleep 600 & echo $$; wait")
    pid = int(caller.stdout.readline())
    {"signal": caller.terminate, "caller": caller.kill, "owner": host.stop}[end]()
    error = caller.communicate(timeout=PATIENCE)[1]  # which also waits until the sleep has closed the pipe
    assert caller.returncode == {"signal": -signal.SIGTERM, "caller": -signal.SIGKILL, "owner": 125}[end] and ("was killed" in error) == (end == "owner")
    wait_until(lambda: not os.path.exists(f"/proc/{pid}"), "the command to be reaped")


def test_a_command_reads_and_writes_nothing_through_closed_streams(site):
    host = site.create().start()
    host.connect()
    script = 'exec "$@" --db app.db --exec -- sh -c "readlink /proc/self/fd/0 > found && cat && echo output && echo error >&2" <&- >&- 2>&-'
    host.outside("sh", "-c", script, "sh", site.launcher)
    assert (host / "found").read_text() == "/dev/null\n"


def test_a_command_does_not_get_a_signal_that_its_caller_ignores(site):
    """As under nohup."""
    host = site.create().start()
    host.connect()
    caller = start_execution(host, "sh", "-c", "echo; exec sleep 600", preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_IGN))
    caller.stdout.readline()
    caller.send_signal(signal.SIGHUP)
    caller.terminate()
    caller.communicate(timeout=PATIENCE)
    assert caller.returncode == -signal.SIGTERM


def test_a_command_is_suspended_with_its_caller(site):
    """After Ctrl-Z, a console must leave the terminal's input to the shell."""
    host = site.create().start()
    host.connect()
    caller = start_execution(host, "sh", "-c", "echo $$; exec cat", stdin=subprocess.PIPE, start_new_session=False, process_group=0)
    states = [Path(f"/proc/{pid}/status") for pid in (caller.pid, int(caller.stdout.readline()))]
    caller.send_signal(signal.SIGTSTP)
    wait_until(lambda: all("(stopped)" in each.read_text() for each in states), "both to stop")
    caller.send_signal(signal.SIGCONT)
    assert caller.communicate("typed", timeout=PATIENCE)[0] == "typed"


@pytest.mark.parametrize("program", ["read line < end", "(read line < end) &"])
@pytest.mark.parametrize("command", ["echo; sleep 600", "sleep 600 & echo"])
def test_a_command_does_not_keep_the_lease_after_the_programs_end(site, program, command):
    host = site.create()
    host.outside("mkfifo", "end")
    host.start("sh", "-c", program)
    with open(host / "end", "w") as end:
        caller = start_execution(host, "sh", "-c", command)
        assert caller.stdout.readline() == "\n"
        assert "&" not in command or caller.wait(PATIENCE) == 0
        end.write("\n")
    assert host.process.wait(PATIENCE) == 0
    caller.communicate(timeout=PATIENCE)  # the sleep has closed the pipe


def test_a_command_is_refused_on_a_standby_without_a_launcher_and_for_other_users(site):
    owner, standby = site.create().start(), site.host()
    owner.connect()
    assert "no rqlite-run on this host" in execute(standby, "touch", "ran", status=125).stderr
    standby.start().wait_log("standing by")
    wait_until(lambda: f"process {owner.process.pid}" in execute(standby, "touch", "ran", status=125).stderr, "the owner's name")
    if USER:
        assert "only root and" in execute(owner, "touch", "ran", status=125, user={"user": 1234}).stderr
        assert execute(owner, "id", "-u", user={}).stdout == f"{USER['user']}\n"
    assert not (standby / "ran").exists() and not (owner / "ran").exists()


@pytest.mark.soak
def test_the_status_lists_standbys_and_reports_trouble(site):
    owner = site.create()
    assert status(owner) == (2, {"name": "app.db", "owner": None, "standbys": [], "directory": None, "files": [{"name": "app.db", "bytes": 8192, "version": 2}]})
    owner.start().connect()
    assert status(owner)[0] == 1
    standby = site.host().start(flags=["--lease", "2s"])
    found = wait_until(lambda: (each := status(owner))[0] == 0 and each[1], "a ready standby")
    assert found["owner"].endswith(f"process {owner.process.pid}") and [each["host"].split()[-1] for each in found["standbys"]] == [str(standby.process.pid)]
    wait_until(lambda: f"process {standby.process.pid}: 0." in owner.run(flags=["--status"]).stdout, "the standby's lag")
    standby.crash()
    wait_until(lambda: status(owner) == (1, found | {"standbys": []}), "the standby to be dropped")


def test_http_shows_the_owner_the_standby_and_refused_writes(site):
    ports = free_ports(2)
    owner = site.create().start(flags=["--http", f"127.0.0.1:{ports[0]}"])
    worker = owner.connect("INSERT INTO t VALUES(1)")
    standby = site.host().start(flags=["--http", f"127.0.0.1:{ports[1]}"])
    wait_until(lambda: metrics(ports[1]).get("standby"), "the standby's metric")
    assert [get(port, path)[0] for path in ("/owner", "/live", "/other") for port in ports] == [200, 503, 200, 200, 404, 404]
    assert get(ports[0], "/owner", "HEAD") == (200, "") and "cannot listen" in site.host().run("true", flags=["--http", f"127.0.0.1:{ports[0]}"], status=125).stderr
    assert worker.evaluate("os.system('rm app.db 2>/dev/null')") != 0
    assert metrics(ports[0]) == {"owner": 1, "healthy": 1, "standby": 0, "standby_lag_seconds": 0, "commits_total": 1, "refused_writes_total": 1,
                                 "program_starts_total": 1}
    with contextlib.ExitStack() as stack:
        for _ in range(300):
            stack.enter_context(socket.create_connection(("127.0.0.1", ports[0]))).sendall(b"GET /li")
        assert get(ports[0], "/live")[0] == 200 and len(os.listdir(f"/proc/{owner.process.pid}/fd")) < 100
    owner.stop()
    standby.connect()
    assert get(ports[1], "/owner")[0] == 200


def test_a_closed_http_connection_takes_no_bytes_of_a_later_one(site):
    """The later one gets the same descriptor, and its request needs two reads."""
    port = free_ports(1)[0]
    site.create().start(flags=["--http", f"127.0.0.1:{port}"]).connect()
    for path, status_line in [("/live", b"HTTP/1.1 200"), ("/other", b"HTTP/1.1 404")] * 3:
        with socket.create_connection(("127.0.0.1", port), PATIENCE) as client:
            client.sendall(f"GET {path} HTTP/1.1\r\nCookie: {'x' * 6000}\r\n\r\n".encode())
            assert client.makefile("rb").read().startswith(status_line)


@pytest.mark.parametrize("flags, message", [(["--http", "4080"], "HOST:PORT"), (["--http", "no..name:4080"], "cannot resolve no..name"),
                                            (["--health", "true", "--health-timeout", "10ms"], "at least 100ms")])
def test_a_mistyped_option_is_named(empty_site, flags, message):
    assert message in empty_site.host().run("true", flags=["--nodes", "127.0.0.1:0", *flags], status=125).stderr


@pytest.mark.soak
def test_a_program_that_hangs_is_handed_over(site):
    port = free_ports(1)[0]
    check = f"{PYTHON} -S -c \"import socket; s = socket.socket(1); s.connect('app.sock'); s.recv(1)\""
    flags = *LEASE, "--health", check, "--health-timeout", "3s"
    owner = site.create().start(flags=[*flags, "--http", f"127.0.0.1:{port}"])
    worker = owner.connect("INSERT INTO t VALUES(1)")
    standby = site.host().start(flags=flags)
    wait_until(lambda: get(port, "/owner")[0] == 200, "a check to pass")
    os.kill(worker.evaluate("os.getppid()"), signal.SIGSTOP)
    assert standby.connect()("SELECT v FROM t") == [(1,)]
    owner.wait_log("failed its health check")
    with pytest.raises(Stopped):
        worker.receive()


@pytest.mark.exhaustive
def test_a_program_that_fails_everywhere_is_tried_once_on_each_host(site):
    flags = *LEASE, "--health", "false", "--health-timeout", "100ms"
    first = site.create().start(flags=flags)
    first.wait_log("it keeps running")
    second = site.host().start(flags=flags)
    first.wait_log("failed its health check")
    wait_until(lambda: [each["failed_health_check"] for each in status(first)[1]["standbys"]] == [True], "the first host to stand by")
    second.wait_log("it keeps running")
    worker = second.connect()
    subprocess.run(["sleep", "2.5"], check=True)  # two more checks
    assert worker("SELECT 1") == [(1,)] and first.log().count("stopped the program") == 1 and "stopped" not in second.log()


@pytest.mark.exhaustive
def test_a_host_on_which_the_program_has_failed_lets_others_go_first(site):
    failing = "--health", "false", "--health-timeout", "100ms"
    first = site.create().start(flags=failing)
    first.wait_log("it keeps running")
    second = site.host().start(flags=failing)
    second.wait_log("it keeps running")
    second.stop()
    site.host().start().connect()
    assert first.log().count("stopped the program") == 1


@pytest.mark.parametrize("check, message", [("/no/crul localhost", "crul: not found"), ("echo 404 >&2; exit 22", "404\n")])
def test_a_check_that_never_passes_shows_its_error(site, check, message):
    host = site.create().start(flags=["--health", check, "--health-timeout", "100ms"])
    host.wait_log("has not passed yet")
    assert message in host.log()


@pytest.mark.exhaustive
def test_systemd_hears_of_the_owner_and_of_a_standby(site, node):
    owner = site.create()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        manager.bind(f"\0{site.directory}")
        manager.settimeout(PATIENCE)
        site.env["NOTIFY_SOCKET"] = f"@{site.directory}"

        def receive():
            text, ((_, _, sender),), _, _ = manager.recvmsg(100, 100)
            return text, int.from_bytes(sender[:4], "little")

        assert (owner.start(), receive())[1] == (b"READY=1\nSTATUS=owner", owner.process.pid)
        standby = site.host().start()
        assert receive() == (b"READY=1\nSTATUS=standby", standby.process.pid)
        owner.stop()
        assert receive() == (b"READY=1\nSTATUS=owner", standby.process.pid)
        failing = site.host().start(flags=["--health", "mkdir once", "--health-timeout", "100ms"])
        assert receive() == (b"READY=1\nSTATUS=standby", failing.process.pid)
        standby.stop()
        assert [receive()[0] for _ in range(3)] == [b"READY=1\nSTATUS=owner", b"STATUS=waiting for the cluster", b"READY=1\nSTATUS=standby"]
        failing.stop()
        site.host().start()
        assert receive()[0] == b"READY=1\nSTATUS=owner"
        other = site.host().start(flags=["--timeout", "0"])
        assert receive() == (b"READY=1\nSTATUS=standby", other.process.pid)
        node.kill()
        assert receive() == (b"STATUS=waiting for the cluster", other.process.pid)


def test_an_owner_can_leave_readiness_to_its_program(site, node):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"\0{site.directory}")
        manager.settimeout(PATIENCE)
        site.env |= {"NOTIFY_SOCKET": f"@{site.directory}", "RQLITE_RUN_PROGRAM_NOTIFIES": "1"}
        owner = site.create().start()
        assert manager.recv(100) == b"STATUS=owner"
        assert owner.connect().evaluate("os.environ['NOTIFY_SOCKET']") == site.env["NOTIFY_SOCKET"]
        owner.crash()
        successor = site.host().start()
        successor.wait_log("standing by")
        node.execute("UPDATE _rqlite_apps SET lease_ms = 0")
        assert manager.recv(100) == b"STATUS=owner"
        site.host().start().wait_log("standing by")
        successor.connect("INSERT INTO t VALUES(1)")
        assert manager.recv(100) == b"READY=1\nSTATUS=standby"


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="there is no systemd-analyze")
def test_the_unit_is_valid(empty_site):
    unit = empty_site.directory / "rqlite-run@.service"
    unit.write_text(Path(ROOT, "deploy/systemd", unit.name).read_text().replace("/usr/bin/rqlite-run", str(empty_site.launcher)))
    done = subprocess.run(["systemd-analyze", "verify", "--man=no", unit], capture_output=True, text=True, check=False)
    assert done.returncode == 0 and "rqlite-run" not in done.stdout + done.stderr, done


@pytest.mark.soak
@pytest.mark.exhaustive("None-None-0-firing3")
@pytest.mark.parametrize("first, second, refused, firing", [
    ("1 1 0", "0 0 1", 0, set()), ("1 1 0", "0 0 0", 0, {"NoStandby"}), ("1 0 0", "0 0 1", 0, {"NoOwner"}), (None, None, 0, {"NoOwner"}),
    ("1 1 0", "0 0 1", 1, {"RefusedWrites"})])
def test_the_alerts_fire_for_no_owner_no_standby_and_refused_writes(tmp_path, first, second, refused, firing):
    series = [{"series": f'rqlite_run_{name}{{application="wiki",instance="{instance}"}}', "values": f"{value}x20" if values else f"{value} stale"}
              for instance, values in (("a", first), ("b", second))
              for name, value in zip(("owner", "healthy", "standby"), (values or "1 1 1").split(), strict=True)]
    series.append({"series": 'rqlite_run_refused_writes_total{application="wiki",instance="a"}', "values": f"0+{refused}x20"})
    expected = [{"labels": f'{{alertname="RqliteRun{name}"}}', "value": 1} for name in firing]
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [f"{ROOT}/deploy/grafana/application-alerts.yml"], "tests": [{
        "interval": "1m", "input_series": series,
        "promql_expr_test": [{"expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "20m", "exp_samples": expected}]}]}))
    done = subprocess.run([toolbox.debian_program("promtool", "promtool", "prometheus"), "test", "rules", tmp_path / "test.yml"],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
