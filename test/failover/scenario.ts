/**
 * One failover for each assignment of roles. Orders are held at every step of the commit at the same time, and the primary is then
 * killed, so that one failover covers all steps.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../cli/terminal/polling.js";
import { pauseFor } from "../limits.js";
import { gateSample, sample } from "../sample.js";
import type { Breakpoint } from "../servers/breakpoint-proxy.js";
import { type Test, t } from "../tap.js";
import { SinglePostgres } from "./postgres.js";
import type { Database, Replicated } from "./replicated.js";
import { type Databases, type Order, type Roles, Shop } from "./shop.js";

export type Failover<Failing extends Replicated> = {
  skip: string | false;
  /** The failovers share the roles. Those with different turns take different thirds of them. */
  turn: 0 | 1 | 2;
  start(): Promise<Failing>;
  /** Runs before the orders that the failover interrupts. */
  beforeOrders?(database: Failing): Promise<void>;
  addressMoves: "before the promotion" | "after the promotion";
};

const ROLES: Readonly<Record<string, Roles>> = {
  "join, it only prepares": { entry: "join", decides: "other", keys: "other" },
  "join, it prepares and holds the keys": { entry: "join", decides: "other", keys: "failing" },
  "join, it only decides": { entry: "join", decides: "failing", keys: "other" },
  "join, it decides and holds the keys": { entry: "join", decides: "failing", keys: "failing" },
  "open, it prepares and the cluster decides": { entry: "open", decides: "cluster", keys: "cluster" },
  "open, it prepares and another database decides": { entry: "open", decides: "other", keys: "cluster" },
  "open, it decides": { entry: "open", decides: "failing", keys: "cluster" },
};
/**
 * How long the address points at the standby before the promotion. Ayes forgets decisions and scans for prepared transactions once
 * a second, and must draw no conclusion from what the standby says in that time.
 */
const UNPROMOTED_MS = 2500;
/** Each round waits longer for its orders than the round before, so a slow machine only needs more rounds. */
const ROUND_MS = 1500;
const ROUNDS = 8;
const COMMIT = /\bcommit\b/;

type Step = Pick<Breakpoint, "statement" | "moment"> & { name: string; database: Database; isDecided: boolean };
type HeldOrder = Order & { step: Step; answer: Promise<string>; heldAttempt?: string | undefined };

export function testFailover<Failing extends Replicated>(failover: Failover<Failing>): void {
  const third = sample(Object.entries(ROLES), { stride: 3, first: failover.turn });
  for (const [name, roles] of gateSample(third, { first: 1, outerStride: 3 })) {
    t.test(name, { skip: failover.skip }, async (t) => {
      // Teardowns run in reverse order, so the shop closes before its databases stop.
      const failing = await failover.start();
      t.teardown(() => failing.stop());
      const other = await SinglePostgres.start();
      t.teardown(() => other.stop());
      const shop = await Shop.open({ failing, other }, roles);
      t.teardown(() => shop.close());
      t.equal(
        await shop.place({ name: "first", hasIdempotencyKey: true }),
        "committed",
        "an order before the failover",
      );
      await failover.beforeOrders?.(failing);
      const { orders, release } = await holdOrders(shop, stepsOf({ failing, other }, roles));
      await failing.killPrimary();
      if (failover.addressMoves === "before the promotion") failing.moveAddress();
      release();
      if (failover.addressMoves === "before the promotion") await sleep(UNPROMOTED_MS);
      await failing.promote();
      failing.moveAddress();
      await compare(t, shop, orders);
    });
  }
}

/** The cluster's own decision is no statement. It lies between "after prepare" and "before commit prepared". */
function stepsOf(databases: Databases, { decides }: Roles): Step[] {
  const preparing = decides === "failing" ? databases.other : databases.failing;
  const around = (name: string, database: Database, statement: RegExp, [before, after]: [boolean, boolean]): Step[] => [
    { name: `before ${name}`, database, statement, moment: "before", isDecided: before },
    { name: `after ${name}`, database, statement, moment: "after", isDecided: after },
  ];
  return [
    ...around("prepare", preparing, preparing.statements.prepare, [false, false]),
    ...(decides === "cluster" ? [] : around("the decision", databases[decides], COMMIT, [false, true])),
    ...around("commit prepared", preparing, preparing.statements.commitPrepared, [true, true]),
  ];
}

/**
 * Starts two orders for each step, one with an idempotency key, and resolves when every order has reached its step. In MariaDB,
 * two keys can share a lock by chance, so that a held order blocks another. The orders then finish, and new orders take their place.
 */
async function holdOrders(shop: Shop, steps: readonly Step[]): Promise<{ orders: HeldOrder[]; release(): void }> {
  for (let round = 1; ; round += 1) {
    let release = () => {};
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    const orders = steps.flatMap((step) =>
      [false, true].map((hasIdempotencyKey) => {
        // The name is sent to the databases, where words with spaces between them would match a breakpoint.
        const name = `${step.name}${hasIdempotencyKey ? " with id" : ""} ${round}`.replaceAll(" ", "_");
        return placeAndHold(shop, { name, hasIdempotencyKey }, step, released);
      }),
    );
    const missing = () => orders.filter(({ heldAttempt }) => heldAttempt === undefined).map(({ name }) => name);
    await until("every order has reached its step", () => missing().length === 0, round * ROUND_MS).catch(() => {});
    const late = missing();
    if (late.length === 0) return { orders, release };
    release();
    await Promise.all(orders.map(({ answer }) => answer));
    if (round === ROUNDS) throw new Error(`These orders did not reach their step: ${late.join(", ")}.`);
  }
}

function placeAndHold(shop: Shop, order: Order, step: Step, released: Promise<void>): HeldOrder {
  const hold = async () => {
    const attempt = shop.attempts.findLast(isOf(order.name));
    // MariaDB sends the first results of a batch before it runs the batch's commit, so a response does not prove the commit.
    const isVisible = async () =>
      (await step.database.query(`select 1 from sold where attempt = '${attempt}'`)).length > 0;
    const mustBeVisible = step.moment === "after" && step.isDecided;
    if (!mustBeVisible || (await pauseFor(isVisible, Boolean, ROUND_MS))) held.heldAttempt = attempt;
    await released;
  };
  step.database.address.breakAt({ ...step, marker: Shop.markerOf(order), action: hold });
  const held: HeldOrder = { ...order, step, answer: shop.place(order) };
  return held;
}

function isOf(order: string): (attempt: string) => boolean {
  return (attempt) => attempt.startsWith(`${order}#`);
}

async function compare(t: Test, shop: Shop, orders: readonly HeldOrder[]): Promise<void> {
  const answers = await Promise.all(orders.map(({ answer }) => answer));
  t.same(await shop.unresolved(), [], "nothing stays prepared or in doubt");
  const attemptsBeforeRepeating = new Set(shop.attempts);
  const repeated = new Map<string, string>();
  for (const order of orders.filter(({ hasIdempotencyKey }) => hasIdempotencyKey))
    repeated.set(order.name, await shop.place(order));
  t.equal(await shop.place({ name: "last", hasIdempotencyKey: false }), "committed", "an order after the failover");
  const contents = await shop.contents();
  const inEachStore = (attempts: (all: string[]) => string[]) =>
    Object.fromEntries(Object.entries(contents).map(([store, all]) => [store, attempts(all)]));
  for (const [index, { name, step, hasIdempotencyKey, heldAttempt = "" }] of orders.entries()) {
    const answer = answers[index] ?? "";
    const committed = step.isDecided ? heldAttempt : contents.other.find(isOf(name));
    const title = `${step.name}${hasIdempotencyKey ? ", with an idempotency key" : ""}`;
    const expected = inEachStore(() => (committed === undefined ? [] : [committed]));
    t.strictSame(
      inEachStore((all) => all.filter(isOf(name))),
      expected,
      `${title}: all stores agree`,
    );
    if (hasIdempotencyKey) t.equal(repeated.get(name), "committed", `${title}: the repeated request commits`);
    const outcome = committed !== undefined && attemptsBeforeRepeating.has(committed) ? "committed" : "aborted";
    t.ok(answer === outcome || answer === "unknown", `${title}: the answer "${answer}" fits the outcome "${outcome}"`);
  }
  const all = [...contents.other].sort();
  t.strictSame(
    inEachStore((attempts) => attempts.toSorted()),
    inEachStore(() => all),
    "no store holds anything else",
  );
}
