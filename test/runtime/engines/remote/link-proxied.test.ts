/** `connect` through a reverse proxy: under a path, while nothing answers behind it, and when it does not pass on the upgrade. */

import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import t from "tap";
import { until } from "../../../../cli/prove/torture/polling.js";
import { connect, open } from "../../../../runtime/client.js";
import { serve } from "../../../../runtime/server/http/server.js";

t.test("a reverse proxy", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster, { port: 0, chaos: false });
  t.teardown(() => serving.close());
  let refused = 0;
  let passes: "nothing" | "requests" | "all" = "requests";
  const under = (path = "") => ({ host: "127.0.0.1", port: serving.port, path: path.replace("/ayes/", "/") });
  const proxy = createServer(({ url, method, headers: { connection: _, upgrade, ...headers } }, response) => {
    if (passes === "nothing") {
      refused += 1;
      return response.writeHead(502, { server: "nginx/1.2.3" }).end("<h1>502 Bad Gateway</h1>");
    }
    request({ ...under(url), method, headers }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode ?? 500, answer.headers));
    }).end();
  });
  const upgraded = ({ url, headers }: { url?: string; headers: object }, socket: Socket) => {
    const passed = request({ ...under(url), headers: { ...headers } }).end();
    passed.on("upgrade", (_, behind, head) => {
      socket.write("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ayes\r\n\r\n");
      socket.write(head);
      socket.pipe(behind).pipe(socket);
      behind.on("error", () => socket.destroy());
      socket.on("error", () => behind.destroy());
    });
  };
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => proxy.close());
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/ayes`;

  await t.rejects(connect(url), { code: "no-cluster", message: /\/ayes: a proxy .*`upgrade`/ });
  passes = "nothing";
  const waiting = connect(`${url}/`);
  await until("it was refused, and tries again", () => refused > 1);
  passes = "all";
  proxy.on("upgrade", upgraded);
  const shop = await waiting;
  t.match(await shop.put("tea", 1), { outcome: "committed" });
  await shop.close();
});
