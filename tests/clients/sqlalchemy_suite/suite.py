"""SQLAlchemy's suite, with the adjustments that requirements.py cannot express."""
import pytest
from sqlalchemy.testing import suite
from sqlalchemy.testing.suite import *  # noqa: F403


@pytest.fixture(autouse=True)
def skip_schema_variants(request):
    """Some tests use a second schema without requiring the feature."""
    parameters = request.node.callspec.params if hasattr(request.node, "callspec") else {}
    if parameters.get("use_schema") or parameters.get("use_schema_fixture"):
        pytest.skip("a cluster has one database, and cannot ATTACH files")


class ServerSideCursorsTest(suite.ServerSideCursorsTest):
    def _is_server_side(self, cursor):
        """The original knows only SQLAlchemy's own drivers."""
        return cursor.stream
