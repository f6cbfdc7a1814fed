"""The times and seeds that rqlite logs since v10.9 make an adoption exact, whatever state its database file is in."""
import os
from pathlib import Path

import pytest
from rqlite_files import LOGGED_AT, V10, field, seeded, write_file, write_log
from test_adoption import assert_refused, assert_rows, contents, revert, unpack
from test_adoption_cluster import BUSY, assert_serve
from test_adoption_cluster import unpack as unpack_cluster
from test_adoption_source import assert_verdict

ATOMIC, UNIFIED = field(1, 1), 6
TABLE = seeded("CREATE TABLE t(v)")
# RFC 8439, appendix A.1: the first two blocks of the key 0.
STREAM = ("76B8E0ADA0F13D90405D6AE55386BD28BDD219B8A08DED1AA836EFCC8B770DC7DA41597C5157488D7724E03FB8D84A376A43B8F41518A11CC387B669B2EE6586"
          "9F07E7BE5551387A98BA977C732D080DCB0F29A048E3656912C6533E32EE7AED29B721769CE64E43D57133B074D839D531ED1F28510AFB45ACE10A1F4B794D6F")


def insert(value):
    return f"INSERT INTO t VALUES({value})"


def draw(count):
    return insert(f"hex(randomblob({count}))")


def stream(start, count):
    return STREAM[2 * start:2 * (start + count)]


def spoil(node, state):
    wal = Path(node.in_data("db.sqlite-wal"))
    if state == "half-wal":
        os.truncate(wal, wal.stat().st_size // 2)
    for path in Path(node.data).glob("db.sqlite*") if state == "no-file" else ():
        path.unlink()


def values(node):
    return [row[0] for row in node.start().query("SELECT v FROM t ORDER BY rowid")]


@pytest.mark.parametrize("state", ["half-wal", "whole", "no-file"])
@pytest.mark.parametrize("name", ["v10.11-killed-seeds", "v10.11-stopped-unchanged"])
def test_a_recorded_directory_keeps_every_value(node, name, state):
    facts = unpack(node, name)
    spoil(node, state)
    before = contents(node)
    assert_rows(node.start(), facts)
    assert "computed again" not in node.log() and "v10.0.0" not in node.log()
    assert revert(node.stop()).returncode == 0 and contents(node) == before


@pytest.mark.exhaustive
@pytest.mark.soak("half-wal")
@pytest.mark.usefixtures("brisk")
@pytest.mark.parametrize("state", ["no-file", "half-wal"])
def test_a_cluster_that_stopped_under_load_needs_no_file(cluster, state):
    facts = unpack_cluster(cluster, BUSY)
    for node in cluster.nodes:
        spoil(node, state)
    assert_serve(facts, *cluster.nodes)


@pytest.mark.parametrize("state", ["whole", "half-wal", "no-file"])
def test_a_write_behind_a_rejected_pragma_is_not_applied(node, state):
    facts = unpack(node, "v10.11-killed-pragma")
    spoil(node, state)
    assert_refused(node, "a PRAGMA that v10.11.2 and later reject")
    if state == "whole":
        assert_rows(node.start("-adopt-from=file"), facts)


def test_one_stream_runs_through_reads_and_failures(node):
    write_log(node, V10, TABLE, seeded(draw(3), "SELECT randomblob(5) FROM (VALUES(1), (2))", insert("json(randomblob(50) || '{')"),
                                       draw(4), draw(0), insert("random()"), kind=UNIFIED), seeded(draw(2)))
    drawn = int.from_bytes(bytes.fromhex(stream(68, 8)), "little", signed=True)
    assert values(node) == [stream(0, 3), stream(63, 4), stream(67, 1), drawn if drawn >= 0 else -(drawn & 2**63 - 1), stream(0, 2)]


def test_a_file_that_ends_inside_a_request_is_completed_from_the_same_stream(node):
    write_log(node, V10, TABLE, seeded(f"{draw(70)} RETURNING v; {draw(3)}; SELECT randomblob(2) FROM (VALUES(1), (2))", draw(4)))
    write_file(node, "CREATE TABLE t(v)", insert(f"'{stream(0, 70)}'"))
    assert values(node) == [stream(0, 70), stream(70, 3), stream(77, 4)]
    assert_verdict(node, "differs", "file", "writes were taken from the log")


@pytest.mark.exhaustive
def test_each_string_reads_its_own_time_unless_the_client_opted_out(node):
    now = insert("unixepoch('subsec')")
    write_log(node, V10, TABLE, seeded(now, now, more=ATOMIC), seeded(now, uses_times=False))
    assert values(node) == [LOGGED_AT + 100, LOGGED_AT + 101, LOGGED_AT]
    assert "computed again" in node.log()


@pytest.mark.exhaustive
def test_requests_fail_as_in_recent_releases(node):
    write_log(node, V10, TABLE,
              seeded(insert(1), "INSERT INTO missing VALUES(1)", kind=UNIFIED, more=ATOMIC),
              seeded(insert("?")),
              seeded("CREATE VIRTUAL TABLE f USING fts5(a)", f'''DELETE FROM f WHERE f MATCH '"a'; {insert(1)}'''),
              seeded(f"ATTACH 'other.db' AS other; {insert(2)}", f"VACUUM INTO 'copy.db'; {insert(3)}", f"VACUUM; {insert(4)}"),
              seeded(insert(5)) + field(4, 1),  # marked to be skipped
              seeded(f"SELECT 1; {insert(6)}; {insert(7)}", kind=UNIFIED))
    assert values(node) == [4, 6, 7]


@pytest.mark.exhaustive
def test_the_pragmas_of_a_drivers_connect_cause_no_refusal(node):
    write_log(node, V10, TABLE, seeded("PRAGMA busy_timeout=5000", "PRAGMA journal_mode=WAL;", "PRAGMA temp_store=2", insert(1)),
              seeded(f"PRAGMA foreign_keys=ON; PRAGMA page_size; {insert(2)}; PRAGMA synchronous=1"),
              seeded("PRAGMA legacy_alter_table=OFF; PRAGMA page_size=4096; -- wait", "PRAGMA max_page_count", insert(3), kind=UNIFIED),
              seeded("PRAGMA busy_timeout=5000", "PRAGMA cache_size=-2000", more=ATOMIC), seeded("PRAGMA recursive_triggers=ON"))
    assert values(node) == [1, 2, 3]


@pytest.mark.exhaustive
def test_a_setting_that_rqlite_may_have_rejected_needs_a_file_with_every_later_write(node):
    table = "CREATE TABLE t(v CHECK(v > 0))"
    write_log(node, V10, seeded(table), seeded("PRAGMA ignore_check_constraints=ON"), seeded(insert(1)), seeded(insert(-1)))
    write_file(node, table, insert(1))
    assert_refused(node, "a PRAGMA that v10.11.2 and later reject")


@pytest.mark.exhaustive
def test_a_complete_file_confirms_that_a_setting_had_no_effect(node):
    write_log(node, V10, TABLE, seeded("PRAGMA query_only=ON"), seeded(insert(1)))
    write_file(node, "CREATE TABLE t(v)", insert(1))
    assert values(node) == [1]


@pytest.mark.exhaustive
@pytest.mark.parametrize(("entry", "reason"), [
    (seeded(insert(1), "PRAGMA busy_timeout=5000", more=ATOMIC), "a PRAGMA that"),
    (seeded(f"PRAGMA optimize; {insert(1)}"), "a PRAGMA that"),
    (seeded("PRAGMA recursive_triggers=ON", insert(1)), "a PRAGMA that"),
    (seeded(insert(1), seed=bytes(31)), "random seed has 31 bytes"),
    (seeded(insert(1), more=field(9, 1)), "unknown field 9"),
], ids=["transaction", "string", "setting", "seed", "field"])
def test_an_entry_with_an_unknown_result_is_refused(node, entry, reason):
    write_log(node, V10, TABLE, entry)
    assert_refused(node, reason)
