import assert from "node:assert/strict";
import client from "@libsql/knex-libsql";
import connect from "knex";

const knex = connect({ client, connection: { filename: process.env.DATABASE_URL }, useNullAsDefault: true });
const large = "x".repeat(1_200_000);

await knex.schema.createTable("t", (table) => table.text("a"));
assert.deepEqual(await knex("t").insert({ a: "1" }), [1]);
assert.deepEqual(await knex.transaction((tx) => tx("t").insert({ a: "2" })), [2]);
assert.equal(await knex("t").update({ a: large }), 2);
assert.deepEqual(await knex("t").select(), [{ a: large }, { a: large }]);
await knex.destroy();
