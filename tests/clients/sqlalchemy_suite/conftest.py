"""Loads SQLAlchemy's pytest plugin. ../test_sqlalchemy_suite.py runs a copy of this directory."""
import pytest
from sqlalchemy.dialects import registry

# The suite selects its expectations for SQLite by the scheme of the URL.
registry.register("sqlite.rqlited", "rqlited.sqlalchemy", "Dialect")
pytest.register_assert_rewrite("sqlalchemy.testing.assertions")

from sqlalchemy.testing.plugin.pytestplugin import *  # noqa: E402, F403
