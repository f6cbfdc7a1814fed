// The part of Node.js that the package uses, so that `npm pack` needs only the compiler.
declare module "node:http2" {
  type Fields = Record<string, string | string[] | number>;

  interface Stream extends AsyncIterable<Uint8Array<ArrayBuffer>> {
    readonly rstCode: number | undefined;
    once(event: "response", listener: (fields: Fields) => void): this;
    end(body?: string): void;
  }

  export interface Session {
    readonly closed: boolean;
    readonly destroyed: boolean;
    on(event: "remoteSettings" | "close" | "error", listener: () => void): this;
    request(fields: Fields, options: { signal: AbortSignal }): Stream;
    setLocalWindowSize(bytes: number): void;
    unref(): void;
    destroy(): void;
  }

  export function connect(origin: string, options: { settings: { initialWindowSize: number } }): Session;
}

declare module "node:timers" {
  export function setTimeout(callback: () => void, delay: number): { unref(): void; close(): void };
}
