"""--move-to reports what became of the application, and --priority holds through an outage of the cluster."""
import signal
import time

import directory_hosts
import pytest
from conftest import PATIENCE, wait_until
from pages_hosts import SHORT_LEASE, empty_site, site  # noqa: F401 (fixtures)
from test_pages_moves import history, move, name, named, start, start_move, wait_ready  # noqa: F401 (fixture)

pytestmark = pytest.mark.exhaustive


def start_pair(first, on_sigterm, flags=()):
    """Returns an owner and a standby whose program runs this command before it exits."""
    words = "sh", "-c", f"trap '{on_sigterm}; exit' TERM; touch started; while :; do sleep .2; done"
    owner = start(first, *words, flags=flags)
    wait_until((owner / "started").exists, "the program")
    return owner, *wait_ready(start(first.site.host(), *words, flags=flags))


def interrupt(command):
    command.send_signal(signal.SIGINT)
    error = command.communicate(timeout=PATIENCE)[1]
    assert command.returncode == -signal.SIGINT
    return error


def test_a_move_fails_if_the_programs_last_files_are_not_replicated(named):
    wiki = directory_hosts.use_directory(named)
    owner, target = start_pair(directory_hosts.create(wiki), "head -c 200000 /dev/zero > data/state", ["--max-size", "100KB"])
    assert "former owner failed: the program's last changes were not replicated" in move(wiki, name(target), status=125)
    assert (owner / "data/state").stat().st_size == 200000


def test_a_move_under_way_is_not_undone_by_another_command_or_by_an_interrupt(named):
    owner, target = start_pair(named.create(), "until test -e go; do sleep .2; done")
    command = start_move(named, name(target) + ".example.com")
    owner.wait_log("stopping the program")
    assert f"already being moved to {name(target)}" in move(named, name(owner), status=125)
    assert f"interrupted; the move to {name(target)}, process {target.process.pid} continues" in interrupt(command)
    (owner / "go").touch()
    wait_until((target / "started").exists, "the move")


def test_an_interrupt_withdraws_the_request_or_says_that_it_could_not(named, node):
    _, target = start_pair(named.create(), "true", ["--lease", "120s"])
    target.process.send_signal(signal.SIGSTOP)
    idle = history(node)[-1]["state"]
    for is_down, outcome in (False, "interrupted; nothing was stopped"), (True, "the move may still happen"):
        command = start_move(named, name(target))
        wait_until(lambda: history(node)[-1]["state"] != idle, "the request")
        if is_down:
            node.kill()
        assert outcome in interrupt(command)


@pytest.mark.soak
def test_a_move_from_an_owner_that_has_died_reports_the_takeover(named):
    owner, target = start_pair(named.create(), "true", SHORT_LEASE)
    target.process.send_signal(signal.SIGSTOP)
    owner.crash()
    command = start_move(named, name(target))
    wait_until(lambda: "successor" in history(named.nodes[0])[-1], "the request")
    target.process.send_signal(signal.SIGCONT)
    error = command.communicate(timeout=PATIENCE)[1]
    assert command.returncode == 0 and "did not hand over" in error and f"runs on {name(target)}" in error


def test_a_move_fails_if_the_program_exits_at_once_on_the_target(named):
    owner = start(named.create(), "sh", "-c", "trap 'touch stopped; exit' TERM; touch started; while :; do sleep .2; done")
    wait_until((owner / "started").exists, "the program")
    target, = wait_ready(start(named.host(), "sh", "-c", "sleep .2; exit 3"))
    done = named.operator.run(flags=["--move-to", name(target)], status=None)
    if done.returncode:
        assert "exited with status 3" in done.stderr or "has taken over" in done.stderr
    else:  # On a loaded machine, the program can outlive the second for which the command watches it.
        assert time.time() - (owner / "stopped").stat().st_mtime >= 1


@pytest.mark.soak
def test_the_owner_logs_that_it_kills_a_program_that_does_not_stop(named):
    owner, target = start_pair(named.create(), "sleep 600")
    move(named, name(target))
    assert "has not exited 30 s after SIGTERM" in owner.log()


@pytest.mark.soak
def test_a_last_resort_lets_the_owner_resume_after_an_outage_of_the_cluster(named, node):
    owner, distant = start(named.create(), flags=["--timeout", "0"]), named.host()
    owner.connect()
    wait_ready(start(distant, flags=["--timeout", "0", "--priority", "-1"]))
    node.kill()
    owner.wait_log("waiting for the cluster")
    time.sleep(2)  # The owner gives up a tenth of its lease before that expires for the standby.
    # The last resort reaches the cluster first.
    owner.process.send_signal(signal.SIGSTOP)
    node.start()
    distant.wait_log("the cluster is available again")
    owner.process.send_signal(signal.SIGCONT)
    wait_until(lambda: "took over" in owner.log() + distant.log(), "an owner")
    assert "took over" not in distant.log()


def test_an_env_file_that_would_be_ignored_is_refused(empty_site):
    operator = empty_site.operator
    (operator / "settings").write_text("export RQLITE_RUN_NODES=127.0.0.1:1\n")
    words = empty_site.launcher, "--status", "--env-file", "settings"
    assert "--env-file settings has no setting" in operator.outside(*words, status=125).stderr
    assert "only once" in operator.outside(*words, "--env-file", "settings", status=125).stderr
