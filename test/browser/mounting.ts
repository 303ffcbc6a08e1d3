/** An application's web server with a login, in which dashboards are mounted. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import type { DashboardHandler } from "../../runtime/client.js";
import type { Test } from "../tap.js";

/** The first part of a path selects the handler. Resolves with the origin of the server, which ends with the test. */
export async function serveMounted(
  t: Test,
  handlers: Record<string, DashboardHandler>,
  isSignedIn = (): boolean => true,
): Promise<string> {
  const server = createServer(async (incoming, outgoing) => {
    const { url = "", method = "GET" } = incoming;
    const handler = handlers[url.split("/")[1] ?? ""];
    if (!handler) return void outgoing.writeHead(200, { "content-type": "text/html" }).end("<h1>Login</h1>");
    if (!isSignedIn()) return void outgoing.writeHead(302, { location: "/login" }).end();
    const body = method === "GET" ? null : Buffer.concat(await incoming.toArray());
    const headers = incoming.headers as Record<string, string>;
    const response = await handler(new Request(`http://internal.test${url}`, { method, headers, body }));
    outgoing.writeHead(response.status, Object.fromEntries(response.headers));
    const stream = Readable.from(response.body ?? []);
    stream.pipe(outgoing).once("close", () => stream.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
