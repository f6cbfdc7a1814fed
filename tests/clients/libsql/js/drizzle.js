import assert from "node:assert/strict";
import { drizzle } from "drizzle-orm/libsql";
import { blob, customType, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { config, item } from "./common.js";

const int64 = customType({ dataType: () => "integer" });
const items = sqliteTable("items", { name: text(), big: int64(), data: blob({ mode: "buffer" }) });
const db = drizzle({ connection: config });
const insertAndRollBack = async (tx) => {
  await tx.insert(items).values({ name: "rolled back" });
  tx.rollback();
};

const first = { ...item, big: item.big - 16n };
await db.transaction(async (tx) => {
  assert.deepEqual(await tx.insert(items).values(first).returning(), [first]);
  await assert.rejects(tx.transaction(insertAndRollBack), /Rollback/);
});
await assert.rejects(db.transaction(insertAndRollBack), /Rollback/);
await assert.rejects(db.insert(items).values(item), (e) => e.cause.code === "SQLITE_CONSTRAINT");

// Sixteen concurrent read-modify-write transactions on one row, without retries.
await Promise.all(Array.from({ length: 16 }, () => db.transaction(async (tx) => {
  const { big } = await tx.select().from(items).get();
  await tx.update(items).set({ big: big + 1n });
})));
assert.deepEqual(await db.batch([db.select().from(items)]), [[item]]);
