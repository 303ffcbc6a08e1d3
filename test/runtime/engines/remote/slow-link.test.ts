/** A client has one connection to its server, so the answer to a call can be queued behind the pieces of a download. */

import { randomBytes } from "node:crypto";
import { until } from "../../../../cli/terminal/polling.js";
import { connect, open, serve } from "../../../fixture.js";
import { repeatedAfterStalls } from "../../../limits.js";
import { FaultProxy, slowLink } from "../../../servers/fault-proxy.js";
import { t } from "../../../tap.js";

t.test("a call does not time out behind a download whose bytes arrive", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  const proxy = await FaultProxy.to(Number(new URL(serving.url).port));
  // The file takes twelve seconds, and the client waits ten seconds for the start of an upload.
  const slow = slowLink(200_000);
  let hasBegun = false;
  proxy.rule = (connection) => {
    connection.server.on("data", ({ length }: Buffer) => (hasBegun ||= length > 10_000));
    return slow(connection);
  };
  const app = await connect(proxy.url);
  t.teardown(async () => {
    await app.close();
    proxy.close();
    await serving.close();
    await cluster.close();
  });
  await cluster.files.write("video.mp4", randomBytes(300_000));
  const both = async (): Promise<string> => {
    const reading = await app.files.read("video.mp4");
    hasBegun = false;
    const download = reading.bytes();
    await until("the piece is on its way", () => hasBegun);
    const write = app.files.write("photo.jpg", randomBytes(70_000)).then(({ outcome }) => outcome, String);
    return download.then(() => write);
  };
  t.equal(await repeatedAfterStalls(both, (outcome) => outcome === "committed"), "committed");
});
