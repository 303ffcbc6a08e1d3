/** One trial of recovery: finds a rate that the machine carries easily, applies a disturbance, keeps the rate, and judges. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Random } from "../../../cli/prove/simulation/random.js";
import { DISTURBANCES } from "./disturbances.js";
import { LOADS, SESSIONS } from "./loads.js";
import { maximumOf, OpenLoop, type Sent, spanOf, spanOfMs } from "./open-loop.js";
import type { Setting, Store, Target } from "./targets.js";

export type Plan = Setting & { load: string; disturbance: string; forMs: number };
export type Verdict = { figures: string; violations: string[] };
/** `attempts` is the work for each success, in calls of the application's code or in transactions of the target. */
type Level = { share: number; attempts: number; errors: string };

const MEASURED_MS = 2000;
/** Ten times this share of the maximum is an overload. */
const EASY_SHARE = 0.15;
const RECOVERED_SHARE = 0.95;

export async function runTrial(target: Target, plan: Plan, random: Random): Promise<Verdict> {
  const { deadlineMs, forMs } = plan;
  const [load, disturbance] = [LOADS[plan.load], DISTURBANCES[plan.disturbance]];
  if (!load || !disturbance) throw new Error(`There is no load ${plan.load}, or no disturbance ${plan.disturbance}.`);
  await addSessions(target.operator);
  const request = await load.start(target, plan);
  let maximum = 0;
  // The first round warms up. Callers of one key can hinder each other, so a single one may be the fastest.
  for (const callers of [16, 1, 64]) maximum = Math.max(maximum, await maximumOf(request, callers, MEASURED_MS));
  const loop = new OpenLoop(request, EASY_SHARE * maximum);
  const measure = () => levelOf(loop, target.operator, deadlineMs);
  let before = await measure();
  for (let tries = 1; before.share < 0.99 && tries <= 3; tries += 1) {
    loop.perSecond /= 2;
    before = await measure();
  }
  const violations: string[] = [];
  const disturb = () => disturbance.run({ target, loop, random, forMs });
  const during = await spanOf(() => disturb().catch((error) => violations.push(`the disturbance failed: ${error}`)));
  await sleep(2 * deadlineMs);
  const after = await measure();
  loop.stop();

  // The queues take a deadline to fill, so the second half shows what lasts.
  const kept = loop.successesPerSecondIn({ from: (during.from + during.to) / 2, to: during.to });
  const whole = { maximum, rate: loop.perSecond };
  if (before.share < RECOVERED_SHARE) violations.push(`no rate was carried: ${before.errors}`);
  if (after.share < RECOVERED_SHARE) violations.push(`only ${percent(after.share)} succeed again: ${after.errors}`);
  if (after.attempts > 1.25 * before.attempts + 0.25) violations.push("the attempts for each success stay high");
  if (disturbance.keeps && kept < whole[disturbance.keeps] / 2)
    violations.push(`the successes fell below half of the ${disturbance.keeps}: ${errorsOf(loop.dueIn(during))}`);
  const rates = `maximum ${Math.round(maximum)}/s, rate ${Math.round(loop.perSecond)}/s, meanwhile ${Math.round(kept)}/s`;
  const attempts = `${before.attempts.toFixed(2)} attempts before and ${after.attempts.toFixed(2)} after`;
  return { figures: `${rates}, ${percent(after.share)} succeed again, ${attempts}`, violations };
}

async function addSessions(store: Store): Promise<void> {
  for (let first = 0; first < SESSIONS.count; first += 1000) {
    const put = (n: number) => ({ op: "put", key: SESSIONS.prefix + (first + n), value: "x".repeat(50) }) as const;
    await store.transact([...Array(1000).keys()].map(put), { deadlineMs: 60_000 });
  }
}

/** A request that succeeds after its deadline counts as failed, because its caller has given up. */
async function levelOf(loop: OpenLoop, operator: Store, deadlineMs: number): Promise<Level> {
  const earlier = await transactionsOf(operator);
  const due = loop.dueIn(await spanOfMs(MEASURED_MS));
  const later = await transactionsOf(operator);
  for (const until = performance.now() + deadlineMs; performance.now() < until; await sleep(20))
    if (due.every(({ endedAt }) => endedAt)) break;
  const successes = due.filter(({ dueAt, endedAt = 0, attempts }) => attempts && endedAt - dueAt <= deadlineMs);
  const calls = due.reduce((sum, { attempts = 1 }) => sum + attempts, 0) / Math.max(1, successes.length);
  const transactions = (later.all - earlier.all) / Math.max(1, later.committed - earlier.committed);
  return {
    share: successes.length / Math.max(1, due.length),
    attempts: Math.max(calls, transactions),
    errors: errorsOf(due),
  };
}

async function transactionsOf(operator: Store): Promise<{ all: number; committed: number }> {
  const counts = { all: 0, committed: 0 };
  for (const [, labels = "", count] of (await operator.metrics()).matchAll(/^ayes_transactions_total(\S*) (\d+)/gm)) {
    counts.all += Number(count);
    if (labels.includes('"committed"')) counts.committed += Number(count);
  }
  return counts;
}

function errorsOf(requests: readonly Sent[]): string {
  const counts: Record<string, number> = {};
  for (const { endedAt, error = endedAt ? "succeeded" : "unanswered" } of requests)
    counts[error] = (counts[error] ?? 0) + 1;
  return JSON.stringify(counts);
}

function percent(share: number): string {
  return `${Math.floor(100 * share)}%`;
}
