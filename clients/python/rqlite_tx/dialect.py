# SPDX-License-Identifier: MIT
"""sqlalchemy-rqlite over rqlite_tx: the URL rqlite+tx://host:4001/."""
from sqlalchemy import event, exc, pool, util
from sqlalchemy.dialects import registry
from sqlalchemy_rqlite.pyrqlite import SQLiteDialect_rqlite

import rqlite_tx


def _reject_lost_temp(dbapi_connection: object, *_: object) -> None:
    """Replace the connection only at checkout: for its current user, the name of a TEMP table must not reach a real one."""
    if getattr(dbapi_connection, "temp_lost", False):
        raise exc.DisconnectionError("the connection's TEMP objects were lost")


class Dialect(SQLiteDialect_rqlite):
    driver = "tx"
    supports_statement_cache = True

    @classmethod
    def engine_created(cls, engine: object) -> None:
        event.listen(engine, "checkout", _reject_lost_temp)

    @classmethod
    def import_dbapi(cls):
        return rqlite_tx

    @classmethod
    def get_pool_class(cls, url):
        """With sqlalchemy-rqlite's, all sessions of a thread would share one connection, and so one transaction."""
        return pool.QueuePool

    def create_connect_args(self, url):
        args, options = super().create_connect_args(url)
        util.coerce_kw_type(options, "commit_timeout", float)
        util.coerce_kw_type(options, "busy_timeout", float)
        for name in "concurrent", "transaction_temp", "implicit_commit":
            util.coerce_kw_type(options, name, bool)
        return args, dict(options, port=url.port or 4001)

    def _get_server_version_info(self, connection):
        """SQLite's, by which reflection goes."""
        try:
            answer = connection.connection.dbapi_connection._ask("GET", "/db/query?level=none&q=SELECT+sqlite_version()", None, {})
        except rqlite_tx.OperationalError as e:
            if str(e).startswith(("HTTP 401", "HTTP 403")):
                return None  # a user who may only write connects all the same, and cannot reflect anyway
            raise
        return tuple(map(int, answer["results"][0]["values"][0][0].split(".")))

    def get_isolation_level_values(self, dbapi_connection):
        return ["SERIALIZABLE", "AUTOCOMMIT"]

    def get_isolation_level(self, dbapi_connection):
        return "AUTOCOMMIT" if dbapi_connection.autocommit else "SERIALIZABLE"

    def set_isolation_level(self, dbapi_connection, level):
        dbapi_connection.autocommit = level == "AUTOCOMMIT"


# For those who have copied the package; pip makes it known by pyproject.toml.
registry.register("rqlite.tx", __name__, "Dialect")
