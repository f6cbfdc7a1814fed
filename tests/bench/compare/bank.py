"""The schema and the operations of the application that is measured through the drivers."""
from collections.abc import Callable
from dataclasses import dataclass

from .run import series, verify

ACCOUNTS, TELLERS, BRANCHES = 200_000, 100, 10
# Each operation draws its parameters uniformly, from 1 to these limits.
RANGES = {"account": ACCOUNTS, "customer": 1000, "first": ACCOUNTS - 99, "teller": TELLERS, "branch": BRANCHES, "delta": 5000}


@dataclass(frozen=True)
class Step:
    sql: str
    columns: str = ""  # one letter each: i for an integer, t for text
    rows: int = 1


@dataclass(frozen=True)
class Operation:
    title: str
    steps: list[Step]  # several form a transaction
    writes: int = 0  # the rows that it adds to the history


ACCOUNT = Step("SELECT id, branch, balance, name FROM accounts WHERE id = :account", "iiit")
DEPOSIT = Step("UPDATE accounts SET balance = balance + :delta WHERE id = :account")
OPERATIONS = {
    "point": Operation("Point read", [ACCOUNT]),
    "page": Operation("Page of 100 rows", [
        Step("SELECT id, branch, balance, name FROM accounts WHERE id >= :first ORDER BY id LIMIT 100", "iiit", 100)]),
    "insert": Operation("`INSERT … RETURNING`", [Step("INSERT INTO history(account, delta) VALUES(:account, 0) RETURNING id", "i")], 1),
    "reads": Operation("Transaction of three reads", [
        ACCOUNT, Step("SELECT balance FROM tellers WHERE id = :teller", "i"),
        Step("SELECT balance FROM branches WHERE id = :branch", "i")]),
    "save": Operation("Read, insert and update", [
        ACCOUNT, Step("INSERT INTO history(account, delta) VALUES(:account, :delta)"), DEPOSIT], 1),
    "tpcb": Operation("TPC-B", [
        DEPOSIT, Step("SELECT balance FROM accounts WHERE id = :account", "i"),
        Step("UPDATE tellers SET balance = balance + :delta WHERE id = :teller"),
        Step("UPDATE branches SET balance = balance + :delta WHERE id = :branch"),
        Step("INSERT INTO history(account, teller, branch, delta) VALUES(:account, :teller, :branch, :delta)")], 1),
}
BATCH = Operation("Batch of 100 inserts", [Step("INSERT INTO history(account, teller, delta) VALUES(:account, :teller, 0)")] * 100, 100)


def schema(generated_id: str = "INTEGER", other_tables: int = 100) -> list[str]:
    return [
        "CREATE TABLE accounts(id INTEGER PRIMARY KEY, branch INTEGER, balance BIGINT, name TEXT)",
        "CREATE TABLE tellers(id INTEGER PRIMARY KEY, balance BIGINT)",
        "CREATE TABLE branches(id INTEGER PRIMARY KEY, balance BIGINT)",
        f"CREATE TABLE history(id {generated_id} PRIMARY KEY, account INTEGER, teller INTEGER, branch INTEGER, delta INTEGER)",
        series(ACCOUNTS) + f"INSERT INTO accounts SELECT i, 1 + i % {BRANCHES}, 0, 'customer number ' || i FROM n",
        series(TELLERS) + "INSERT INTO tellers SELECT i, 0 FROM n",
        series(BRANCHES) + "INSERT INTO branches SELECT i, 0 FROM n",
        *(f"CREATE TABLE other{i}(id INTEGER PRIMARY KEY, name TEXT UNIQUE, owner INTEGER, created TEXT)" for i in range(other_tables)),
    ]


def audit(system: str, value: Callable[[str], object], writes: int) -> None:
    """Exit unless every acknowledged write was applied, whole and once."""
    verify(f"rows of history in {system}", value("SELECT count(*) FROM history"), writes)
    for table, column in ("accounts", "account"), ("tellers", "teller"), ("branches", "branch"):
        verify(f"balance of {table} in {system}", value(f"SELECT sum(balance) FROM {table}"),
               value(f"SELECT coalesce(sum(delta), 0) FROM history WHERE {column} IS NOT NULL"))
