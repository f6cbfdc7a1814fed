"""Clients with transactions of several requests on a Cluster (chaos.py), and the judgement of what they were told.

They do as [http-api#transaction-tokens] says: a request without an answer is sent again, to any node, until there is one.  So
in the end every transaction is known to have committed or not, and the database has to agree with each.
"""
import collections
import contextlib
import http.client
import json
import random
import threading

from chaos import OP_TIMEOUT, SEED
from conftest import wait_until
from serialize import Transaction, check_serializable

ACCOUNTS, BALANCE, SHIFTS = 6, 100, 2
# Of each two tables, for a read is not run again at COMMIT while its table is unchanged.
SCHEMA = ["CREATE TABLE lists0(k INTEGER PRIMARY KEY, v TEXT) WITHOUT ROWID",
          "CREATE TABLE lists1(k INTEGER PRIMARY KEY, v TEXT)",
          *["CREATE TABLE accounts%d(id INTEGER PRIMARY KEY, balance INTEGER)" % i for i in range(2)],
          *["INSERT INTO accounts%d VALUES(%d, %d)" % (i % 2, i, BALANCE) for i in range(ACCOUNTS)],
          "CREATE TABLE transfers(id INTEGER PRIMARY KEY, name TEXT)",
          "CREATE TABLE doctors(shift INTEGER, doctor INTEGER, on_call INTEGER)",
          *["INSERT INTO doctors VALUES(%d, %d, 1)" % (s, d) for s in range(SHIFTS) for d in range(2)]]
READ_COMMITTED = "BEGIN ISOLATION LEVEL READ COMMITTED"


class Ended(Exception):
    """Nothing of the transaction was done."""


def send(node, name, statements, hang_up=False):
    """(200, the answer), (409, "conflict" or "lost"), or None: send it again."""
    try:
        with contextlib.closing(node.connect(OP_TIMEOUT)) as c:
            c.request("POST", "/db/request?timeout=%ds&tx=%s" % (OP_TIMEOUT // 4, name), json.dumps(statements),
                      {"Content-Type": "application/json"})
            if hang_up:
                return None
            r = c.getresponse()
            status, text = r.status, r.read().decode("utf-8")
    except (OSError, http.client.HTTPException):
        return None
    if status == 409 and text.startswith(("transaction conflict", "transaction lost")):
        return 409, "conflict" if text.startswith("transaction conflict") else "lost"
    assert status in (200, 503), (node.incarnation, name, statements, status, text)
    answer = json.loads(text) if status == 200 else {"error": text}
    return None if "error" in answer else (200, answer)


def single(result, default=None):
    return result["values"][0][0] if result.get("values") else default


class Transactor(threading.Thread):
    """One transaction after the other, all of one kind: a method's name."""

    def __init__(self, work, name, kind):
        super().__init__(daemon=True, name=name)
        self.work, self.kind = work, kind
        self.rand = random.Random("%d %s" % (SEED, name))
        self.tx, self.n, self.node, self.wrong, self.begin = "new", 0, None, None, None
        self.counts = collections.Counter()

    def run(self):
        try:
            while not self.work.over.wait(0.01 * self.rand.random()):
                self.tx, self.n = "new", self.n + 1
                try:
                    self.begin = self.rand.choice(self.work.begins)
                    if self.begin:
                        self.open()
                    getattr(self, self.kind)("%s-%d" % (self.name, self.n))
                    self.counts[self.kind] += 1
                except Ended as e:
                    self.counts[str(e)] += 1
        except Exception as e:  # pylint: disable=broad-except
            self.wrong = e

    def open(self):
        """Some holders die, and some return after the lease or their locks have expired."""
        self.ask(self.begin)
        if self.begin == "BEGIN LOCKING" and self.rand.random() < 0.3:
            self.ask("SELECT v FROM lists1 WHERE k = %d /* FOR UPDATE */" % (len(self.work.history) // 25))
        luck = self.rand.random()
        if luck < 0.02:
            raise Ended("died")
        if luck < 0.04:
            self.work.over.wait(0.6)
            self.counts["paused"] += 1

    def locking(self, sql):
        """At READ COMMITTED, a query is serializable if it locks its rows, or the transaction has written them."""
        return sql + " FOR UPDATE" * (self.begin == READ_COMMITTED)

    def insist(self, statements):
        """Some answers are lost on purpose: the client hangs up at once, or does not hear what it is told."""
        unheard, hung_up = None, False
        while not self.work.abandoned.is_set():
            luck = self.rand.random() if self.tx != "new" else 1
            hung_up |= luck < 0.04
            if self.node is None or self.rand.random() < 0.05:  # mostly it stays with who has answered
                self.node = self.rand.choice(self.work.cluster.up() or self.work.cluster.nodes)
            answer = send(self.node, self.tx, statements, hang_up=luck < 0.04)
            if answer and luck >= 0.1:
                return answer, unheard, hung_up
            unheard = unheard or answer
            if not answer and luck >= 0.04 or statements[-1] == "COMMIT":
                self.node = None
            self.counts["COMMIT again" if statements[-1] == "COMMIT" else "again"] += 1
            self.work.abandoned.wait(0 if luck < 0.1 else 0.02)
        raise Ended("abandoned")

    def ask(self, *statements, writes=False):
        """Their results.  writes: they end with the COMMIT of something, so the answer stands for good."""
        answer, unheard, hung_up = self.insist(statements)
        if unheard and (writes or unheard[0] == answer[0] == 200):
            assert unheard == answer or unheard[0] == answer[0] == 409, (self.tx, statements, unheard, answer)
        if writes:
            self.work.commits.append((self.tx, statements, answer))
        if answer[0] == 409:
            raise Ended(answer[1])
        results = answer[1]["results"]
        assert ("tx" in answer[1]) == (statements[-1] not in ("COMMIT", "ROLLBACK")), (statements, answer)
        self.tx = answer[1].get("tx")
        if any("error" in r for r in results):  # a read is given up when its client leaves
            assert hung_up and not writes, (statements, results)
            if self.tx:
                self.insist(["ROLLBACK"])
            raise Ended("interrupted")
        assert len(results) == len(statements), (statements, results)
        return results

    def lists(self, name):
        t = Transaction(name)
        self.work.history.append(t)
        first = len(self.work.history) // 25  # keys come and go, so that lists stay short
        steps, writes = self.rand.randrange(2, 5), False
        for step in range(steps):
            last = step == steps - 1
            ops = [(self.rand.choice(["read", "append"]), first + self.rand.randrange(6), "%s.%d.%d" % (name, step, i))
                   for i in range(self.rand.randrange(0 if last else 1, 3))]
            own = {op[1] for op in t.ops if op[0] == "append"}
            statements = [[(str if k in own else self.locking)("SELECT v FROM lists%d WHERE k = ?" % (k % 2)), k] if what == "read" else
                          ["INSERT INTO lists%d VALUES(?, ?) ON CONFLICT DO UPDATE SET v = v || ' ' || excluded.v" % (k % 2), k, v]
                          for what, k, v in ops]
            end = [] if not last else ["ROLLBACK"] if self.rand.random() < 0.1 else ["COMMIT"]
            appends = [op for op in ops if op[0] == "append"]
            writes |= bool(appends)
            try:
                results = self.ask(*statements, *end, writes=writes and end == ["COMMIT"])
            except Ended:
                t.ops += appends
                raise
            t.ops += [op if op[0] == "append" else ("read", op[1], single(r, "").split()) for op, r in zip(ops, results)]
        t.committed = end == ["COMMIT"]

    def balance(self, account):
        return single(self.ask([self.locking("SELECT balance FROM accounts%d WHERE id = ?" % (account % 2)), account])[0])

    def transfer(self, name):
        """The client does the sums, so an update that is lost makes or destroys money."""
        a, b = self.rand.sample(range(ACCOUNTS), 2)
        has = {a: self.balance(a), b: self.balance(b)}
        amount = self.rand.randint(0, has[a])
        take, give = [["UPDATE accounts%d SET balance = ? WHERE id = ?" % (i % 2), has[i] + by, i]
                      for i, by in ((a, -amount), (b, amount))]
        told = self.ask(take, ["INSERT INTO transfers(name) VALUES(?)", name])[1]["last_insert_id"]
        self.ask(give, "COMMIT", writes=True)
        self.work.transfers.append([told, name])

    def audit(self, name):
        balances = [self.balance(i) for i in self.rand.sample(range(ACCOUNTS), ACCOUNTS)]
        assert sum(balances) == ACCOUNTS * BALANCE, (name, balances)
        try:
            self.ask("COMMIT")
        except Ended as e:
            assert str(e) != "conflict", "%s has only read" % name
            raise

    def doctor(self, name):
        """Leaves if the other is on call, who does the same in another row."""
        shift, me = self.rand.randrange(SHIFTS), self.rand.randrange(2)
        on_call = single(self.ask([self.locking("SELECT count(*) FROM doctors WHERE shift = ? AND on_call"), shift])[0])
        assert on_call > 0, "%s finds nobody on call" % name
        self.ask(["UPDATE doctors SET on_call = ? WHERE shift = ? AND doctor = ?", int(on_call < 2), shift, me])
        self.ask("COMMIT")


class Work:
    """Transactors on a cluster."""
    KINDS = ["lists"] * 4 + ["transfer"] * 2 + ["audit"] + ["doctor"] * 2

    def __init__(self, cluster, begins=(None,)):
        """Each transaction starts with one of begins, or None."""
        print("SEED=%d" % SEED)  # shown when the test fails
        self.cluster, self.begins = cluster, begins
        self.over, self.abandoned = threading.Event(), threading.Event()
        self.history, self.transfers = [], []
        self.commits = []  # (name, statements, answer)
        cluster.wait_leader().write(*SCHEMA)
        self.clients = [Transactor(self, "%s%d" % (kind, i), kind) for i, kind in enumerate(self.KINDS)]
        for c in self.clients:
            c.start()

    def count(self, what):
        for c in self.clients:
            if c.wrong:
                raise c.wrong
        return sum(c.counts[what] for c in self.clients)

    def wait_for(self, n, *whats):
        """n more of each."""
        goals = {what: self.count(what) + n for what in whats}
        wait_until(lambda: all(self.count(what) >= goal for what, goal in goals.items()), "%d of %s" % (n, whats), pause=0.01)

    def wait_progress(self):
        self.wait_for(3, *set(self.KINDS))

    def close(self):
        self.over.set()
        self.abandoned.set()
        for c in self.clients:
            c.join()

    def finish(self):
        self.cluster.mend()
        self.wait_progress()
        self.over.set()
        wait_until(lambda: not any(c.is_alive() for c in self.clients), "an answer to every COMMIT")
        self.count("lost")
        self.commit_again()
        self.cluster.wait_same()
        self.judge(self.cluster.nodes[0])

    def commit_again(self):
        """As if they had been under way all this time: the same answer, and no effect."""
        rand = random.Random(SEED)
        for name, statements, was in rand.sample(self.commits, min(len(self.commits), 40 + len(self.commits) // 10)):
            now = wait_until(lambda n=name, s=statements: send(rand.choice(self.cluster.nodes), n, s), "an answer")
            assert now == was or now[0] == was[0] == 409, (name, statements, was, now)

    def judge(self, node):
        def rows(sql):
            return node.query(sql, params="?level=none")
        final = {k: v.split() for k, v in rows("SELECT * FROM lists0 UNION ALL SELECT * FROM lists1")}
        edges = check_serializable(self.history, final)
        print(dict(edges), dict(sum((c.counts for c in self.clients), collections.Counter())))
        assert rows("SELECT sum(balance) FROM (SELECT * FROM accounts0 UNION ALL SELECT * FROM accounts1)") == [[ACCOUNTS * BALANCE]]
        assert rows("SELECT id, name FROM transfers ORDER BY id") == sorted(self.transfers)
        assert rows("SELECT count(DISTINCT shift) FROM doctors WHERE on_call") == [[SHIFTS]]
