import { attempt, type Node } from "./attempt.js";
import { linkOver, type Message, Pool } from "./links.js";

export interface FailoverOptions {
  /** How long to retry after a request's first failure, in milliseconds. Default: 30000. */
  retryTimeout?: number;
  /** After how many milliseconds a node that does not respond to probes counts as failed. Default: 3000. */
  freezeTimeout?: number;
  /** Sends each attempt and probe, instead of the package's own connections. */
  fetch?: typeof fetch;
}

/** Takes a pipeline only if a repeat is safe. A node that would ignore the key responds with 404. */
const RETRYABLE = "v3/retryable";
const ROUTE = /\bv[23](\/pipeline|\/cursor|-protobuf)?$/;
const FIRST_PAUSE = 20;
const LONGEST_PAUSE = 500;
const LONGEST_TIMER = 2 ** 31 - 1;

/** An idempotency key for one request at a time. Reusing it keeps the cluster's table of keys small. */
interface Sender {
  key: string;
  serial: number;
}

function parseNode(node: string, protocol: string): URL {
  const text = node.includes("://") ? node : `${protocol}//${node}`;
  const url = URL.canParse(text) ? new URL(text.replace(/\/?$/, "/")) : undefined;
  // The message does not quote the node, which may hold a password.
  if (!url || !["http:", "https:"].includes(url.protocol) || url.username || url.password || url.search) {
    throw new TypeError("rqlited: a node must be host:port, or an http or https URL without a login or a query");
  }
  return url;
}

/** Whether the pipeline both opens and closes its stream, so that no transaction outlasts it. */
function isSelfContained(body: string): boolean {
  const { baton, requests } = JSON.parse(body) as { baton?: string | null; requests?: { type: string }[] };
  return !baton && requests?.at(-1)?.type === "close";
}

/** libSQL's drivers turn this response into an error with the code. */
function failure(mayBeApplied: boolean, reason: string): Response {
  const [status, code, message] = mayBeApplied
    ? [504, "SQLITE_IOERR", `a write in this request may have been applied; check before retrying: ${reason}`]
    : [503, "SQLITE_BUSY", `database is locked: no node could serve the request, and nothing was applied: ${reason}`];
  return new Response(JSON.stringify({ code, message }), { status, headers: { "content-type": "application/json" } });
}

class Cluster {
  private current = 0;
  private wasReached = false;
  private readonly idleSenders: Sender[] = [];

  constructor(
    private readonly nodes: readonly Node[],
    private readonly retryTimeout: number,
  ) {}

  async fetch(request: Request): Promise<Response> {
    const path = ROUTE.exec(new URL(request.url).pathname)?.[0];
    if (!path) throw new TypeError("rqlited: this fetch takes only JSON requests of libSQL's HTTP protocol");
    const { method, signal } = request;
    const body = method === "POST" ? await request.text() : undefined;
    const plain = { method, signal, body, headers: new Headers(request.headers) };
    if (body === undefined || !path.endsWith("/pipeline")) return this.send(path, plain);
    if (!isSelfContained(body)) return this.send(path, plain, plain);

    const sender = this.idleSenders.pop() ?? { key: crypto.randomUUID(), serial: 0 };
    const headers = new Headers(plain.headers);
    headers.set("idempotency-key", sender.key);
    headers.set("idempotency-serial", String(++sender.serial));
    try {
      return await this.send(path, plain, { ...plain, headers });
    } finally {
      this.idleSenders.push(sender);
    }
  }

  /** Tries the nodes in turn, with `retryable` if they accept it. `plain` is never repeated once it may have run. */
  private async send(path: string, plain: Message, retryable?: Message): Promise<Response> {
    let deadline = Infinity;
    let mayBeApplied = false;
    let pause = FIRST_PAUSE;

    for (let tries = 1, index = this.current; ; tries++, index = (index + 1) % this.nodes.length) {
      const node = this.nodes[index];
      let outcome = retryable && (await attempt(node, RETRYABLE, retryable));
      let mayRepeat = true;
      if (outcome?.kind === "response" && outcome.unsupported) {
        outcome = mayBeApplied ? { kind: "unavailable", reason: "the node cannot repeat this request safely" } : undefined;
      }
      if (!outcome) {
        outcome = await attempt(node, path, plain);
        mayRepeat = outcome.kind !== "unknown" || plain.method === "GET";
      }
      this.wasReached ||= outcome.kind !== "unreachable";
      if (outcome.kind === "response") {
        const { response } = outcome;
        this.current = index;
        // The rejection of this attempt says nothing about an earlier one.
        return response.ok || !mayBeApplied ? response : failure(true, `${node.url.host}: ${await response.text()}`);
      }
      if (this.current === index) this.current = (index + 1) % this.nodes.length;

      mayBeApplied ||= outcome.kind === "unknown";
      deadline = Math.min(deadline, performance.now() + this.retryTimeout);
      const givesUp = !this.wasReached || performance.now() >= deadline;
      if (!mayRepeat || (givesUp && (mayBeApplied || tries >= this.nodes.length))) {
        return failure(mayBeApplied, `${node.url.host}: ${outcome.reason}`);
      }
      if (tries % this.nodes.length === 0) {
        await new Promise((resolve) => setTimeout(resolve, pause * (0.5 + Math.random() / 2)));
        pause = Math.min(2 * pause, LONGEST_PAUSE);
      }
    }
  }
}

/**
 * Returns a `fetch` for `@libsql/client` that fails over between the nodes, and applies each write at most once.
 *
 * @param nodes Each is a URL, or `host:port` with the scheme of the driver's `url`. A string lists them with commas.
 * @example
 * createClient({ url: "http://rqlited", fetch: failoverFetch(["host1:4001", "host2:4001", "host3:4001"]) });
 */
export function failoverFetch(
  nodes: string | readonly string[],
  options: FailoverOptions = {},
): (input: Request | string | URL, init?: RequestInit) => Promise<Response> {
  const { retryTimeout = 30_000, freezeTimeout = 3000, fetch: send, ...others } = options;
  const list = typeof nodes === "string" ? nodes.split(",") : nodes;
  if (!Array.isArray(list) || list.length === 0) throw new TypeError("rqlited: list at least one node");
  for (const name of Object.keys(others)) throw new TypeError(`rqlited: unknown option ${name}`);
  if (typeof retryTimeout !== "number" || !(retryTimeout >= 0)) {
    throw new RangeError("rqlited: retryTimeout must be a number of milliseconds, from 0");
  }
  if (typeof freezeTimeout !== "number" || !(freezeTimeout >= 1 && freezeTimeout <= LONGEST_TIMER)) {
    throw new RangeError("rqlited: freezeTimeout must be a number of milliseconds, from 1 to 2^31 - 1");
  }

  const nodeAt = (url: URL): Node => {
    const pool = new Pool(url);
    return { url, freezeTimeout, open: (signal) => (send ? linkOver((to, message) => send(to, message)) : pool.open(signal)) };
  };
  const over = (protocol: string) => new Cluster(list.map((node: string) => nodeAt(parseNode(node.trim(), protocol))), retryTimeout);
  const [plain, secure] = [over("http:"), over("https:")];
  return async (input, init) => {
    const request = input instanceof Request && !init ? input : new Request(input, init);
    return (request.url.startsWith("http:") ? plain : secure).fetch(request);
  };
}
