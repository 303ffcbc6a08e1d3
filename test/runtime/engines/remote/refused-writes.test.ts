/** A client asks for the status to learn whether a retry can help. Many refused writes must not fetch one status each. */

import { connect, open, serve } from "../../../fixture.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { t } from "../../../tap.js";

const WRITES = 200;

t.test("writes that are refused together share a status", async (t) => {
  const cluster = await open({ temporary: true, replicas: 2, chaos: true });
  const server = await serve(cluster);
  const proxy = await FaultProxy.to(Number(new URL(server.url).port));
  let requests = "";
  proxy.rule = () => ({
    request: (chunk, forward) => {
      requests += chunk.toString("latin1");
      forward(chunk);
    },
  });
  const client = await connect(proxy.url);
  t.teardown(async () => {
    for (const part of [client, proxy, server, cluster]) await part.close();
  });
  await cluster.crash("n2", { restart: false });
  const results = await Promise.all(Array.from({ length: WRITES }, (_, key) => client.put(`key/${key}`, 1)));
  t.equal(results.filter(({ outcome }) => outcome === "aborted").length, WRITES);
  const asked = requests.split("status").length - 1;
  t.ok(asked > 0 && asked < WRITES / 2, `the client has asked for ${asked} statuses`);
});
