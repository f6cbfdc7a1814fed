"""The JVMs and URLs of the JDBC benchmarks."""
import os
from typing import NamedTuple

from nodes import ROOT

from .postgres import Postgres

BUILD = f"{ROOT}/build/java"
# Linux may share the CPU by session, and each PostgreSQL backend has its own.
OWN_SESSION = ["setsid"]


class Release(NamedTuple):
    name: str
    server: str
    jar: str


def command(jar: str, main: str, *arguments: object) -> list[str]:
    classpath = f"{jar}:{BUILD}/dependency/postgresql.jar:{BUILD}/test-classes"
    return [*OWN_SESSION, "java", "-XX:+UseSerialGC", "-cp", classpath, f"rqlited.jdbc.{main}", *map(str, arguments)]


def our_url(port: int, options: str = "") -> str:
    return f"jdbc:rqlited://127.0.0.1:{port}?" + "&".join(filter(None, [os.environ.get("OPTIONS"), options]))


def postgres_url(server: Postgres, port: int, options: str = "") -> str:
    return (f"jdbc:postgresql://127.0.0.1:{port}/postgres?user={server.env['PGUSER']}&password={server.env['PGPASSWORD']}"
            f"&sslmode=disable&prepareThreshold=1&reWriteBatchedInserts=true&{options}")
