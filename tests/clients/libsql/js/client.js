import assert from "node:assert/strict";
import { once } from "node:events";
import { createClient } from "@libsql/client";
import { config, item } from "./common.js";

const db = createClient(config);
const insert = (name) => ({ sql: "INSERT INTO items(name) VALUES (?)", args: [name] });
const count = async (on) => (await on.execute("SELECT count(*) AS n FROM items")).rows[0].n;

let tx = await db.transaction();
const result = await tx.execute({ sql: "INSERT INTO items VALUES (NULL, :name, :big, :data) RETURNING *", args: item });
assert.deepEqual([result.rowsAffected, result.lastInsertRowid], [1, 1n]);
assert.deepEqual([result.rows[0].big, Buffer.from(result.rows[0].data)], [item.big, item.data]);
await assert.rejects(tx.execute(insert("kept")), { code: "SQLITE_CONSTRAINT" });
assert.deepEqual([await count(tx), await count(db)], [1n, 0n]);
await tx.commit();

// More distinct texts than the driver's statement cache holds, some of them concurrent.
tx = await db.transaction("deferred");
for (let i = 0; i < 40; i++) await Promise.all([tx.execute(insert(`row ${i}`)), tx.execute(`SELECT ${i}`)]);
assert.equal(await count(tx), 41n);
await tx.rollback();

await assert.rejects(db.batch([insert("undone"), insert("kept")], "write"), { code: "SQLITE_CONSTRAINT" });
await assert.rejects(db.executeMultiple("BEGIN; DELETE FROM items; SELECT nix; COMMIT"), /no such column/);
assert.equal((await db.batch(["SELECT 1", "SELECT name FROM items"], "read"))[1].rows.length, 1);
const many = await db.batch([...Array.from({ length: 500 }, (_, i) => `INSERT INTO items(name) VALUES ('${i}')`), "DELETE FROM items WHERE id > 1"]);
assert.equal(many.at(-1).rowsAffected, 500);

tx = await db.transaction();
await tx.execute(insert("before the failover"));
console.log("kill");
await once(process.stdin, "data");
for (let i = 0; i < 2; i++) await assert.rejects(tx.execute(insert("after the failover")), { code: "SQLITE_BUSY" });
await assert.rejects(tx.commit(), { code: "SQLITE_BUSY" });
assert.equal((await db.execute("UPDATE items SET big = big")).rowsAffected, 1);
