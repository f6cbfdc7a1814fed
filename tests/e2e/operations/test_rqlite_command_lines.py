"""Command lines that work in rqlite start a node."""
from pathlib import Path


def test_a_lone_node_may_advertise_just_its_ports(node):
    command = [node.program, "-http-addr", f":{node.http}", "-raft-addr", f":{node.raft}", node.data]
    node.start(command=command).execute("CREATE TABLE t(v)")
    assert "set -raft-adv-addr before adding nodes" in node.log()
    assert node.stop().start(command=command).one("SELECT count(*) FROM t") == 0


def test_query_log_stderr_logs_every_request(node):
    node.start("-query-log", "stderr", "-write-queue-retry", "3").query("SELECT 1")
    assert 'sql="SELECT 1"' in node.wait_log("slow query")


def test_a_query_log_file_sets_the_threshold(node, directory):
    config = Path(directory, "query-log.json")
    config.write_text('{"min_duration": 3600000000000}', encoding="ascii")
    node.start("-query-log", str(config)).query("SELECT 1")
    assert "slow query" not in node.stop().log()
    config.write_text('{"min_duration": 1000}', encoding="ascii")
    node.start().query("SELECT 1")
    node.wait_log("slow query")
    config.write_text("{", encoding="ascii")
    assert node.stop().launch().wait_end() == 1 and "-query-log must be" in node.log()
