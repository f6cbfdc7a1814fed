"""The command line and the debugging routes of rqlite v10.11 [compatibility]."""
import json
import pathlib

import pytest
from conftest import SANITIZED
from switching import EARLIER, KEEP, release, sqlite_of, wait_switched

# Every flag, with rqlite's default. The last two have none that may be given.
FLAGS = """
version=false node-id= http-addr=localhost:4001 http-adv-addr= http-allow-origin= http-pprof=false http-cert= http-key= http-ca-cert=
http-verify-client=false http-verify-common-name= auth= node-cert= node-key= node-ca-cert= node-no-verify=false node-verify-client=false
node-verify-server-name= node-verify-common-name= raft-addr=localhost:4002 raft-adv-addr= node-max-request-size=1073741824 join=
join-attempts=5 join-interval=3s join-as= bootstrap-expect=0 bootstrap-expect-timeout=120s raft-non-voter=false cluster-connect-timeout=30s
compress-snap-transport=false disco-mode= disco-key=rqlite disco-config= raft-log-level=WARN raft-snap=8192 raft-snap-wal-size=4194304
raft-snap-int=5s raft-leader-lease-timeout=0s raft-heartbeat-timeout=1s raft-commit-timeout=50ms raft-election-timeout=1s
raft-apply-timeout=10s raft-remove-shutdown=false raft-cluster-remove-shutdown=false raft-shutdown-stepdown=true fk=false
db-max-ro-conns=256 auto-vacuum-int=0s auto-optimize-int=24h extensions-path= query-log= write-queue-capacity=1024
write-queue-batch-size=128 write-queue-timeout=50ms write-queue-tx=false write-queue-retry=1 auto-backup= auto-restore= cdc-config= cdc-as=
otlp-endpoint= otlp-metrics-interval=30s otlp-insecure=false otlp-no-verify=false otlp-ca-cert= otlp-cert= otlp-key= cpu-profile=
mem-profile= trace-profile= raft-reap-node-timeout=1h raft-reap-read-only-node-timeout=1h
""".split()
AFTER_V2 = ["-cdc-as=cdc", "-http-pprof", "-otlp-metrics-interval=10s"]


def test_a_node_starts_with_every_flag_of_rqlite(node):
    program, *own = node.command()
    node.start(command=[program, *(f"-{flag}" for flag in FLAGS), *own])
    assert node.one("SELECT 1") == 1


def test_the_user_for_cdc_is_accepted_without_effect(node, directory):
    users = pathlib.Path(directory, "users.json")
    users.write_text(json.dumps([{"username": "*", "perms": ["all"]}, {"username": "cdc", "password": "p", "perms": ["cdc-hwm-update"]}]))
    node.start("-auth", str(users), "-cdc-as", "cdc").wait_log("cdc-as")
    assert "does not exist" not in node.log()


@pytest.mark.parametrize("flags", [[], ["-http-pprof"], ["-pprof"]], ids=["default", "flag", "legacy"])
def test_only_a_flag_serves_the_command_line(node, flags):
    node.start(*flags)
    assert "cmdline" not in node.get("/debug/vars").json
    for path in "/debug/pprof/", "/debug/pprof/cmdline":
        assert node.get(path).status == (200 if flags else 404)


@pytest.mark.exhaustive
@pytest.mark.skipif(SANITIZED, reason="sanitizer builds link no frozen program")
def test_flags_that_v2_lacks_are_refused_with_advice_until_the_switch(node, previous_release):
    current, node.program = node.program, previous_release
    node.start().execute("CREATE TABLE t(v)", "INSERT INTO t VALUES(7)")
    node.stop().program = current
    for flag in AFTER_V2:
        assert node.launch(command=node.command(flag)).wait_end() == 2
        *_, refusal, _, advice = node.log().splitlines()
        assert refusal == "flag provided but not defined: " + flag.partition("=")[0]
        assert advice.startswith(f"This node runs SQLite {EARLIER} until its cluster has switched. Add flags that are new")
    assert sqlite_of(node.start(KEEP)) == EARLIER
    wait_switched(release(node))
    assert node.stop().start(*AFTER_V2).one("SELECT v FROM t") == 7
    assert node.get("/debug/pprof/").status == 200
