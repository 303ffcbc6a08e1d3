/** A client sends a call if it has a connection, and never sends a write that has ended while it had none. */

import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import { changeTokens, readTokens } from "../../../../runtime/cluster/data-folder/token-file.js";
import { connect } from "../../../fixture.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { type Test, t } from "../../../tap.js";
import { GuardedCluster } from "../../server/access/guarded-cluster.js";
import { hasNoticed } from "./link-session.js";

const { cluster, folder, serving, secrets } = await GuardedCluster.start();

async function connected(t: Test, url: string): Promise<ReturningCluster> {
  const client = await connect(url, { token: secrets.client });
  t.teardown(() => client.close());
  return client;
}

/** Calls leave in order. So when a later write has committed, an earlier one that was sent has locked its key, and the read waits for it. */
async function valueAfterLaterWrite(client: ReturningCluster, key: string): Promise<unknown> {
  const isCommitted = async (): Promise<boolean> =>
    (await client.put("later", 1).catch(() => undefined))?.outcome === "committed";
  await until("a later write commits", isCommitted, 120_000);
  return (await cluster.get(key)).value;
}

t.test("a write that was refused for its token is not sent when the token is valid again", async (t) => {
  const client = await connected(t, serving.url);
  const tokens = readTokens(folder);
  await changeTokens(folder, (all) => all.filter(({ name }) => name !== "client"));
  await hasNoticed(client);
  await t.rejects(client.put("refused", 1), { code: "unauthenticated" });
  await changeTokens(folder, () => tokens);
  t.equal(await valueAfterLaterWrite(client, "refused"), undefined);
});

t.test("a write that is cancelled during an outage is not sent afterwards", async (t) => {
  const proxy = await FaultProxy.to(serving.port);
  t.teardown(() => proxy.close());
  const client = await connected(t, proxy.url);
  proxy.rule = ({ cut }) => ({ request: cut });
  proxy.cut();
  await hasNoticed(client);
  const controller = new AbortController();
  const cancelled = client.put("cancelled", 1, { signal: controller.signal });
  const kept = client.put("kept", 1, { signal: new AbortController().signal });
  // Both writes now wait for the connection in one batch.
  await new Promise(setImmediate);
  controller.abort();
  t.match(await cancelled, { outcome: "unknown", why: { code: "cancelled" } });
  proxy.rule = () => ({});
  t.match(await kept, { outcome: "committed" }, "a write that is not cancelled is sent");
  t.equal(await valueAfterLaterWrite(client, "cancelled"), undefined);
});

t.test("a client whose event loop is blocked beyond a deadline does not report a lost connection", async (t) => {
  const client = await connected(t, serving.url);
  // The client sends in the next turn of the event loop, and the timers of that turn run first.
  const writing = new Promise((resolve) => setImmediate(() => resolve(client.put("late", 1, { deadlineMs: 50 }))));
  setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100));
  t.match(await writing, { txn: String }, "the server answers");
});
