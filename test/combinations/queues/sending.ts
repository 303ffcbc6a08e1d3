/** The scenarios that send and change jobs: in the application's own transaction, in a transaction function, alone, and by schedules. */

import { createHash } from "node:crypto";
import { until } from "../../../cli/terminal/polling.js";
import type { SendOptions, Value } from "../../../runtime/client.js";
import { seed } from "../../sample.js";
import type { Client, Step } from "../client.js";
import { nameOf, type Side } from "../configurations.js";
import { ormsOn } from "../orm-clients.js";
import { LIMITS } from "../play.js";
import { isRefusedOnce, refusalOfFunction, refusalOfTransaction } from "./model.js";
import { HOUR_MS, OWN_ERROR, type QueueScenario, type Scene, TEA } from "./scene.js";

type Sender = { side: Side; client: Client };
type Sending = [data: Value, options: SendOptions];

const [URGENT, REMINDER] = ["urgent 🔥", "reminder ⏰"];
/** The second job has the id of the first, which must neither change that job nor abort the transaction. */
const SENDINGS: readonly Sending[] = [
  [TEA, { id: URGENT, priority: 5 }],
  ["duplicate", { id: URGENT }],
  ["it's \\ $1 ? 🫖", { id: REMINDER, replace: true, priority: 2 }],
  [Buffer.from([0, 39, 255]), { group: "table 🪑", priority: -1 }],
  ["after the bytes", { group: "table 🪑", priority: 1 }],
];
const IN_ORDER = SENDINGS.map(([data]) => data).filter((data) => data !== "duplicate");

async function drained(s: Scene): Promise<Value[]> {
  const seen: Value[] = [];
  const counts = await s.call((queue) => queue.drain(({ data }) => void seen.push(data), { concurrency: 1 }));
  s.expect("drain", counts, { done: seen.length, failed: 0 });
  return seen;
}

/** Sends jobs in a transaction that the library begins, and resolves with the answer to that transaction. */
async function sendInOwn(
  s: Scene,
  { side, client }: Sender,
  sendings: readonly Sending[],
  ...more: Step[]
): Promise<string> {
  const steps = sendings.map(
    ([data, options]): Step =>
      (transaction) =>
        s.queue.send(data, { ...options, transaction }),
  );
  const busy = side === "first" ? [() => s.exhaustPool(1)] : [];
  return s.answerOf(() => client.transact({ id: s.name, item: "own" }, [...busy, ...steps, ...more]));
}

function senderAt(s: Scene, side: Side): Sender {
  return { side, client: s.application.parts[side].client };
}

/** The ORMs of a database take turns, because each would cost as much as the whole scenario. */
async function playOrm(s: Scene): Promise<void> {
  const orms = ormsOn(s.configuration.database);
  const turn = createHash("sha1")
    .update(`${seed} ${nameOf(s.configuration)}`)
    .digest()
    .readUInt16BE();
  const [, open] = orms[turn % orms.length] as (typeof orms)[number];
  const client = await open({ address: s.application.parts.first.address, connections: 1, decides: true });
  await playOwnTransaction(s, { side: "first", client }).finally(() => client.close());
}

async function playOwnTransaction(s: Scene, sender: Sender): Promise<void> {
  const { side } = sender;
  const refusal = refusalOfTransaction(s.configuration, side);
  const throwing = () => {
    throw s.error;
  };
  const answer = await sendInOwn(s, sender, SENDINGS, throwing);
  if (!isRefusedOnce(s.configuration, side, answer)) s.expect("the rollback", answer, refusal ?? OWN_ERROR);
  await s.expectCounts({});
  if (refusal) return s.expectRows(undefined);
  await s.send("old", { id: REMINDER, delayMs: HOUR_MS });
  s.expect("the second rollback", await sendInOwn(s, sender, SENDINGS, throwing), OWN_ERROR);
  await s.expectJob(REMINDER, { data: "old", priority: 0 });
  s.expect("the commit", await sendInOwn(s, sender, SENDINGS), "returned");
  await s.expectRows("own", [side]);
  await s.expectCounts({ waiting: 4, ready: 4 });
  s.expect("the jobs", await drained(s), IN_ORDER);
}

async function playFunction(s: Scene): Promise<void> {
  const refusal = refusalOfFunction(s.configuration);
  await s.send("old", { id: REMINDER, delayMs: HOUR_MS });
  await s.send("unwanted", { id: "unwanted 🗑" });
  for (const throws of [true, false]) {
    await s.exhaustPool();
    const changing = s.application.shop.transaction(async (t) => {
      await s.insertRows(t, "function");
      t.cancel(s.queue, "unwanted 🗑");
      for (const sending of SENDINGS) t.send(s.queue, ...sending);
      if (throws) throw s.error;
    }, LIMITS);
    const answer = await s.answerOf(() => changing);
    // The function can come to its own end before it comes to the step that Ayes refuses.
    if (!throws || answer !== OWN_ERROR)
      s.expect("the function", answer, refusal ?? (throws ? OWN_ERROR : "committed"));
    const commits = !throws && !refusal;
    await s.expectRows(commits ? "function" : undefined);
    await s.expectCounts(commits ? { waiting: 4, ready: 4, cancelled: 1 } : { waiting: 2, ready: 1, delayed: 1 });
  }
  await s.expectJob(REMINDER, refusal ? { data: "old" } : { data: IN_ORDER[1], priority: 2 });
}

export const SENDING: readonly QueueScenario[] = [
  {
    title: "own transaction in the first database",
    writesRows: true,
    play: (s) => playOwnTransaction(s, senderAt(s, "first")),
  },
  {
    title: "own transaction of an ORM beside the pool",
    writesRows: true,
    canBeStaged: ({ database }) => ormsOn(database).length > 0,
    play: playOrm,
  },
  {
    title: "own transaction in the second database",
    writesRows: true,
    canBeStaged: ({ second }) => second !== "none",
    play: (s) => playOwnTransaction(s, senderAt(s, "second")),
  },
  {
    title: "own transaction while a worker is idle",
    waits: true,
    canBeStaged: (configuration) => !refusalOfTransaction(configuration, "first"),
    async play(s) {
      await using _ = s.queue.work(({ data }) => data);
      await s.send("earlier", { id: "earlier" });
      await s.queue.result("earlier");
      s.expect("the commit", await sendInOwn(s, senderAt(s, "first"), [[TEA, { id: URGENT }]]), "returned");
      s.expect("the result", await s.observed.result(URGENT), TEA);
    },
  },
  { title: "t.send and t.cancel", writesRows: true, play: playFunction },
  {
    title: "priority and replace",
    async play(s) {
      await s.send("old", { id: REMINDER, delayMs: HOUR_MS });
      for (const sending of SENDINGS.toReversed().slice(2)) await s.send(...sending);
      await s.send(TEA, { id: URGENT, replace: true, priority: 5 });
      for (const sending of SENDINGS.slice(3)) await s.send(...sending);
      s.expect("the jobs", await drained(s), IN_ORDER);
      await s.send("again", { id: URGENT, replace: true });
      await s.expectJob(URGENT, { state: "waiting", data: "again", attempt: 0 });
      s.expect("the job after a finished one", await drained(s), ["again"]);
    },
  },
  {
    title: "named schedules",
    waits: true,
    async play(s) {
      const names = ["eu", "us"];
      const seen = new Set<Value>();
      for (const name of names) {
        const scheduling = () => s.call((queue) => queue.schedule("* * * * * *", { name, data: `${name} ${TEA}` }));
        s.expect("schedule", await s.answerOf(scheduling), "committed");
      }
      await using _ = s.queue.work(({ data }) => {
        seen.add(data);
        throw s.error;
      });
      await until("both schedules have fired", () => seen.size >= names.length);
      s.expect("the data", seen, new Set(names.map((name) => `${name} ${TEA}`)));
      const removed: unknown[] = [];
      for (const name of [...names, "eu"])
        removed.push(Object(await s.call((queue) => queue.unschedule({ name }))).value);
      s.expect("unschedule", removed, [true, true, false]);
    },
  },
];
