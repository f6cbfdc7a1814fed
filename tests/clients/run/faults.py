"""faults.py FIRST_SEED COUNT: makes random C API calls on three connections while leaders crash, messages are lost and leases expire.

Each seed is one script. A call that is refused needs a documented reason, and serial_order.py checks all others.
The parent process causes the faults: each line of output is a command for it, to which it responds with the number of faults so far.
"""
import json
import sys
from collections import Counter
from contextlib import closing
from dataclasses import dataclass
from random import Random

from call_scripts import QUERIES, SETUP, WRITES, Caller, Statement, take_turns
from capi import BUSY, BUSY_SNAPSHOT, DONE, IOERR, OK, ROW, Connection, lib, observe
from serial_order import CONTENTS, Call, SerialOrder, Transaction

PATH = "app.db"
LOCKING = [*WRITES, "BEGIN IMMEDIATE"]
TARGETS = ["COMMIT", "COMMIT|RELEASE|ROLLBACK", "BEGIN|SAVEPOINT", "INSERT|UPDATE|DELETE", "[A-Z]{5}"]
MOMENTS = ["before", "during", "after", "after"]
EFFECTS = ["disconnect"] * 40 + ["kill"] * 4 + ["outage"]
COMMIT_EFFECTS = ["disconnect"] * 3 + ["kill"] * 2 + ["outage"]
FAULT_RATE, EXPIRY_RATE = 0.06, 0.04
WAIT_MS, ATTEMPTS = 600_000, 100


def command(*words: object) -> int:
    print(json.dumps(words), flush=True)
    return int(sys.stdin.readline())


def run_when_available(db: Connection, sql: str) -> list[tuple]:
    for _ in range(ATTEMPTS):
        if (result := db.run(sql))[0] != IOERR:
            break
        command("reconnect")
    assert result[0] == OK, f"{sql}: {lib.sqlite3_errmsg(db.handle)}"
    return result[1]


@dataclass(eq=False)
class Recorded(Statement):
    read: Call | None = None  # the first step of a query


class Client(Caller[Recorded]):
    def __init__(self, name: str, script: "Script") -> None:
        super().__init__(Connection(PATH), script.random, script.clients)
        self.name, self.script = name, script
        self.transaction: Transaction | None = None
        self.tried_to_write = self.has_lock = False  # in that transaction
        self.may_be_stale = False  # there may have been a commit since the snapshot began

    def compile(self, sql: str) -> Recorded:
        for _ in range(ATTEMPTS):
            if (prepared := self.db.prepare(sql))[0] != IOERR:
                break
            self.script.end_outage()
        assert prepared[0] == OK, f"{sql}: {lib.sqlite3_errmsg(self.db.handle)}"
        return Recorded(sql, [prepared[1]])

    def has_snapshot(self) -> bool:
        return any(each.sql in QUERIES for each in self.unfinished("FROM"))

    def perform(self, function: str, statement: Recorded, arguments: tuple) -> int:
        continues, keeps_snapshot = statement.is_unfinished(), self.has_snapshot()
        was_open, rowid = self.in_transaction(), lib.sqlite3_last_insert_rowid(self.db.handle)
        result = code, row, autocommit, _ = observe(self.db, function, statement.handles[0], *arguments)
        if function == "bind_int" or (function != "step" and not continues):
            return code
        message = "" if code in (OK, ROW, DONE) else lib.sqlite3_errmsg(self.db.handle).decode()
        self.script.note(f"{self.name} {function} {statement.sql} [{statement.parameter}]: {result} {message}")
        call = Call("step" if function == "step" else "reset", statement, statement.parameter, rowid, result)
        refused = code in (BUSY, BUSY_SNAPSHOT, IOERR)
        if statement.sql in QUERIES and not refused:
            assert not message, "a query fails"
            statement.read = statement.read if continues and statement.read else call
            statement.read.rows += [row] if code == ROW else []
            statement.read.is_read_to_end = code == DONE
        if statement.sql in QUERIES and continues:
            assert not refused, "an unfinished query fails"
            return code
        if not self.transaction:
            self.transaction = Transaction(self.name, len(self.script.log), len(self.script.ended), keeps_snapshot)
            self.may_be_stale &= keeps_snapshot
        self.tried_to_write |= statement.sql in LOCKING
        if refused:
            self.check_refusal(statement.sql, code, message, ends_transaction=was_open and bool(autocommit))
            self.transaction.in_doubt = call if "may have been applied" in message else None
        else:
            self.transaction.calls.append(call)
            self.has_lock |= statement.sql in LOCKING
        if autocommit and not self.unfinished("RETURNING"):
            self.end(self.transaction)
        return code

    def check_refusal(self, sql: str, code: int, message: str, ends_transaction: bool) -> None:
        self.script.counts["in doubt" if "may have been applied" in message else str(code)] += 1
        assert not ends_transaction or (code == IOERR and sql.startswith(("COMMIT", "RELEASE"))), "the error ends the transaction"
        if code == IOERR:
            assert "may have been applied" in message or "was not applied" in message, "the error leaves its outcome open"
            self.script.end_outage()
        elif code == BUSY:
            assert self.has_lock or sql in LOCKING, "a reader waits for a lock"
            if not self.lock_holders():
                self.script.outwait_abandoned_lease()
        else:
            assert self.may_be_stale, "nothing was committed since its snapshot"

    def lock_holders(self) -> list["Client"]:
        return [other for other in self.script.clients if other is not self and other.has_lock]

    def end(self, transaction: Transaction) -> None:
        if self.tried_to_write:
            transaction.contents = run_when_available(self.script.observer, CONTENTS)
            self.script.note(f"contents: {b' '.join(b':'.join(value or b'' for value in row) for row in transaction.contents).decode()}")
        if self.has_lock or transaction.in_doubt:
            self.script.counts["commits past a lock"] += bool(self.lock_holders())
            for client in self.script.clients:
                client.may_be_stale = True  # its own commit counts if a fault loses the snapshot that follows it
        self.script.ended.append(transaction)
        self.transaction, self.tried_to_write, self.has_lock = None, False, False

    def outwait_lease(self) -> None:
        """Writes as soon as the server has taken the lease from its holder."""
        self.script.note(f"{self.name} waits for the lease")
        lib.sqlite3_busy_timeout(self.db.handle, WAIT_MS)
        self.execute(self.random.choice(LOCKING))
        lib.sqlite3_busy_timeout(self.db.handle, 0)


class Script:
    def __init__(self, seed: int, observer: Connection, counts: Counter) -> None:
        self.random, self.observer, self.counts = Random(seed), observer, counts
        self.fault_random = Random(f"faults {seed}")  # so that the faults do not depend on results
        self.log: list[str] = []
        self.ended: list[Transaction] = []
        self.faults_before, self.had_outage = command("reconnect"), False  # since the lease was last known to be free
        while any(observer.run(sql)[0] != OK for sql in ["BEGIN IMMEDIATE", *SETUP[1:]]):
            assert lib.sqlite3_errcode(observer.handle) == IOERR, lib.sqlite3_errmsg(observer.handle)
            observer.run("ROLLBACK")
        self.clients: list[Client] = []
        self.clients += [Client(name, self) for name in "ABC"]

    def note(self, text: str) -> None:
        self.log.append(f"{len(self.log) + 1:3} {text}")

    def end_outage(self) -> None:
        self.had_outage = True
        command("reconnect")

    def outwait_abandoned_lease(self) -> None:
        """After a lost message, the lease may belong to a transaction that no client continues."""
        faults = command("reconnect")
        assert faults > self.faults_before or self.had_outage, "no other connection is writing"
        self.faults_before, self.had_outage = faults, False
        self.counts["abandoned leases"] += 1
        for sql in "begin immediate", "rollback":  # in lower case, which no fault targets
            run_when_available(self.observer, sql)

    def plan_faults(self) -> None:
        """A second fault hits one of the next requests, such as a retry or a replay."""
        chance = self.fault_random
        target = chance.choice(TARGETS)
        faults = [(target, chance.choice(MOMENTS), chance.choice(COMMIT_EFFECTS if target == "COMMIT" else EFFECTS), 0)]
        if chance.random() < 0.3:
            faults.append((TARGETS[-1], chance.choice(MOMENTS), chance.choice(EFFECTS), chance.randrange(4)))
        self.note(f"next faults: {faults}")
        command("plan", *faults)

    def run(self) -> None:
        for client in take_turns(self.clients, self.random):
            if self.fault_random.random() < FAULT_RATE:
                self.plan_faults()
            if self.fault_random.random() < EXPIRY_RATE and client.lock_holders():
                client.outwait_lease()
            client.act()
        for client in self.clients:
            client.finish()
            client.execute("ROLLBACK")
        command("plan")
        command("reconnect")
        for client in self.clients:
            assert lib.sqlite3_close(client.db.handle) == OK
        contents = run_when_available(self.observer, CONTENTS)
        self.ended.append(Transaction("the observer", len(self.log), len(self.ended), False, contents=contents))
        with closing(SerialOrder()) as order:
            for transaction in self.ended:
                order.add(transaction)
            self.counts["commits"] += len(order.states) - 1


def main(first: int, count: int) -> None:
    observer, counts = Connection(PATH), Counter[str]()
    lib.sqlite3_busy_timeout(observer.handle, WAIT_MS)
    for seed in range(first, first + count):
        command("start", seed)
        script = Script(seed, observer, counts)
        try:
            script.run()
        except AssertionError as error:
            command("fail", "\n".join([*script.log, str(error)]))
            raise
    command("finish", counts)


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]))
