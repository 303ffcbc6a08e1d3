/** `ayes demo saga`: three orders go through two workers that are killed, and a payment service that misbehaves. */

import { setTimeout as sleep } from "node:timers/promises";
import { connect, open, type ReturningStore } from "../../../../runtime/client.js";
import { serve } from "../../../../runtime/server/http/server.js";
import { jsonLine } from "../../../statements/json.js";
import { Problem } from "../../../terminal/problem.js";
import { paint, type View } from "../../../terminal/view.js";
import { CALL_DEADLINE_MS, type Point, workCheckouts } from "./checkout.js";
import { audit, Fleet, hasEnded } from "./fleet.js";
import { type Behaviour, type Payments, startPayments } from "./payments.js";

/** The service and the kills use up their lists. */
type Act = { says: string; service: Behaviour[]; kills: Point[]; review: string; expected: "whole" | "undone" };
type Stage = { app: ReturningStore; payments: Payments; fleet: Fleet; view: View; say(text: string): void };

const PATIENCE_MS = 60_000;

const ACTS: readonly Act[] = [
  {
    says: "The worker is killed after the card is charged, before it can store the receipt.",
    service: [],
    kills: ["charge answered"],
    review: "ok",
    expected: "whole",
  },
  {
    says: "The payment service fails, then answers late, and then charges the card but reports an error.",
    service: ["fails", "answers late", "acts, then fails"],
    kills: [],
    review: "ok",
    expected: "whole",
  },
  {
    says: "The review rejects the order, and workers are killed during its compensation.",
    service: [],
    kills: ["refunded", "restocking"],
    review: "no",
    expected: "undone",
  },
];

/** Steps report only when they run, so a replay of finished steps prints nothing. */
const CAPTIONS: Partial<Record<Point, string>> = {
  reserving: 'step "reserve" takes the item from the stock',
  charging: 'call "charge" asks the payment service, always with the same key',
  "charge answered": "the service confirms the charge",
  shipping: "job.transaction() ships the order, and drops the compensations",
  refunding: 'compensation "refund" asks the service to refund that key',
  restocking: 'compensation "restock" puts the item back',
};

const MISBEHAVIOURS: Record<Behaviour, string | undefined> = {
  works: undefined,
  fails: "the service answers 503",
  "answers late": "the service does not answer before the deadline",
  "acts, then fails": "the service charges the card, and answers 500",
};

export async function workSaga(url: string, paymentsUrl: string): Promise<number> {
  workCheckouts(await connect(url, { aborts: "return" }), paymentsUrl);
  // The worker runs until its parent kills it or exits.
  return new Promise(() => undefined);
}

/** `main` is the program that runs `workSaga`. */
export async function showSaga(main: string, view: View, say: (text: string) => void): Promise<number> {
  const acts = structuredClone(ACTS);
  const actOf = (order: string): Act | undefined => acts[Number(order) - 1];
  const payments = await startPayments((order) => {
    const behaviour = actOf(order)?.service.shift() ?? "works";
    if (behaviour !== "works") say(`   ${paint(view, "yellow", String(MISBEHAVIOURS[behaviour]))}`);
    return behaviour;
  }, CALL_DEADLINE_MS + 100);
  await using app = await open({ temporary: true, replicas: 1, aborts: "return" });
  const serving = await serve(app, { port: 0, chaos: false });
  const command = [main, "demo", "saga", "--cluster", serving.url, "--payments", payments.url];
  const fleet = new Fleet([command, command], ({ order, point }) => {
    if (CAPTIONS[point]) say(`   ${CAPTIONS[point]}`);
    const kills = actOf(order)?.kills;
    if (kills?.[0] !== point) return false;
    kills.shift();
    say(`   ${paint(view, "red", "kill -9")}: the lease expires, and another worker continues`);
    return true;
  });
  try {
    say("Each order reserves an item, charges a card, sleeps, waits for a review, and ships.\n");
    let isRight = true;
    for (const [index, act] of acts.entries()) {
      isRight = (await play({ app, payments, fleet, view, say }, String(index + 1), act)) && isRight;
    }
    return isRight ? 0 : 1;
  } finally {
    await fleet.close();
    payments.close();
    await serving.close();
  }
}

async function play({ app, payments, fleet, view, say }: Stage, order: string, act: Act): Promise<boolean> {
  say(paint(view, "bold", `${order}. ${act.says}`));
  const checkout = app.queue("checkout");
  const reaches = async (isReached: () => Promise<boolean>): Promise<void> => {
    for (const until = performance.now() + PATIENCE_MS; !(await isReached()); await sleep(50)) {
      if (fleet.failure) throw new Problem(`the demo cannot continue: ${fleet.failure.message}`);
      if (performance.now() > until) throw new Problem(`order ${order} did not end within ${PATIENCE_MS} ms`);
    }
  };
  const { outcome } = await checkout.send({ order }, { id: order });
  if (outcome !== "committed") throw new Problem(`order ${order} was not sent: its outcome is ${outcome}`);
  await reaches(async () => (await checkout.get(order))?.waitingFor?.[0]?.name === "review");
  say(`   the job waits without a worker, until the review sends "${act.review}"`);
  await checkout.notify(order, "review", act.review);
  await reaches(() => hasEnded(app, order));
  const seen = await audit(app, payments, order);
  const { reserved, charges, shipped, refunds, restocked, verdict } = seen;
  const isRight = verdict === act.expected;
  if (view.json) process.stdout.write(`${jsonLine({ order: Number(order), ...seen, agrees: isRight })}\n`);
  const mark = isRight ? paint(view, "green", "✓") : paint(view, "red", "✗");
  say(
    `   ${mark} ${verdict}: reserved ${reserved}, charged ${charges}, shipped ${shipped}, refunded ${refunds}, restocked ${restocked}\n`,
  );
  return isRight;
}
