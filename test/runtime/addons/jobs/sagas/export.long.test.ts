/** Sagas in every state continue after they were exported from a table to a cluster, and from its backup into a table again. */

import { writeFileSync } from "node:fs";
import { deferred } from "../../../../../runtime/async/deferred.js";
import type { Job, ReturningStore } from "../../../../../runtime/client.js";
import { runAyes } from "../../../../cli/ayes.js";
import { join, open, serve } from "../../../../fixture.js";
import { SKIP, startSqlServer } from "../../../../servers/sql-servers.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { t } from "../../../../tap.js";
import "../warnings.js";

const IDS = ["waits", "notified", "blocked", "running"];

function checkout(keys: string[], pause?: () => Promise<void>) {
  return async (job: Job) => {
    await job.step("reserve", (t) => t.add(["reserved", job.id], 1), { undo: { queue: "undo" } });
    const charge = async ({ key }: { key: string }) => {
      if (job.id === "running") keys.push(key);
      await pause?.();
      return Buffer.from([7]);
    };
    const receipt = await job.call("charge", charge, { undo: { queue: "undo" } });
    if (job.id === "blocked") job.fail("not approved");
    return [receipt, await job.waitFor("review")];
  };
}

t.test("sagas continue", { skip: SKIP.PostgreSQL }, async (t) => {
  const folder = temporaryFolder(t);
  const copy = async (from: string, to: string) => {
    writeFileSync(`${folder}/all.jsonl`, (await runAyes(folder, ["export", "--url", from])).out);
    t.match(await runAyes(folder, ["import", "all.jsonl", "--url", to]), { code: 0 });
  };
  const server = await startSqlServer(t, "PostgreSQL");
  const [source, target] = [await server.database(), await server.database()];
  await using cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  t.teardown(() => serving.close());
  await using app = (await join({ db: source.store() })) as ReturningStore;
  const keys: string[] = [];
  const [started, gate] = [deferred(), deferred()];
  for (const id of IDS.slice(0, 3)) await app.queue("checkout").send(null, { id });
  await app.queue("checkout").drain(checkout(keys));
  await app.queue("undo").drain((job) => job.fail("the bank is closed"));
  await app.queue("checkout").send(null, { id: "running" });
  app.queue("checkout").work(
    checkout(keys, () => started.resolve() ?? gate.promise),
    { concurrency: 1 },
  );
  await started.promise;
  await app.transaction((t) => t.notify("checkout", "notified", "review", "before"));
  await copy(source.url, serving.url).finally(() => gate.resolve());
  await copy(serving.url, target.url);
  await using restored = (await join({ db: target.store() })) as ReturningStore;

  for (const store of [cluster as ReturningStore, restored]) {
    const queue = store.queue("checkout");
    t.match(await queue.get("running"), { state: "waiting", steps: [{ state: "done" }, { state: "started" }] });
    for (const id of ["waits", "running"]) await queue.notify(id, "review", "after");
    await queue.drain(checkout(keys));
    const results = await Promise.all(["waits", "notified", "running"].map((id) => queue.result(id)));
    t.same(
      results,
      ["after", "before", "after"].map((review) => [Buffer.from([7]), review]),
    );
    const { compensation, steps } = (await queue.get("blocked")) ?? {};
    t.equal(compensation, "blocked");
    await store.queue("undo").retry(steps?.[1]?.undo?.id ?? "");
    const undone: unknown[] = [];
    await store.queue("undo").drain((job) => void undone.push(job.undoing?.step));
    t.strictSame(undone, ["charge", "reserve"]);
    t.strictSame(
      (await store.read(IDS.map((id) => ["reserved", id]))).map(({ value }) => value),
      [1, 1, 1, 1],
    );
  }
  t.strictSame([keys.length, new Set(keys).size], [3, 1], "the unfinished call is repeated with its key");
});
