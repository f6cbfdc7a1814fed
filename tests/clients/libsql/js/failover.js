// The npm package against faults between it and a node.
// With TLS, CERTIFICATE and KEY serve the mocks, and AUTH_TOKEN is the login.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";
import http2 from "node:http2";
import https from "node:https";
import { createRequire } from "node:module";
import net from "node:net";
import { buffer } from "node:stream/consumers";
import { after, beforeEach, test } from "node:test";
import { createClient } from "@libsql/client";
import { failoverFetch } from "rqlited";

const { DATABASE_URL: node, CLOSED_URL: closed, AUTH_TOKEN: authToken, CERTIFICATE, KEY, MOCKS } = process.env;
const url = `${new URL(node).protocol}//rqlited`;
const tls = CERTIFICATE && { cert: readFileSync(CERTIFICATE), key: readFileSync(KEY) };
const createServer = {
  http1: (handler) => (tls ? https.createServer(tls, handler) : http.createServer(handler)),
  http2: (handler) => (tls ? http2.createSecureServer(tls, handler) : http2.createServer(handler)),
}[MOCKS];
const insert = "INSERT INTO t VALUES (1)";
const connect = (nodes, options) => createClient({ url, authToken, fetch: failoverFetch(nodes, options) });
const direct = createClient({ url: node, authToken });
const count = async () => (await direct.execute("SELECT count(*) AS n FROM t")).rows[0].n;
const sockets = [];

async function listen(server) {
  server.on("connection", (socket) => sockets.push(socket)).unref();
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${server.address().port}`;
}

const serve = (handler) => listen(createServer(handler));
const cut = (response) => (response.stream?.session ?? response).destroy();

/** A TCP proxy to the node. silence() stops what its open connections carry in one direction or in both. */
async function tcpProxy() {
  const pairs = [];
  const proxy = { received: "", pairs };
  proxy.address = await listen(net.createServer((client) => {
    const server = net.connect(new URL(node).port, "127.0.0.1");
    sockets.push(server);
    pairs.push([client, server]);
    client.on("data", (data) => { proxy.received += data.toString("latin1"); });
    client.on("error", () => {}).pipe(server).on("error", () => {}).pipe(client);
  }));
  proxy.silence = (both) => pairs.forEach(([client, server]) => {
    server.unpipe(client);
    if (both) client.unpipe(server);
  });
  return proxy;
}

/** Passes requests on. If one succeeds and matches, the fault replaces its response. */
const relay = (target, fault = cut, pattern = /INSERT/) => serve(async (request, response) => {
  const body = await buffer(request);
  const headers = Object.entries(request.headers).filter(([name]) => /^idempotency|^authorization/.test(name));
  const result = await fetch(target + request.url, { method: request.method, headers, body: body.length ? body : undefined });
  const text = await result.text();
  if (result.ok && pattern.test(body)) fault(response, text);
  else response.writeHead(result.status, { "content-type": "application/json" }).end(text);
});

beforeEach(() => direct.executeMultiple("DROP TABLE IF EXISTS t; CREATE TABLE t(a)"));
after(() => sockets.forEach((socket) => socket.destroy()));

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
  const response = await failoverFetch([slow, node], { freezeTimeout: 600 })(`${url}/v2`);
  assert.equal(await response.text(), "finished");
  assert.equal(await count(), 1);
});

test("a silent connection is closed, and its request repeated on a new one", async () => {
  const proxy = await tcpProxy();
  const db = connect([proxy.address], { freezeTimeout: 600 });
  for (const both of [true, false]) {
    await Promise.all([db.execute("SELECT 1"), db.execute("SELECT 2")]);
    proxy.silence(both);
    await db.execute(insert);
  }
  assert.equal(await count(), 2);
});

test("requests in turn share a connection, and large ones are intact", async () => {
  const proxy = await tcpProxy();
  const db = connect([proxy.address]);
  for (const text of ["", "é".repeat(3e6), "x"]) assert.ok((await db.execute("SELECT ? AS a", [text])).rows[0].a === text);
  assert.ok(proxy.pairs.length < 3);
});

test("a node without a scheme takes that of the URL, and the login never travels in clear text", { skip: !tls }, async () => {
  const proxy = await tcpProxy();
  const send = failoverFetch([proxy.address]);
  const write = (scheme) => createClient({ url: `${scheme}://rqlited`, authToken, fetch: send }).execute(insert);
  await write("https");
  await write("libsql");
  await assert.rejects(write("http"), { code: "SQLITE_BUSY", message: /expects TLS/ });
  assert.doesNotMatch(proxy.received, /authorization|INSERT/i);
  assert.equal(await count(), 2);
});

test("the option fetch sends each attempt", async () => {
  const sent = [];
  await connect([node], { fetch: (to, init) => sent.push(to.pathname) && fetch(to, init) }).execute(insert);
  assert.deepEqual(sent.filter((path) => path !== "/health"), ["/v3/retryable"]);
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

test("requests through a proxy share their connections", async () => {
  const db = connect([await relay(node)]);
  await db.execute("SELECT 1");
  const before = sockets.length;
  for (let i = 0; i < 20; i++) await db.execute("SELECT 1");
  assert.ok(sockets.length - before < 5, `${sockets.length - before} new connections`);
});

test("an abort ends a request", async () => {
  const controller = new AbortController();
  const send = failoverFetch([await serve(() => controller.abort())]);
  await assert.rejects(send(`${url}/v2`, { signal: controller.signal }), { name: "AbortError" });
});

test("bad arguments are rejected without quoting a password", () => {
  for (const args of [[], [[]], [""], ["a:1,"], ["ws://a:1"], ["user:secret@a:1"], ["a:1", { retry: 1 }], ["a:1", { retryTimeout: "30s" }],
    ["a:1", { freezeTimeout: 0 }]]) {
    assert.throws(() => failoverFetch(...args), { message: /^rqlited: (?!.*secret)/ });
  }
});
