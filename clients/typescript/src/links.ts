// Connections to a node. An attempt has one to itself, and sends its probes on it as further HTTP/2 streams.
// A probe on any other connection could succeed, or reach another node, while the attempt's own is silent.
import { connect, type Session } from "node:http2";
import { setTimeout } from "node:timers";

/** A request of libSQL's HTTP protocol, in a form that can be sent more than once. */
export interface Message {
  method: string;
  headers: Headers;
  body: string | undefined;
  signal: AbortSignal;
}

/** The way to a node for one attempt and its probes. */
export interface Link {
  fetch(url: URL, message: Message): Promise<Response>;
  /** Ends the attempt. Only a connection that has delivered the response is used again. */
  release(hasResponded: boolean): void;
}

const WINDOW_BYTES = 16 << 20;
const IDLE_TIMEOUT = 4000;
const HTTP1_PERIOD = 60_000;

/** The request was not sent, because it would have exposed the login. */
export class ExpectsTls extends Error {
  constructor() {
    super("it expects TLS; use an https URL");
  }
}

export const linkOver = (send: Link["fetch"]): Link => ({ fetch: send, release: () => undefined });

/** Resolves to whether the peer has responded in HTTP/2. */
function handshake(session: Session, signal: AbortSignal): Promise<boolean> {
  return new Promise((resolve) => {
    const fail = () => {
      resolve(false);
    };
    signal.addEventListener("abort", fail);
    session.on("error", fail).on("close", fail).on("remoteSettings", () => {
      if (!session.destroyed) session.setLocalWindowSize(WINDOW_BYTES);
      resolve(true);
    });
  });
}

async function exchange(session: Session, url: URL, { method, headers, body, signal }: Message): Promise<Response> {
  const stream = session.request({ ...Object.fromEntries(headers), ":method": method, ":path": url.pathname }, { signal });
  const head = { status: 0, headers: new Headers() };
  stream.once("response", (fields) => {
    head.status = Number(fields[":status"]);
    for (const [name, value] of Object.entries(fields)) if (!name.startsWith(":")) head.headers.set(name, String(value));
  });
  stream.end(body);
  const content = new Blob(await Array.fromAsync(stream));
  if (head.status === 0 || stream.rstCode) throw new Error("the connection was closed");
  return new Response(content.size > 0 ? content : null, head);
}

/** The connections to one node. The global `fetch` serves a peer without HTTP/2, such as a proxy. */
export class Pool {
  private readonly idle: { session: Session; expiry: { close(): void } }[] = [];
  private http1Until = 0;

  constructor(private readonly node: URL) {}

  /** The signal ends the handshake. */
  open(signal: AbortSignal): Link {
    if (performance.now() < this.http1Until) return linkOver((url, message) => this.fetchHttp1(url, message));
    const idle = this.takeIdle();
    const session = idle ?? connect(this.node.origin, { settings: { initialWindowSize: WINDOW_BYTES } });
    const speaksHttp2 = idle ? Promise.resolve(true) : handshake(session, signal);
    session.unref(); // an attempt's timer keeps the process alive
    return {
      fetch: async (url, message) => ((await speaksHttp2) ? exchange(session, url, message) : this.fetchHttp1(url, message)),
      release: (hasResponded) => {
        if (hasResponded && !session.destroyed) this.keep(session);
        else for (let lost: Session | undefined = session; lost; lost = this.takeIdle()) lost.destroy(); // the others may be silent too
      },
    };
  }

  private takeIdle(): Session | undefined {
    for (let last; (last = this.idle.pop()); ) {
      last.expiry.close();
      if (!last.session.closed && !last.session.destroyed) return last.session;
    }
    return undefined;
  }

  private keep(session: Session): void {
    // The oldest is always the first.
    const expiry = setTimeout(() => this.idle.shift()?.session.destroy(), IDLE_TIMEOUT);
    expiry.unref();
    this.idle.push({ session, expiry });
  }

  private async fetchHttp1(url: URL, message: Message): Promise<Response> {
    // A node that expects TLS responds to everything else with 400.
    const isKnown = performance.now() < this.http1Until;
    if (!isKnown && url.protocol === "http:" && message.headers.has("authorization")) {
      const probe = await fetch(new URL("health", this.node), { signal: message.signal });
      await probe.text();
      if (probe.status === 400) throw new ExpectsTls();
    }
    const response = await fetch(url, message);
    if (!isKnown && response.status !== 400) this.http1Until = performance.now() + HTTP1_PERIOD;
    return response;
  }
}
