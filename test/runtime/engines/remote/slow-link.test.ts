/** A client has one connection to its server, so the answer to a call can be queued behind the pieces of a file. */

import { randomBytes } from "node:crypto";
import { until } from "../../../../cli/terminal/polling.js";
import { connect, open, serve } from "../../../fixture.js";
import { repeatedAfterStalls } from "../../../limits.js";
import { FaultProxy, slowLink } from "../../../servers/fault-proxy.js";
import { t } from "../../../tap.js";

const cluster = await open({ temporary: true, replicas: 1 });
const serving = await serve(cluster);
t.teardown(async () => {
  await serving.close();
  await cluster.close();
});
/** It takes twelve seconds on the link, and a client waits ten seconds for the start of another upload. */
const VIDEO = randomBytes(300_000);
await cluster.files.write("video.mp4", VIDEO);

t.jobs = 2;
for (const direction of ["download", "upload"] as const) {
  t.test(`a call does not time out behind a slow ${direction}`, async (t) => {
    const proxy = await FaultProxy.to(Number(new URL(serving.url).port));
    const slow = slowLink(200_000);
    let hasBegun = false;
    proxy.rule = (connection) => {
      for (const socket of [connection.client, connection.server])
        socket.on("data", ({ length }: Buffer) => (hasBegun ||= length > 10_000));
      return slow(connection);
    };
    const app = await connect(proxy.url);
    t.teardown(() => app.close().then(() => proxy.close()));
    const both = async (): Promise<string> => {
      hasBegun = false;
      const transfer = direction === "upload" ? app.files.stage(VIDEO) : (await app.files.read("video.mp4")).bytes();
      await until("the piece is on its way", () => hasBegun);
      return Promise.all([transfer, app.files.stage(Buffer.from("photo"))]).then(() => "done", String);
    };
    t.equal(await repeatedAfterStalls(both, (outcome) => outcome === "done"), "done");
  });
}
