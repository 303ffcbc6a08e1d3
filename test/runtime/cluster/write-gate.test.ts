/** A write that has waited too long costs the nodes nothing, and does not disturb the others. `npm run recovery` has the long form. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Result } from "../../../runtime/api/operations.js";
import { answeredStatus, NO_RESENDS, open, settled } from "../../fixture.js";
import { repeatedAfterStalls, withGrowingDeadline } from "../../limits.js";
import { t } from "../../tap.js";

const app = await open({ temporary: true, replicas: 2, hosts: "processes", chaos: true, settings: NO_RESENDS });
const pid = (await answeredStatus(app)).nodes.find(({ id }) => id === "n2")?.pid as number;
// The cluster would know of `pause`, and choose a variant without batches.
const freeze = () => process.kill(pid, "SIGSTOP");
const thaw = () => process.kill(pid, "SIGCONT");
t.afterEach(thaw);
t.teardown(() => app.close());

function add(key: string, count: number, options = {}): Promise<Result[]> {
  return Promise.all(Array.from({ length: count }, () => app.transact([{ op: "add", key, delta: 1 }], options)));
}

/** How often the replicas have been asked to vote. */
async function votes(): Promise<number> {
  const counts = (await app.metrics()).matchAll(/^ayes_phase_duration_seconds_count\{.*phase="vote".*\} (\d+)/gm);
  return [...counts].reduce((sum, [, count]) => sum + Number(count), 0);
}

t.test("late additions are refused, and the others still commit as one batch", async (t) => {
  await settled(app);
  const before = await votes();
  freeze();
  const [first, patient] = [add("visits", 1), add("visits", 30)];
  const late = await add("visits", 20, { deadlineMs: 300 });
  thaw();
  const [{ txn: winner = "" } = {}] = await first;
  t.same(new Set(late.map(({ outcome }) => outcome)), new Set(["aborted"]));
  t.match(late[0], { why: { code: "conflict", key: "visits", winner, detail: /waited for earlier writes/ } });
  t.match(await app.outcome(late[0]?.txn ?? ""), { outcome: "not-found" }, "no node has heard of it");
  await patient;
  t.equal((await app.get("visits")).value, 31);
  t.equal((await votes()) - before, 2);
});

t.test("a part that runs out of time does not break up its batch", async (t) => {
  const { key, late, rounds } = await withGrowingDeadline(1000, async (deadlineMs) => {
    await settled(app);
    const [key, before, began] = [`likes ${deadlineMs}`, await votes(), performance.now()];
    const [first, hurried, patient] = [add(key, 1), add(key, 1, { deadlineMs }), add(key, 30)];
    await first;
    freeze();
    const wasFrozenInTime = performance.now() - began < deadlineMs / 2;
    const late = await hurried;
    const hasStalled = performance.now() - began > deadlineMs + 500;
    thaw();
    await patient;
    return wasFrozenInTime && !hasStalled ? { key, late, rounds: (await votes()) - before } : undefined;
  });
  t.match(late, [{ outcome: "aborted" }]);
  t.equal((await app.get(key)).value, 31);
  t.ok(rounds >= 2 && rounds <= 3, `${rounds} rounds of votes`);
});

/** Sends more puts than the key can take, and counts their failures. */
async function overload(): Promise<{ refused: number; others: number }> {
  const puts: Promise<Result>[] = [];
  for (; puts.length < 100; await sleep(25)) puts.push(app.put("progress", puts.length, { deadlineMs: 1000 }));
  const failures = (await Promise.all(puts)).flatMap((result) => ("why" in result ? [result.why.detail ?? ""] : []));
  const refused = failures.filter((detail) => detail.includes("earlier writes")).length;
  return { refused, others: failures.length - refused };
}

t.test("of too many puts to one key, the excess is refused instead of timing out at the nodes", async (t) => {
  for (const replica of ["n1", "n2"]) await app.delay("c1", replica, 100);
  const { refused, others } = await repeatedAfterStalls(overload, ({ refused, others }) => refused > 4 * others);
  t.ok(refused > 4 * others, `${refused} of ${refused + others} failures were refusals`);
});
