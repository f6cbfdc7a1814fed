// Reads a row FOR UPDATE, pauses until a line arrives, and then tries to store the value plus one.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createClient } from "@libsql/client";
import { failoverFetch } from "rqlited";

const db = createClient({ url: "http://rqlited", fetch: failoverFetch([process.env.DATABASE_URL]) });
const holders = [];
for (const id of [1, 2, 3, 4]) {
  const tx = await db.transaction("deferred");
  if (id % 2) await tx.executeMultiple("ROLLBACK; BEGIN ISOLATION LEVEL READ COMMITTED");
  const { rows } = await tx.execute({ sql: "SELECT n FROM t WHERE id = ? FOR UPDATE", args: [id] });
  const write = () => tx.execute({ sql: "UPDATE t SET n = ? WHERE id = ?", args: [rows[0].n + 1, id] });
  if (id <= 2) await write();
  holders.push({ tx, write: id > 2 && write });
}
console.log("paused");
await once(process.stdin, "data");
for (const { tx, write } of holders) {
  if (write) await assert.rejects(write(), { code: "SQLITE_BUSY" });
  await assert.rejects(tx.commit(), { code: "SQLITE_BUSY" });
}
process.exit(0);
