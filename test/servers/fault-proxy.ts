/** A TCP proxy on loopback that injects faults. It knows no protocol: a `Rule` adds that knowledge. */

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

const HOST = "127.0.0.1";
/** The connections of a slow link take turns after this many bytes, as the packets on a real link do. */
const SLICE_BYTES = 8192;
/** A slow link makes up for late timers, so that a busy machine does not lower its bandwidth. */
const CATCH_UP_MS = 250;

/** The path of a Unix socket, or a port on loopback. */
export type Target = string | number;
/** One proxied connection. `cut` closes both sockets. */
export type Connection = { client: Socket; server: Socket; cut(): void };
/** Decides what becomes of a chunk. Later chunks in the same direction are held until the returned promise resolves. */
export type Interceptor = (chunk: Buffer, forward: (bytes: Buffer) => void) => unknown;
/** Called once for each new connection. A direction without an interceptor is forwarded unchanged. */
export type Rule = (connection: Connection) => { request?: Interceptor; response?: Interceptor };

export class FaultProxy {
  /** Where new connections go. As with DNS, a change does not affect open connections. */
  target: Target;
  rule: Rule = () => ({});
  /** While this is true, the responses on all connections are lost, including connections that are opened later. */
  dropsResponses = false;
  readonly #listener = createServer({ noDelay: true }, (client) => this.#accept(client));
  readonly #connections = new Set<Connection>();
  /** The sockets that receive nothing any more. */
  readonly #muted = new WeakSet<Socket>();

  constructor(target: Target) {
    this.target = target;
  }

  /** Starts a proxy of this class on a free port. */
  static async to<Proxy extends FaultProxy>(this: new (target: Target) => Proxy, target: Target): Promise<Proxy> {
    const proxy = new this(target);
    await once(proxy.#listener.listen(0, HOST), "listening");
    return proxy;
  }

  /** Options for a client that connects through the proxy. */
  get options(): { host: string; port: number } {
    return { host: HOST, port: (this.#listener.address() as AddressInfo).port };
  }

  get url(): string {
    return `http://${HOST}:${this.options.port}`;
  }

  /** Drops traffic on the open connections without closing them. Returns a function that cuts these connections. */
  mute(directions: "responses" | "both" = "responses"): () => void {
    const connections = [...this.#connections];
    for (const { client, server } of connections) {
      this.#muted.add(client);
      if (directions === "both") this.#muted.add(server);
    }
    return () => {
      for (const { cut } of connections) cut();
    };
  }

  /** Closes the open connections. */
  cut(): void {
    for (const { cut } of this.#connections) cut();
  }

  /** Closes the open connections and refuses new connections. */
  close(): void {
    this.#listener.close();
    this.cut();
  }

  #accept(client: Socket): void {
    const { target } = this;
    const server = connect(typeof target === "string" ? { path: target } : { host: HOST, port: target, noDelay: true });
    const cut = () => {
      this.#connections.delete(connection);
      client.destroy();
      server.destroy();
    };
    const connection = { client, server, cut };
    this.#connections.add(connection);
    for (const socket of [client, server]) socket.on("error", cut).on("close", cut);
    const { request, response } = this.rule(connection);
    relay(client, (bytes) => this.#muted.has(server) || server.write(bytes), request);
    relay(server, (bytes) => this.#muted.has(client) || this.dropsResponses || client.write(bytes), response);
  }
}

/** A link with this bandwidth in each direction, which all connections share. The proxy takes bytes at once, as a large buffer does. */
export function slowLink(bitsPerSecond: number): Rule {
  const direction = (): ((connection: Connection) => Interceptor) => {
    let freeAt = 0;
    return ({ client }) =>
      async (chunk, forward) => {
        for (let start = 0; start < chunk.length && !client.destroyed; start += SLICE_BYTES) {
          const slice = chunk.subarray(start, start + SLICE_BYTES);
          freeAt = Math.max(freeAt, performance.now() - CATCH_UP_MS) + (8000 * slice.length) / bitsPerSecond;
          if (freeAt > performance.now()) await sleep(Math.max(1, freeAt - performance.now()));
          forward(slice);
        }
      };
  };
  const [request, response] = [direction(), direction()];
  return (connection) => ({ request: request(connection), response: response(connection) });
}

/** The chunks form a chain of promises, so that later bytes do not overtake bytes that are held. */
function relay(source: Socket, forward: (bytes: Buffer) => void, intercept: Interceptor = forward): void {
  let previous: Promise<unknown> = Promise.resolve();
  source.on("data", (chunk: Buffer) => {
    previous = previous.then(() => source.destroyed || intercept(chunk, forward));
  });
}
