import { LibsqlDialect } from "@libsql/kysely-libsql";
import { Kysely, sql } from "kysely";
import { config } from "./common.js";

const db = new Kysely({ dialect: new LibsqlDialect(config) });

async function rebuild(on) {
  await on.schema.createTable("rebuilt").addColumn("id", "integer", (c) => c.primaryKey()).addColumn("name", "text", (c) => c.notNull()).execute();
  await sql`INSERT INTO rebuilt SELECT * FROM users`.execute(on);
  await on.schema.dropTable("users").execute();
  await on.schema.alterTable("rebuilt").renameTo("users").execute();
}

await rebuild(db);
await db.transaction().execute(rebuild);
await db.destroy();
