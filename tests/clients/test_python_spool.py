"""cursor.spool, with which a result no longer depends on its stream."""
import tempfile
from contextlib import closing

import pytest
import rqlited
import rqlited.sqlalchemy
import sqlalchemy as sa
from driver_fixtures import hosts

LARGE = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000) SELECT {}, printf('%10000d', i) FROM n"


def spooling(db):
    cursor = db.cursor()
    cursor.spool = True
    return cursor


def test_rows_beyond_the_memory_buffer_precede_a_late_error(node):
    with closing(rqlited.connect(hosts(node.start()))) as db:
        cursor, numbers = spooling(db).execute(LARGE.format("iif(i < 2000, i, json('{'))")), []
        assert cursor._reply.results._sizes and db.execute("SELECT 1").fetchall() == [(1,)]
        with pytest.raises(rqlited.OperationalError, match="malformed JSON"):
            numbers.extend(number for number, text in cursor if int(text) == number)
        assert len(numbers) > 1900 and numbers == list(range(1, len(numbers) + 1))


def test_a_full_disk_fails_the_query_before_its_first_row(node, monkeypatch):
    monkeypatch.setattr(tempfile, "TemporaryFile", lambda **_: open("/dev/full", "w+b"))
    with closing(rqlited.connect(hosts(node.start()))) as db:
        with pytest.raises(rqlited.OperationalError, match="No space left.*TMPDIR"):
            spooling(db).execute(LARGE.format("i"))
        assert db.execute("SELECT 1").fetchall() == [(1,)]


def test_without_a_writable_directory_the_result_is_streamed(node, monkeypatch, tmp_path):
    monkeypatch.setattr(tempfile, "tempdir", None)
    monkeypatch.setattr(tempfile, "_candidate_tempdir_list", lambda: [str(tmp_path / "absent")])
    with closing(rqlited.connect(hosts(node.start()))) as db:
        cursor = spooling(db).execute(LARGE.format("i"))
        assert db.execute("SELECT 1").fetchall() == [(1,)]
        assert [number for number, _ in cursor] == list(range(1, 2001))


@pytest.mark.parametrize("options", [{"yield_per": 10}, {"isolation_level": "AUTOCOMMIT"}], ids=lambda options: next(iter(options)))
def test_a_result_of_sqlalchemy_outlasts_its_stream(node, options):
    engine = sa.create_engine("rqlited://" + hosts(node.start()))
    with engine.connect().execution_options(**options) as connection:
        result = connection.execute(sa.text(LARGE.format("i")))
        node.kill()
        assert [number for number, _ in result] == list(range(1, 2001))
    engine.dispose()
