import assert from "node:assert/strict";
import { PrismaLibSql } from "@prisma/adapter-libsql";
import { config, item } from "./common.js";
import { PrismaClient } from "./generated/index.js";

const db = new PrismaClient({ adapter: new PrismaLibSql(config), transactionOptions: { maxWait: 120000, timeout: 120000 } });

const row = await db.$transaction((tx) => tx.items.create({ data: item })); // INSERT ... RETURNING
assert.deepEqual({ ...row, data: Buffer.from(row.data) }, { id: 1, ...item });
await assert.rejects(db.$transaction(async (tx) => {
  assert.deepEqual(await tx.items.deleteMany(), { count: 1 });
  throw new Error("roll back");
}), /roll back/);
await assert.rejects(db.items.create({ data: item }), /UNIQUE constraint failed: items.name/);
assert.deepEqual(await db.items.findMany({ take: 5 }), [row]);
await db.$disconnect();
