"""A sole voter uploads its last writes when it stops [backup#automatic-backups]."""
import threading

import pytest

import buckets
from test_backups import config, fill, values_in, wait_backed_up  # noqa: F401 (config is a fixture)


@pytest.fixture
def s3():
    bucket = buckets.S3(buckets.S3Double())
    yield bucket
    bucket.close()
    bucket.server.close()


@pytest.mark.quick
@pytest.mark.parametrize("mode", ["full", "incremental"])
def test_a_restore_has_the_writes_before_each_stop(mode, s3, config, node, make_node):  # noqa: F811
    path = config(s3, mode=mode, interval="1h")
    for n in 1, 2:
        fill(node.start("-auto-backup", path), n)
        assert "lacks the last writes" not in node.stop().log()
    assert make_node().start("-auto-restore", path).query("SELECT v FROM t") == [[1], [2]]


def stop_after_a_mistake(node, config, s3, **options):  # noqa: F811
    fill(node.start("-auto-backup", config(s3, **options)), "precious")
    wait_backed_up(node)
    node.stop().start("-auto-backup", config(s3, interval="1h", **options)).execute("DELETE FROM t")
    return node.stop().log()


def test_a_stop_keeps_the_backup_that_it_replaces(s3, config, node, directory):  # noqa: F811
    assert "before-stop" in stop_after_a_mistake(node, config, s3)
    assert values_in(s3.get(), directory) == []
    for value in 1, 2:
        fill(node.start("-auto-backup", config(s3, interval="1h")), value)
        node.stop()
    assert values_in(s3.get(s3.name + ".before-stop"), directory) == ["precious"]
    wait_backed_up(node.start("-auto-backup", config(s3)))  # a scheduled round finds nothing new
    node.stop().start("-auto-backup", config(s3, interval="1h")).execute("DELETE FROM t")
    node.stop()
    assert values_in(s3.get(s3.name + ".before-stop"), directory) == [1, 2]


@pytest.mark.exhaustive
@pytest.mark.parametrize("options", [{}, {"no_read_back": True}], ids=["refused", "no_read_back"])
def test_a_stop_that_cannot_copy_the_backup_leaves_it_alone(s3, config, node, directory, options):  # noqa: F811
    s3.fault = lambda q, pass_on: buckets.s3_error(403, "AccessDenied") if ".before-stop" in q.path else pass_on()
    assert "lacks the last writes" in stop_after_a_mistake(node, config, s3, **options)
    assert values_in(s3.get(), directory) == ["precious"]


def test_a_node_without_writes_uploads_nothing(s3, config, node):  # noqa: F811
    node.start("-auto-backup", config(s3, interval="1h")).stop()
    assert not s3.seen


@pytest.mark.parametrize("fault", ["refuses", "hangs"])
def test_a_failing_store_does_not_prevent_the_stop(fault, s3, config, node):  # noqa: F811
    released = threading.Event()
    s3.fault = lambda q, pass_on: (fault == "hangs" and not released.wait()) or buckets.s3_error(403, "AccessDenied")
    fill(node.start("-auto-backup", config(s3, interval="1h")), 1)
    try:
        assert "lacks the last writes" in node.stop().log()
    finally:
        released.set()
