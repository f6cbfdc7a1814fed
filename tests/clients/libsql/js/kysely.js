import assert from "node:assert/strict";
import { LibsqlDialect } from "@libsql/kysely-libsql";
import { Kysely } from "kysely";
import { config, item } from "./common.js";

const db = new Kysely({ dialect: new LibsqlDialect(config) });

const row = await db.transaction().execute((tx) => tx.insertInto("items").values(item).returningAll().executeTakeFirst());
assert.deepEqual({ ...row, data: Buffer.from(row.data) }, { id: 1n, ...item });
await assert.rejects(db.transaction().execute(async (tx) => {
  assert.equal((await tx.deleteFrom("items").executeTakeFirst()).numDeletedRows, 1n);
  throw new Error("roll back");
}), /roll back/);
await assert.rejects(db.insertInto("items").values(item).execute(), { code: "SQLITE_CONSTRAINT" });
assert.deepEqual((await db.introspection.getTables()).map((t) => [t.name, t.columns.length]), [["items", 4]]);
await db.destroy();
