// One HTTP request to one node, and what its outcome says about the database.
import { ExpectsTls, type Link, type Message } from "./links.js";

export interface Node {
  url: URL;
  open(signal: AbortSignal): Link;
  freezeTimeout: number;
}

export type Outcome =
  /** A result or a final error. If it is unsupported, the node cannot take this request on this route. */
  | { kind: "response"; response: Response; unsupported: boolean }
  /** Nothing was executed, because the node is down or cannot serve requests now. */
  | { kind: "unreachable" | "unavailable"; reason: string }
  /** The request may have been executed. */
  | { kind: "unknown"; reason: string };

const TICKS = 3;

/** Calls onFrozen if the node leaves a probe pending. Returns a function that stops watching. */
function watch(node: Node, link: Link, onFrozen: () => void): () => void {
  const stopped = new AbortController();
  // Counting ticks instead of time keeps a blocked event loop from looking like a frozen node.
  let ticks = 0;
  const reset = () => {
    ticks = 0;
  };
  const timer = setInterval(() => {
    ticks++;
    if (ticks === TICKS) {
      onFrozen();
    } else if (ticks === 1) {
      // A node that is shutting down refuses the probe, but still finishes its requests.
      const probe = { method: "GET", headers: new Headers(), body: undefined, signal: stopped.signal };
      link.fetch(new URL("health", node.url), probe).then((response) => response.text()).then(reset, reset);
    }
  }, node.freezeTimeout / TICKS);
  return () => {
    clearInterval(timer);
    if (ticks > 0) stopped.abort();
  };
}

/** Whether an error of Node.js's fetch shows that no request was sent. */
function failedToConnect(error: unknown): boolean {
  if (error instanceof ExpectsTls) return true;
  if (error instanceof AggregateError) return error.errors.every(failedToConnect);
  if (!(error instanceof Object)) return false;
  const { syscall, code = "", cause } = error as { syscall?: string; code?: string; cause?: unknown };
  return (
    syscall === "connect" ||
    syscall === "getaddrinfo" ||
    /^UND_ERR_CONNECT_TIMEOUT$|^ERR_SSL_WRONG_VERSION_NUMBER$|^UNABLE_TO_VERIFY_|CERT/.test(code) ||
    failedToConnect(cause)
  );
}

function describe(error: unknown): string {
  if (error instanceof AggregateError) return error.errors.map(describe).join(", ");
  if (!(error instanceof Error)) return String(error);
  return error.cause ? describe(error.cause) : error.message;
}

function parseError(body: ArrayBuffer): { code?: string; message?: string } {
  try {
    return { ...(JSON.parse(new TextDecoder().decode(body)) as object) };
  } catch {
    return {};
  }
}

function classify({ ok, status, headers }: Response, body: ArrayBuffer): Outcome {
  const { code, message: reason = `HTTP status ${String(status)}` } = ok ? {} : parseError(body);
  if (status === 503 && code === "SQLITE_BUSY") return { kind: "unavailable", reason };
  // A proxy may send these after it has passed the request on.
  if (status >= 502 && status <= 504) return { kind: "unknown", reason };
  const response = new Response(body.byteLength > 0 ? body : null, { status, headers });
  return { kind: "response", response, unsupported: status === 404 || code === "NOT_RETRYABLE" };
}

/** Rejects only if the message's signal aborts. */
export async function attempt(node: Node, path: string, message: Message): Promise<Outcome> {
  message.signal.throwIfAborted();
  const controller = new AbortController();
  const abort = () => {
    controller.abort(new Error("the node does not respond"));
  };
  const link = node.open(controller.signal);
  const stopWatching = watch(node, link, abort);
  let hasResponded = false;
  message.signal.addEventListener("abort", abort);
  try {
    const response = await link.fetch(new URL(path, node.url), { ...message, signal: controller.signal });
    // The connection can still break during the body.
    const body = await response.arrayBuffer();
    hasResponded = true;
    return classify(response, body);
  } catch (error) {
    message.signal.throwIfAborted();
    return { kind: failedToConnect(error) ? "unreachable" : "unknown", reason: describe(error) };
  } finally {
    message.signal.removeEventListener("abort", abort);
    stopWatching();
    link.release(hasResponded);
  }
}
