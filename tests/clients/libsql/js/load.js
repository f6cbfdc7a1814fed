// A Drizzle program under load: node load.js NODES [--seconds N] [--work MS] [--workers N] [--only KIND,KIND]
// It runs until the time is up or its input ends, and retries nothing itself. Then it compares the table `load` with
// what it was told, and prints the writes and errors of each kind as JSON. It fails if a write is lost or doubled.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { parseArgs } from "node:util";
import { eq, sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/libsql";
import { sqliteTable, text } from "drizzle-orm/sqlite-core";
import { failoverFetch } from "rqlited";

const option = (value) => ({ type: "string", default: value });
const { values: options, positionals: [nodes] } = parseArgs({
  allowPositionals: true,
  options: { seconds: option(""), work: option("30"), workers: option("2"), only: option("insert,batch,transaction") },
});
const { AUTH_TOKEN: authToken, CERTIFICATE } = process.env;
const db = drizzle({ connection: { url: CERTIFICATE ? "https://rqlited" : "http://rqlited", authToken, fetch: failoverFetch(nodes) } });
const load = sqliteTable("load", { worker: text(), id: text() });

const kinds = {
  insert: async (row) => {
    assert.deepEqual(await db.insert(load).values(row).returning(), [row]);
    assert.deepEqual(await db.select().from(load).where(eq(load.id, row.id)), [row]);
  },
  batch: (row) => db.batch([
    db.insert(load).values({ id: row.id }),
    db.update(load).set(row).where(eq(load.id, row.id)),
  ]),
  transaction: (row) => db.transaction(async (tx) => {
    await tx.insert(load).values(row);
    await setTimeout(Number(options.work));
  }),
};

let running = true;
const stop = () => { running = false; };
if (options.seconds) setTimeout(1000 * options.seconds).then(stop);
else process.stdin.on("end", stop).resume();

const acknowledged = [];
const unknown = new Set();
const report = Object.fromEntries(options.only.split(",").map((kind) => [kind, { writes: 0, errors: [] }]));
const run = crypto.randomUUID();

async function work(kind, worker) {
  for (let n = 0; running; n++) {
    const id = `${run} ${worker} ${n}`;
    try {
      await kinds[kind]({ worker, id });
      acknowledged.push(id);
      report[kind].writes++;
    } catch (error) {
      const { code, message } = error.code ? error : error.cause ?? error;
      report[kind].errors.push({ code, message });
      if (code !== "SQLITE_BUSY") unknown.add(id);
    }
    await setTimeout(5);
  }
}

await db.$client.migrate(["CREATE TABLE IF NOT EXISTS load(worker TEXT, id TEXT)", "CREATE INDEX IF NOT EXISTS load_id ON load(id)"]);
await Promise.all(Object.keys(report).flatMap((kind) => Array.from({ length: options.workers }, (_, i) => work(kind, `${kind}-${i}`))));
console.log(JSON.stringify(report));

const stored = (await db.select().from(load).where(sql`id GLOB ${run + "*"}`)).map((row) => row.id);
assert.equal(new Set(stored).size, stored.length, "a write was applied twice");
assert.deepEqual(stored.filter((id) => !unknown.has(id)).sort(), acknowledged.sort());
