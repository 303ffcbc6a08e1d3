/** Free ports, in ascending order. */

import { randomInt } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";

/** The system never chooses one of these by itself, so no connection or server of another test receives it after its release. */
const PORTS = { first: 11_000, end: 20_000 };

async function bindAny(): Promise<Server> {
  for (;;) {
    const server = createServer().listen(randomInt(PORTS.first, PORTS.end), "127.0.0.1");
    try {
      await once(server, "listening");
      return server;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    }
  }
}

/** Free at this moment: each was bound once. */
export async function freePorts(count: number): Promise<number[]> {
  const servers = await Promise.all(Array.from({ length: count }, bindAny));
  const ports = servers.map((server) => (server.address() as AddressInfo).port).sort((one, other) => one - other);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  return ports;
}

/** An address where nothing answers: the test itself has just given the port back. */
export async function silentUrl(): Promise<string> {
  return `http://127.0.0.1:${(await freePorts(1))[0]}`;
}
