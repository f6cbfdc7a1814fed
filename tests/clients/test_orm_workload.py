"""An ORM's statements at READ COMMITTED, as transactions and as single writes. Only a deadlock may abort one."""
import os
import random
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
import rqlited
from chaos import SEED
from driver_fixtures import hosts

ROUNDS, WORKERS, POSTS = int(os.environ.get("ROUNDS", "100")), 6, 8
KEY = "id INTEGER PRIMARY KEY AUTOINCREMENT"
POST = "post REFERENCES post DEFERRABLE INITIALLY DEFERRED"
SCHEMA = f"""CREATE TABLE post({KEY}, title, views DEFAULT 0, changed);
    CREATE TABLE comment({KEY}, {POST}, body, created DEFAULT CURRENT_TIMESTAMP); CREATE INDEX comment_post ON comment(post);
    CREATE TABLE tag({KEY}, name TEXT UNIQUE);
    CREATE TABLE post_tag({KEY}, {POST}, tag, UNIQUE(post, tag));
    CREATE TABLE session(key TEXT PRIMARY KEY, data, expires); CREATE INDEX session_expires ON session(expires);
    CREATE TABLE job(id INTEGER PRIMARY KEY, state DEFAULT 'new'); CREATE INDEX job_state ON job(state);
    CREATE TABLE audit(id INTEGER PRIMARY KEY, job);
    CREATE TRIGGER job_done AFTER UPDATE ON job BEGIN INSERT INTO audit(job) VALUES(new.id); END;
    CREATE TABLE cache(key PRIMARY KEY, value) WITHOUT ROWID;""" + "INSERT INTO post DEFAULT VALUES;" * POSTS

Run = Callable[..., list[tuple]]


def comment(run: Run, rand: random.Random, post: int) -> None:
    run("INSERT INTO comment(post, body) VALUES" + ", ".join([f"({post}, 'text')"] * rand.choice([1, 1, 3])) + " RETURNING id")
    run("SELECT count(*) FROM comment WHERE post = ?", post)


def delete_comments(run: Run, _: random.Random, post: int) -> None:
    ids = run("SELECT id FROM comment WHERE post = ? ORDER BY id DESC LIMIT 2", post)
    run(f"DELETE FROM comment WHERE id IN ({', '.join(str(key) for key, in ids)})")


def save(run: Run, rand: random.Random, post: int) -> None:
    run("SELECT * FROM post WHERE id = ?", post)
    run("UPDATE post SET title = ?, changed = datetime() WHERE id = ?", rand.random(), post)


def count_view(run: Run, _: random.Random, post: int) -> None:
    run("UPDATE post SET views = views + 1 WHERE id = ?", post)


def count_locked_view(run: Run, _: random.Random, post: int) -> None:
    [(views,)] = run("SELECT views FROM post WHERE id = ? FOR UPDATE", post)
    run("UPDATE post SET views = ? WHERE id = ?", views + 1, post)


def get_or_create_tag(run: Run, rand: random.Random, _: int) -> None:
    name = str(rand.randrange(20))
    if run("SELECT id FROM tag WHERE name = ? LIMIT 21", name):
        return
    run("SAVEPOINT s")
    try:
        run("INSERT INTO tag(name) VALUES(?) RETURNING id", name)
    except rqlited.IntegrityError:
        run("ROLLBACK TO s")
    run("RELEASE s")


def delete_tag(run: Run, rand: random.Random, _: int) -> None:
    run("DELETE FROM tag WHERE name = ?", str(rand.randrange(20)))


def link(run: Run, rand: random.Random, post: int) -> None:
    run("INSERT OR IGNORE INTO post_tag(post, tag) VALUES(?, ?)", post, rand.randrange(4))


def unlink(run: Run, _: random.Random, post: int) -> None:
    run("DELETE FROM post_tag WHERE post = ?", post)


def log_in(run: Run, rand: random.Random, _: int) -> None:
    run("INSERT INTO session VALUES(?, 0, ?) ON CONFLICT DO UPDATE SET data = data + 1", str(rand.randrange(10)), rand.randrange(10))


def expire(run: Run, rand: random.Random, _: int) -> None:
    run("DELETE FROM session WHERE expires < ?", rand.randrange(5))


def enqueue(run: Run, *_: object) -> None:
    run("INSERT INTO job DEFAULT VALUES")


def run_job(run: Run, *_: object) -> None:
    for job, in run("SELECT id FROM job WHERE state = 'new' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"):
        run("UPDATE job SET state = 'done' WHERE id = ?", job)


def cache(run: Run, rand: random.Random, post: int) -> None:
    run(rand.choice(["DELETE FROM cache", *[f"REPLACE INTO cache VALUES({post}, random())"] * 3]))


SINGLE = [comment, delete_comments, save, count_view, delete_tag, link, unlink, log_in, expire, enqueue, cache]
ALL = [*SINGLE, count_locked_view, get_or_create_tag, run_job]


def work(url: str, seed: int) -> Counter[str]:
    rand, counts = random.Random(seed), Counter[str]()
    with closing(rqlited.connect(url, isolation_level=None, foreign_keys=True, busy_timeout=60)) as db:
        def run(sql: str, *values: object) -> list[tuple]:
            sent.append((sql, *values))
            return db.execute(sql, values).fetchall()

        for _ in range(ROUNDS):
            sent: list[tuple] = []
            is_single = rand.random() < 0.3
            actions = [rand.choice(SINGLE)] if is_single else rand.choices(ALL, k=rand.randint(1, 3))
            try:
                if not is_single:
                    run("BEGIN ISOLATION LEVEL READ COMMITTED")
                for action in actions:
                    action(run, rand, rand.randint(1, POSTS))
                if not is_single:
                    run("COMMIT")
                counts.update(action.__name__ for action in actions)
            except rqlited.OperationalError as error:
                counts["deadlock" if "deadlock" in str(error) else f"failure: {str(error)[:80]}: {sent}"] += 1
                db.rollback()
    return counts


@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.soak)])
def test_only_deadlocks_abort_transactions(cluster, size: int) -> None:
    print(f"SEED={SEED}")
    leader = cluster.start(size, "-tx-lease-idle-timeout", "5m").leader()
    leader.execute(SCHEMA)
    with ThreadPoolExecutor(WORKERS) as pool:
        counts = sum(pool.map(work, [hosts(leader)] * WORKERS, range(SEED * WORKERS, (SEED + 1) * WORKERS)), Counter())
    print(*counts.items(), sep="\n")
    assert not [key for key in counts if key.startswith("failure")]
    assert leader.one("SELECT sum(views) FROM post") == counts["count_view"] + counts["count_locked_view"]
    assert leader.one("SELECT count(*) FROM audit") == leader.one("SELECT count(*) FROM job WHERE state = 'done'")
