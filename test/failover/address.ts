/**
 * The address of a database: a proxy on loopback that can be pointed at another server. As with DNS, a move affects only new
 * connections. The proxy can also hold a transaction at a chosen statement, so that a test can kill the server at that moment.
 */

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

export type Breakpoint = {
  /** The breakpoint applies to the connection that has most recently sent this text. */
  marker: string;
  statement: RegExp;
  /** `before` holds the statement. `after` lets the server run the statement, and holds the response. */
  moment: "before" | "after";
  /** Called when the breakpoint is reached. The connection continues when the returned promise resolves. */
  hold(): Promise<void>;
};

export class Address {
  readonly #listener = createServer((client) => this.#forward(client, connect({ path: this.#socketPath })));
  readonly #clients = new Set<Socket>();
  readonly #breakpoints = new Set<Breakpoint>();
  #socketPath: string;

  private constructor(socketPath: string) {
    this.#socketPath = socketPath;
  }

  static async of(socketPath: string): Promise<Address> {
    const address = new Address(socketPath);
    await once(address.#listener.listen(0, "127.0.0.1"), "listening");
    return address;
  }

  get options(): { host: string; port: number } {
    return { host: "127.0.0.1", port: (this.#listener.address() as AddressInfo).port };
  }

  moveTo(socketPath: string): void {
    this.#socketPath = socketPath;
  }

  /** A breakpoint holds one statement, and is then removed. */
  breakAt(breakpoint: Breakpoint): void {
    this.#breakpoints.add(breakpoint);
  }

  /** Ends every connection with a TCP reset, as a machine does that no longer knows these connections. */
  resetConnections(): void {
    for (const client of this.#clients) client.resetAndDestroy();
  }

  close(): void {
    this.#listener.close();
    this.disconnect();
  }

  /** Closes the connections that are open now. */
  disconnect(): void {
    for (const client of this.#clients) client.destroy();
  }

  #forward(client: Socket, server: Socket): void {
    this.#clients.add(client.setNoDelay());
    client.on("close", () => this.#clients.delete(client));
    const disconnect = () => {
      client.destroy();
      server.destroy();
    };
    for (const socket of [client, server]) socket.on("error", disconnect).on("close", disconnect);
    let armed: Breakpoint | undefined;
    let awaitsResponse: Breakpoint | undefined;
    // Each direction is a chain of promises, so that later bytes do not overtake those that are held.
    let [requests, responses] = [Promise.resolve(), Promise.resolve()];
    client.on("data", (request) => {
      const text = request.toString("latin1");
      armed = [...this.#breakpoints].find(({ marker }) => text.includes(marker)) ?? armed;
      const reached = armed?.statement.test(text) && this.#breakpoints.delete(armed) ? armed : undefined;
      if (reached?.moment === "before") requests = requests.then(reached.hold);
      if (reached?.moment === "after") awaitsResponse = reached;
      requests = requests.then(() => void server.write(request));
    });
    server.on("data", (response) => {
      if (awaitsResponse) responses = responses.then(awaitsResponse.hold);
      awaitsResponse = undefined;
      responses = responses.then(() => void client.write(response));
    });
  }
}
