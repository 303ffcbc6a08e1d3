/** `connect` through a reverse proxy: under a path, while nothing answers behind it, and when it does not pass on the upgrade. */

import { until } from "../../../../cli/terminal/polling.js";
import { connect, open, serve } from "../../../fixture.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { t } from "../../../tap.js";

const BAD_GATEWAY =
  "HTTP/1.1 502 Bad Gateway\r\nserver: nginx/1.2.3\r\nconnection: close\r\n\r\n<h1>502 Bad Gateway</h1>";

t.test("a reverse proxy", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  t.teardown(() => serving.close());
  let refused = 0;
  let passes: "nothing" | "requests" | "all" = "requests";
  const proxy = await FaultProxy.to(serving.port);
  t.teardown(() => proxy.close());
  proxy.rule = ({ client }) => ({
    request: (chunk, forward) => {
      if (passes === "nothing") {
        refused += 1;
        return client.end(BAD_GATEWAY);
      }
      const text = chunk.toString("latin1").replace(/^GET \/ayes\//, "GET /");
      return forward(
        Buffer.from(passes === "all" ? text : text.replace(/^(connection|upgrade):.*\r\n/gim, ""), "latin1"),
      );
    },
  });
  const url = `${proxy.url}/ayes`;

  await t.rejects(connect(url), { code: "no-cluster", message: /\/ayes: a proxy .*`upgrade`/ });
  passes = "nothing";
  const waiting = connect(`${url}/`);
  await until("it was refused, and tries again", () => refused > 1);
  passes = "all";
  const shop = await waiting;
  t.match(await shop.put("tea", 1), { outcome: "committed" });
  await shop.close();
});
