// The npm package against faults between it and a node.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { buffer } from "node:stream/consumers";
import { after, beforeEach, test } from "node:test";
import { createClient } from "@libsql/client";
import { failoverFetch } from "rqlited";

const { DATABASE_URL: node, CLOSED_URL: closed } = process.env;
const insert = "INSERT INTO t VALUES (1)";
const connect = (nodes, options) => createClient({ url: "http://rqlited", fetch: failoverFetch(nodes, options) });
const direct = createClient({ url: node });
const count = async () => (await direct.execute("SELECT count(*) AS n FROM t")).rows[0].n;
const servers = [];

async function serve(handler) {
  const server = createServer(handler).listen(0, "127.0.0.1");
  servers.push(server);
  await once(server, "listening");
  return `127.0.0.1:${server.address().port}`;
}

const cut = (response) => response.destroy();

/** Passes requests on. If one succeeds and matches, the fault replaces its response. */
const relay = (target, fault = cut, pattern = /INSERT/) => serve(async (request, response) => {
  const body = await buffer(request);
  const headers = Object.entries(request.headers).filter(([name]) => name.startsWith("idempotency"));
  const result = await fetch(target + request.url, { method: request.method, headers, body: body.length ? body : undefined });
  const text = await result.text();
  if (result.ok && pattern.test(body)) fault(response, text);
  else response.writeHead(result.status, { "content-type": "application/json" }).end(text);
});

beforeEach(() => direct.executeMultiple("DROP TABLE IF EXISTS t; CREATE TABLE t(a)"));
after(() => servers.forEach((server) => server.close().closeAllConnections()));

test("require and import give the same function", () => {
  assert.equal(createRequire(import.meta.url)("rqlited").failoverFetch, failoverFetch);
});

test("a write whose response is lost is applied once", async () => {
  const faults = [cut, (response) => response.writeHead(503).end("a proxy's page"), (response) => response.write("{", () => cut(response))];
  const calls = [(db) => db.execute(insert), (db) => db.batch([insert]), (db) => db.migrate([insert]), (db) => db.executeMultiple(insert)];
  let rows = 0;
  for (const fault of faults) {
    for (const call of calls) {
      await call(connect([closed, await relay(node, fault), node]));
      assert.equal(await count(), ++rows);
    }
  }
});

test("a transaction survives the loss of a statement's or its commit's response", async () => {
  for (const pattern of [/INSERT/, /COMMIT/]) {
    const tx = await connect([await relay(node, cut, pattern), node]).transaction();
    await tx.execute("SELECT 1");
    await tx.execute(insert);
    await tx.commit();
  }
  assert.equal(await count(), 2);
});

test("a request that no key covers runs, but is not repeated", async () => {
  const script = `${insert}; BEGIN; ${insert}; COMMIT`;
  await connect([closed, node]).executeMultiple(script);
  await assert.rejects(connect([await relay(node), node]).executeMultiple(script), { code: "SQLITE_IOERR" });
  assert.equal(await count(), 4);
});

test("a frozen node is left, and a slow one is not", async () => {
  await connect([await serve(() => {}), node], { freezeTimeout: 600 }).execute(insert);
  let probes = 0;
  let finish;
  const slow = await serve((request, response) => {
    if (request.url !== "/health") finish = () => response.writeHead(400).end("finished");
    else response.end(() => ++probes === 4 && finish());
  });
  const response = await failoverFetch([slow, node], { freezeTimeout: 600 })("http://rqlited/v2");
  assert.equal(await response.text(), "finished");
  assert.equal(await count(), 1);
});

test("the error says whether the write may have been applied", async () => {
  const respond = (status, code) => serve((_, response) =>
    response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify({ code, message: "mock" })));
  const [busy, full] = [await respond(503, "SQLITE_BUSY"), await respond(409, "SQLITE_FULL")];
  await assert.rejects(connect([closed], { retryTimeout: Infinity }).execute(insert), { code: "SQLITE_BUSY", message: /ECONNREFUSED/ });
  await assert.rejects(connect([busy, closed], { retryTimeout: 100 }).execute(insert), { code: "SQLITE_BUSY" });
  await assert.rejects(connect([full, node]).execute(insert), { code: "SQLITE_FULL" });
  await assert.rejects(connect([node]).execute("INSERT INTO missing VALUES (1)"), { code: "SQLITE_ERROR" });
  assert.equal(await count(), 0);
  await assert.rejects(connect([await relay(node), full]).execute(insert), { code: "SQLITE_IOERR" });
  await assert.rejects(connect([await relay(node), busy], { retryTimeout: 100 }).execute(insert), { code: "SQLITE_IOERR" });
  await assert.rejects(connect([await relay(node), node], { retryTimeout: 0 }).execute(insert), { code: "SQLITE_IOERR" });
  assert.equal(await count(), 3);
});

test("an abort ends a request", async () => {
  const controller = new AbortController();
  const send = failoverFetch([await serve(() => controller.abort())]);
  await assert.rejects(send("http://rqlited/v2", { signal: controller.signal }), { name: "AbortError" });
});

test("bad arguments are rejected without quoting a password", () => {
  for (const args of [[], [[]], [""], ["a:1,"], ["ws://a:1"], ["user:secret@a:1"], ["a:1", { retry: 1 }], ["a:1", { retryTimeout: "30s" }],
    ["a:1", { freezeTimeout: 0 }]]) {
    assert.throws(() => failoverFetch(...args), { message: /^rqlited: (?!.*secret)/ });
  }
});
