# SPDX-License-Identifier: MIT
"""The test database. A cluster has one database, so the test runner needs a cluster of its own, which it empties.

Addresses do not show which cluster they reach, so two independent checks protect other clusters:

- The test cluster's ID must differ from that of every NAME in DATABASES.
- It must be empty, or carry the mark that an earlier test run put on it while it was empty. The mark is an
  application_id derived from the cluster ID, so it is not valid in a copy of the database.

If a NAME cannot be identified, the first check is incomplete, and only an empty cluster is accepted.

Django redirects only the aliases that the tests declare. The others keep their NAME, so they are read-only during tests.
"""
import re
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from types import FrameType
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.db import NotSupportedError, connections
from django.db.backends.sqlite3 import creation

import rqlited

from .._transport import BlockingTransport, run_blocking
from ._settings import WHOLE_URLS, client_options

# Virtual tables come first, because dropping one also drops its shadow tables.
_OBJECTS = """SELECT type, name FROM sqlite_master WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite!_%' ESCAPE '!'
              ORDER BY rootpage > 0"""

# The test runner overwrites each NAME with its TEST["NAME"], so both kinds are remembered.
_configured: dict[tuple[str, str], set[int]] = {}  # cluster IDs, by alias and NAME
_test_urls: set[str] = set()
_test_aliases: dict[int, str] = {}  # by cluster ID


def _identify(options: rqlited.Options) -> list[set[int]]:
    return list(run_blocking(BlockingTransport(replace(options, any_cluster=True)).identify()).values())


def _mark(cluster_id: int) -> int:
    return cluster_id % (2**31 - 1) + 1


def _tests_are_running() -> bool:
    """Test runners set up Django's test environment. Without one, as in `python -m unittest`, only the stack shows a test case."""
    test_cases = sys.modules.get("django.test.testcases")
    if not test_cases:
        return False
    if hasattr(getattr(sys.modules.get("django.test.utils"), "_TestState", None), "saved_data"):
        return True
    frame: FrameType | None = sys._getframe()
    while frame and frame.f_globals is not vars(test_cases):
        frame = frame.f_back
    return frame is not None


def is_protected(url: str) -> bool:
    """Whether a write to this URL would be that of a test, outside its test cluster."""
    return url not in _test_urls and _tests_are_running()


class DatabaseCreation(creation.DatabaseCreation):
    def _refusal(self, reason: str) -> ImproperlyConfigured:
        return ImproperlyConfigured(f"Refusing to use DATABASES[{self.connection.alias!r}]['TEST']['NAME'], whose tables the "
                                    f"test runner would drop: {reason}. Nothing was changed. Set it to a separate, empty cluster.")

    def _get_test_db_name(self) -> str:
        return self.connection.settings_dict["TEST"]["NAME"] or ""

    def _clone_test_db(self, suffix: str, verbosity: int, keepdb: bool = False) -> None:
        raise NotSupportedError("A cluster has one database, so tests cannot run in parallel. Use --parallel=1.")

    def set_as_test_mirror(self, primary_settings_dict: dict[str, Any]) -> None:
        self.connection.close()  # a query during an import has connected to NAME
        super().set_as_test_mirror(primary_settings_dict)
        self.connection.settings_dict.setdefault(WHOLE_URLS, {}).update(primary_settings_dict.get(WHOLE_URLS, {}))

    def _identify_test_cluster(self, url: str) -> int:
        """Every host counts, because a connection can fail over to any of them."""
        if not url:
            raise self._refusal("it is not set")
        if re.search(r":\d+/?_gw\d+$", url):  # pytest-django appends the name of the worker
            raise NotSupportedError("A cluster has one database, so tests cannot run in parallel. Run pytest without -n.")
        hosts = _identify(client_options(self.connection.settings_dict, url))
        if not all(hosts):
            raise self._refusal("one of its hosts is unreachable, or denies the permission 'query'")
        cluster_id, *others = set().union(*hosts)
        if others:
            raise self._refusal("its hosts belong to different clusters")
        for connection in (*connections.all(), self.connection):
            settings = connection.settings_dict
            key = connection.alias, settings["NAME"]
            if isinstance(connection.creation, DatabaseCreation) and key not in _configured and settings["NAME"] not in _test_urls:
                _configured[key] = set().union(*_identify(client_options(settings, settings["NAME"])))
        for (alias, _), ids in _configured.items():
            if cluster_id in ids:
                raise self._refusal(f"it reaches the same cluster as DATABASES[{alias!r}]['NAME']")
        return cluster_id

    @contextmanager
    def _transaction(self, url: str) -> Iterator[rqlited.Connection]:
        """What is checked in this transaction still holds when it commits."""
        options = replace(client_options(self.connection.settings_dict, url), foreign_keys=False, level="WEAK")
        with self.connection.wrap_database_errors, closing(rqlited.connect(**vars(options))) as db, db:
            db.execute("BEGIN IMMEDIATE")
            yield db

    def _drop_all(self, db: rqlited.Connection) -> None:
        for kind, name in db.execute(_OBJECTS).fetchall():
            db.execute(f"""DROP {kind} IF EXISTS "{name.replace('"', '""')}" """)

    def _check_contents(self, db: rqlited.Connection, cluster_id: int) -> bool:
        """Return whether an earlier test run has left tables."""
        if not db.execute(_OBJECTS).fetchall():
            return False
        if db.execute("PRAGMA application_id").fetchone() != (_mark(cluster_id),):
            raise self._refusal("it has tables that no test run created")
        for (alias, _), ids in _configured.items():
            if not ids:
                raise self._refusal(f"it has tables, and may be the cluster of DATABASES[{alias!r}]['NAME'], "
                                    "which is unreachable or denies the permission 'query'")
        return True

    def _create_test_db(self, verbosity: int, autoclobber: bool, keepdb: bool = False) -> str:
        url = self._get_test_db_name()
        cluster_id = self._identify_test_cluster(url)
        if (owner := _test_aliases.setdefault(cluster_id, self.connection.alias)) != self.connection.alias:
            raise self._refusal(f"the tests of {owner!r} use it, and TEST['MIRROR'] is not set")
        if not (autoclobber or keepdb):
            with self._transaction(url) as db:
                has_tables = self._check_contents(db, cluster_id)
            question = f"The test cluster of {self.connection.alias!r} has tables from another test run. Enter 'yes' to drop them: "
            if has_tables and input(question) != "yes":
                self.log("The tests were not run.")
                sys.exit(1)
        with self._transaction(url) as db:
            if self._check_contents(db, cluster_id) and not keepdb:
                self._drop_all(db)
            db.execute(f"PRAGMA application_id = {_mark(cluster_id)}")
        _test_urls.add(url)
        return url

    def _destroy_test_db(self, test_database_name: str, verbosity: int) -> None:
        cluster_id = self._identify_test_cluster(test_database_name)
        with self._transaction(test_database_name) as db:
            if db.execute("PRAGMA application_id").fetchone() != (_mark(cluster_id),):
                raise self._refusal("it no longer carries the mark of a test run")
            self._drop_all(db)
            db.execute("PRAGMA application_id = 0")
        _test_aliases.pop(cluster_id, None)
