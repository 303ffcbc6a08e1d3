/** Answers that are lost on their way back: nothing is done twice, whatever the caller does then. */

import { PassThrough } from "node:stream";
import { until } from "../../../../cli/terminal/polling.js";
import type { Result } from "../../../../runtime/api/operations.js";
import type { Transaction } from "../../../../runtime/api/transactions.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { facadeOf } from "../../../../runtime/async/handled-promises.js";
import type { Engine } from "../../../../runtime/engines/engine.js";
import { openEmbedded } from "../../../../runtime/open-embedded.js";
import { ClusterStore } from "../../../../runtime/transactions/cluster-store.js";
import { EngineStore } from "../../../../runtime/transactions/store.js";
import { connect, GENEROUS, serve } from "../../../fixture.js";
import { pauseFor, withGrowingDeadline } from "../../../limits.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { t } from "../../../tap.js";
import { hasNoticed, linkedThroughProxy } from "./link-session.js";

const embedded = await openEmbedded({ temporary: true, replicas: 2 });
const cluster = new ClusterStore(embedded);
t.teardown(() => cluster.close());

/** A real cluster of which so many answers to a commit do not arrive. */
function losing(count: number): { engine: Engine; ids: string[] } {
  const ids: string[] = [];
  const commit: Engine["commit"] = async (transaction): Promise<Result> => {
    // The cluster is heard, and not the caller.
    const result = await embedded.commit(transaction);
    ids.push(result.txn);
    return ids.length > count ? result : { outcome: "unknown", txn: ids[0] ?? "", why: { code: "gateway-lost" } };
  };
  const { name, capabilities, doubt } = embedded;
  const { snapshot, changes, outcome, close } = facadeOf(embedded);
  return { engine: { name, capabilities, doubt, snapshot, commit, changes, outcome, close }, ids };
}

t.test("a commit of which nothing was heard is asked for under its id", async (t) => {
  const { engine, ids } = losing(3);
  const result = await new EngineStore(engine).transaction((t) => t.add("counter", 1));
  t.match(result, { outcome: "committed", attempts: 1 });
  t.equal(ids.length, 4, "the answer was lost three times");
  t.equal(new Set(ids).size, 1, "each time it was the same transaction");
  t.equal((await cluster.get("counter")).value, 1, "it took effect once");
});

t.test("a commit under a generated id is recognized after its content was released and its file deleted", async (t) => {
  const { engine } = losing(1);
  const content = await cluster.files.stage(Buffer.alloc(200_000));
  const commit: Engine["commit"] = async (transaction) => {
    const result = await engine.commit(transaction);
    await cluster.files.release(content);
    await cluster.transact([{ op: "deleteFile", path: "brief" }]);
    return result;
  };
  const result = await new EngineStore({ ...engine, commit }).transact(
    [{ op: "writeFile", path: "brief", content }],
    GENEROUS,
  );
  t.match(result, { outcome: "committed" });
});

t.test(
  "an abort of which nothing was heard is heard of in the end, and only then is there another attempt",
  async (t) => {
    await cluster.put("read", 1);
    const { engine, ids } = losing(2);
    let runs = 0;
    const result = await new EngineStore(engine).transaction(async (t) => {
      runs += 1;
      await t.get("read");
      if (runs === 1) await cluster.put("read", 2);
      t.add("changes", 1);
    });
    t.match(result, { outcome: "committed", attempts: 2 });
    t.equal(new Set(ids).size, 2, "one id for each attempt");
    t.equal((await cluster.get("changes")).value, 1);
  },
);

t.test("an outcome that cannot be asked for stays unknown", async (t) => {
  const serving = await serve(cluster);
  t.teardown(() => serving.close());
  const result = await withGrowingDeadline(2000, async (deadlineMs) => {
    const { link, proxy } = await linkedThroughProxy(t, serving.port);
    const key = `heard of ${deadlineMs}`;
    const halfTime = performance.now() + deadlineMs / 2;
    proxy.dropsResponses = true;
    const running = link.transaction((t) => t.put(key, "no"), { deadlineMs });
    const { value } = await pauseFor(
      () => cluster.get(key),
      ({ value }) => value !== undefined,
      deadlineMs / 2,
    );
    proxy.close();
    await hasNoticed(link);
    const wasCutInTime = value !== undefined && performance.now() < halfTime;
    const ended = await running;
    return wasCutInTime ? ended : undefined;
  });
  t.match(result, { outcome: "unknown", why: { code: "gateway-lost" } });
  t.match(await cluster.outcome(result.txn ?? ""), { outcome: "committed" });
});

t.test("a cluster that is gone is the reason, whatever a function was waiting for", async (t) => {
  const serving = await serve(cluster);
  t.teardown(() => serving.close());
  const { link, proxy } = await linkedThroughProxy(t, serving.port);
  proxy.close();
  await hasNoticed(link);
  const reads = await link.transaction(async (t) => t.put("a", (await t.get("a")).value ?? 1), { deadlineMs: 1000 });
  t.match(reads, { outcome: "aborted", why: { code: "no-cluster" } });
  await t.rejects(link.put("a", 1, { deadlineMs: 100 }), { code: "no-cluster", kind: "unavailable", definite: true });
});

t.test("a connection that breaks during the transfer of a file is a transient failure", async (t) => {
  const serving = await serve(cluster);
  t.teardown(() => serving.close());
  const proxy = await FaultProxy.to(serving.port);
  t.teardown(() => proxy.close());
  // The client of the command line does not order its writes, so this is the client of an application.
  const link = await connect(proxy.url);
  t.teardown(() => link.close());
  const content = Buffer.alloc(100_000);
  const reconnect = async () => {
    proxy.cut();
    await until("the client has reconnected", () => link.get("a").then(Boolean, () => false));
  };
  async function* interrupted(lose: () => unknown) {
    yield content;
    await lose();
    yield content;
  }
  const inFunction = (work: (t: Transaction) => Promise<unknown>) => link.transaction(work, GENEROUS);
  await cluster.files.write("stored", content, GENEROUS);
  const calls: Record<string, () => Promise<unknown>> = {
    "between two chunks": () => link.files.write("lost", interrupted(reconnect), GENEROUS),
    "during a chunk": () =>
      link.files.write(
        "lost",
        interrupted(() => proxy.cut()),
        GENEROUS,
      ),
    "before the commit of a function": () => inFunction((t) => t.files.write("lost", content).then(reconnect)),
    "during a download": () =>
      inFunction(async (t) => {
        const file = await t.files.read("stored");
        await reconnect();
        await file.text();
      }),
    "while a write waits for an earlier one": async () => {
      const [earlier, cancel] = [new PassThrough(), new AbortController()];
      void link.files.write("lost", earlier, { signal: cancel.signal });
      const uploaded = deferred();
      const writing = link.files.write("lost", content, { ...GENEROUS, onProgress: () => uploaded.resolve() });
      await uploaded.promise;
      // A later upload gives the first one the time to end. Otherwise the cut interrupts the upload, with the same error.
      await link.files.stage(content);
      await reconnect();
      cancel.abort();
      return writing;
    },
  };
  for (const [name, call] of Object.entries(calls)) {
    const failure = await call().then(
      (result) => ({ result }),
      (error: unknown) => error,
    );
    t.match(failure, { code: "unavailable", message: /the connection broke/, result: undefined }, name);
  }
  const staged = await link.files.stage(content);
  await reconnect();
  const mixed = inFunction((t) => Promise.all([t.files.write("lost", staged), t.files.write("other", content)]));
  await t.rejects(mixed, { code: "no-content" }, "the caller has to stage its own content again");
  await t.rejects(cluster.files.stat("lost"), { code: "not-found" });
});
