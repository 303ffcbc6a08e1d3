/** Kills the workers of the checkout saga at every point and at random, while the payment service misbehaves. */

import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { CALL_DEADLINE_MS, POINTS, type Point } from "../../../cli/commands/demo/saga/checkout.js";
import { audit, Fleet, hasEnded } from "../../../cli/commands/demo/saga/fleet.js";
import { type Behaviour, type Payments, startPayments } from "../../../cli/commands/demo/saga/payments.js";
import { until } from "../../../cli/terminal/polling.js";
import type { ReturningStore } from "../../../runtime/client.js";
import { nextRandom } from "../../random.js";
import { reached, unlessUnavailable } from "./place.js";
import { query, type Way } from "./ways.js";

const PROGRAM = fileURLToPath(new URL("./worker-program.js", import.meta.url));
const BEHAVIOURS: readonly Behaviour[] = ["works", "works", "works", "fails", "answers late", "acts, then fails"];
const PATIENCE_MS = 240_000;

/** A cancellation can come too late, so such an order may end either way. */
type Plan = { order: string; fate: "ok" | "no" | "cancel"; killAt?: Point };
export type Tally = { whole: number; undone: number; kills: number; violations: string[] };

function plansOf(round: number, points: readonly Point[]): Plan[] {
  const killed = points.map((killAt): Omit<Plan, "order"> => {
    const isUndoing = POINTS.indexOf(killAt) > POINTS.indexOf("shipped");
    return { killAt, fate: isUndoing || (!killAt.startsWith("ship") && nextRandom() < 0.5) ? "no" : "ok" };
  });
  const others = (["ok", "no", "cancel", "cancel", "cancel"] as const).map((fate) => ({ fate }));
  return [...killed, ...others].map((plan, index) => ({ ...plan, order: `${round}-${index}` }));
}

/** Repeats a call until the store has answered it. All of them are idempotent. */
async function surely<T>(call: () => Promise<T>): Promise<T> {
  return (await reached(async () => ({ value: await call() }))).value;
}

async function runOrder(app: ReturningStore, { order, fate }: Plan): Promise<void> {
  const checkout = app.queue("checkout");
  const send = () => checkout.send({ order }, { id: order }).then(({ outcome }) => outcome, unlessUnavailable);
  await until(`order ${order} is sent`, async () => (await send()) === "committed", PATIENCE_MS);
  await sleep(nextRandom() * 3000);
  await surely(() => (fate === "cancel" ? checkout.cancel(order) : checkout.notify(order, "review", fate)));
  for (const end = performance.now() + PATIENCE_MS; !(await surely(() => hasEnded(app, order))); await sleep(300)) {
    if (performance.now() > end)
      throw new Error(`order ${order} is stuck: ${JSON.stringify(await checkout.get(order))}`);
  }
}

async function check(
  way: Way,
  app: ReturningStore,
  payments: Payments,
  plans: readonly Plan[],
  tally: Tally,
): Promise<void> {
  for (const { order, fate } of plans) {
    const seen = await surely(() => audit(app, payments, order));
    if (seen.verdict === (fate === "ok" ? "whole" : "undone")) tally[seen.verdict] += 1;
    else tally.violations.push(`order ${order} with ${fate}: ${JSON.stringify(seen)}`);
    const effects = (["reserved", "restocked", "shipped"] as const).filter((effect) => seen[effect] > 0);
    const expected = effects.map((effect) => `${order} ${effect}`).join();
    for (const [name, database] of Object.entries(way.place.databases)) {
      const read = async () =>
        (await query(database, `select id from orders where id like '${order} %' order by id`))
          .map(({ id }) => id)
          .join();
      // A prepared transaction of a dead worker commits when another process recovers it.
      await until("the rows agree", async () => (await read()) === expected).catch(async () =>
        tally.violations.push(`the rows in ${name} are ${await read()}, not ${expected}`),
      );
    }
  }
}

/** Each round kills a worker at each of the points, and once at a random moment. */
export async function killSagas(way: Way, rounds: number, points: readonly Point[] = POINTS): Promise<Tally> {
  const tally: Tally = { whole: 0, undone: 0, kills: 0, violations: [] };
  const pending = new Set<string>();
  const behave = () => BEHAVIOURS[Math.floor(nextRandom() * BEHAVIOURS.length)] ?? "works";
  const payments = await startPayments(behave, CALL_DEADLINE_MS + 200);
  const places = [way.place, { ...way.place, data: undefined }];
  const commands = places.map((place) => [PROGRAM, JSON.stringify(place), payments.url]);
  const fleet = new Fleet(commands, ({ order, point }) => pending.delete(`${order} ${point}`) && ++tally.kills > 0);
  try {
    await using app = await reached(way.observe);
    for (let round = 0; round < rounds; round += 1) {
      const plans = plansOf(round, points);
      for (const { order, killAt } of plans) if (killAt) pending.add(`${order} ${killAt}`);
      const random = sleep(nextRandom() * 5000).then(() => fleet.kill(Math.round(nextRandom())));
      await Promise.all([random, ...plans.map((plan) => runOrder(app, plan))]);
      tally.kills += 1;
      await check(way, app, payments, plans, tally);
    }
  } finally {
    await fleet.close();
    payments.close();
  }
  if (fleet.failure) tally.violations.push(fleet.failure.message);
  return tally;
}
