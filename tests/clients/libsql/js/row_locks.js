import assert from "node:assert/strict";
import { createClient } from "@libsql/client";
import { failoverFetch } from "rqlited";

const db = createClient({ url: "http://rqlited", fetch: failoverFetch([process.env.DATABASE_URL]) });
await db.executeMultiple("CREATE TABLE job (id INTEGER PRIMARY KEY, state); INSERT INTO job VALUES (1, 'new'), (2, 'new'), (3, 'new')");
const NEXT = "SELECT id FROM job WHERE state = 'new' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED";
const first = async (on, sql) => (await on.execute(sql)).rows[0][0];

const serializable = await db.transaction("deferred");
assert.equal(await first(serializable, NEXT), 1);

const tx = await db.transaction("deferred");
await tx.executeMultiple("ROLLBACK; BEGIN ISOLATION LEVEL READ COMMITTED");
assert.equal(await first(tx, NEXT), 2);
await db.execute("UPDATE job SET state = 'taken' WHERE id = 3");
assert.equal(await first(tx, "SELECT state FROM job WHERE id = 3"), "taken");
await tx.execute("UPDATE job SET state = 'done' WHERE id = 2");
await tx.commit();
await serializable.rollback();
assert.equal(await first(db, "SELECT group_concat(state) FROM job"), "new,done,taken");
