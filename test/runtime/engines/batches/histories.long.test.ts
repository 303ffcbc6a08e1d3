/** Batches of writes and of transaction functions, also with signals, ids and counters, are strictly serializable, also while nodes are killed. */

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { checkHistory } from "../../../../cli/prove/history/check.js";
import { HistoryRecorder, type Micro } from "../../../../cli/prove/history/history.js";
import { readHistory } from "../../../../cli/prove/history/read.js";
import type { ReturningStore, StoreTransaction, Value } from "../../../../runtime/client.js";
import { killHard } from "../../../crash/kill-hard.js";
import { connect, open, serve } from "../../../fixture.js";
import { timeLimit } from "../../../limits.js";
import { nextRandom } from "../../../random.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";
import { onEveryEngine, times } from "./engines.js";

const CLIENTS = 24;
const KEYS = 400;
const BATCHED_WRITES = 200;
const isUpdate = (value: number) => value % 5 === 0;
const anyKey = () => `k/${Math.floor(nextRandom() * KEYS)}`;

/** Each value is written once. The kind of the call follows from the value. */
async function send(app: ReturningStore, recorder: HistoryRecorder, client: number, value: number) {
  const [read, written] = isUpdate(value) ? ["k/0", "k/0"] : [anyKey(), anyKey()];
  const steps = (seen: Value): Micro[] => [
    ["r", read, seen],
    ["w", written, value],
  ];
  if (value % 2 === 0 && !isUpdate(value)) {
    recorder.invoke(client, { f: "put", key: written, value });
    return app.put(written, value, value % 4 === 0 ? { signal: new AbortController().signal } : {});
  }
  recorder.invoke(client, { f: "txn", value: steps(null) });
  if (isUpdate(value)) {
    let seen: Value = null;
    const change = (stored: Value = null) => {
      seen = stored;
      return value;
    };
    return { ...(await app.update(written, change)), value: steps(seen) };
  }
  const work = async (t: StoreTransaction) => {
    const { value: seen = null } = await t.get(read);
    t.put(written, value);
    return steps(seen);
  };
  return app.transaction(work, value % 4 === 1 ? { id: `function-${value}` } : {});
}

/** Runs clients until enough of their writes have committed in batches, and `faults` has resolved. */
async function judge(t: Test, apps: ReturningStore[], faults: Promise<unknown> = Promise.resolve()) {
  const file = join(temporaryFolder(t), "history.jsonl");
  const recorder = new HistoryRecorder(file);
  const [commits, updates] = [new Set<string | undefined>(), new Set<string | undefined>()];
  let [requests, batched, sharedUpdates, isOver] = [0, 0, 0, false];
  const isDone = () => isOver && batched >= BATCHED_WRITES && sharedUpdates > 0;
  const noteCommit = (value: number, txn: string | undefined) => {
    batched += Number(commits.has(txn));
    commits.add(txn);
    if (!isUpdate(value)) return;
    sharedUpdates += Number(updates.has(txn));
    updates.add(txn);
  };
  const work = async (index: number) => {
    const inTime = timeLimit("writes have shared batches");
    for (let client = index; !isDone() && inTime();) {
      const value = ++requests;
      const result = await send(apps[index % apps.length] as ReturningStore, recorder, client, value);
      if (result.outcome === "committed") {
        recorder.ok(client, "value" in result ? result.value : undefined);
        noteCommit(value, result.txn);
      } else if (result.outcome === "aborted") recorder.fail(client);
      else {
        recorder.info(client);
        client += CLIENTS;
      }
    }
  };
  await Promise.all([faults.finally(() => (isOver = true)), ...times(CLIENTS, work)]);
  recorder.close();
  t.same(checkHistory(await readHistory(file)).anomalies, []);
  t.ok(batched >= BATCHED_WRITES, `${batched} of ${requests} writes have shared a commit`);
  t.ok(sharedUpdates > 0, "updates of one key have shared a commit");
}

onEveryEngine("a history with batches", (t, app) => judge(t, [app]), 0);

t.test("a history with batches of two applications, while nodes are killed", async (t) => {
  await using cluster = await open({ temporary: true, hosts: "processes", replicas: 2 });
  const serving = await serve(cluster);
  t.teardown(() => serving.close());
  await using client = await connect(serving.url);
  const kill = async () => {
    for (const node of ["n1", "c1", "n2"]) {
      await sleep(200 + 300 * nextRandom());
      await killHard(await cluster.status(), node);
      await cluster.put("is-back", node, { protocol: "2pc" });
    }
  };
  await judge(t, [cluster, client], kill());
});
