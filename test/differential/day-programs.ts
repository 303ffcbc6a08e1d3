/**
 * Generates ordinary days of a cluster: up to four people use it concurrently, and nothing is broken. So every write must commit,
 * and every read must agree with the person's model.
 */

import { equal, fail, ok } from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import * as fc from "fast-check";
import { Random } from "../../cli/prove/simulation/random.js";
import { until } from "../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { connect, open, serve, settled } from "../fixture.js";
import { DEED_NAMES, DEEDS, type DeedName, SHARED } from "./day-deeds.js";
import { Person } from "./day-person.js";
import { type Part, part } from "./search.js";

/** `seed` selects the keys and values of the deeds. */
type Visit = { name: string; connects: boolean; seed: number; deeds: DeedName[] };
/** A day is a plan and its visits. A reduced day may lack the plan, and then has a cluster with the default options. */
type Line = Visit | ReturnType<typeof planOf>;

const NAMES = ["ann", "bob", "cid", "dot"];

export const days: Part = part(fc.nat().map(dayOf), runDay, shorterVisits);

function dayOf(seed: number): Line[] {
  const random = new Random(seed, "day");
  const visits = random.sample(NAMES, random.whole(1, NAMES.length)).map((name): Visit => {
    const deeds = Array.from({ length: random.whole(10, 30) }, () => random.pick(DEED_NAMES));
    return { name, connects: random.chance(0.5), seed, deeds: [...deeds, "sessions", "scan"] };
  });
  return [planOf(random), ...visits];
}

function planOf(random: Random) {
  const replicas = random.pick([1, 2, 3, 3]);
  const membership = random.pick(["all", "all", "up-set"] as const);
  const coordinators = membership === "all" ? 1 : undefined;
  const protocol = membership === "all" ? random.pick(["2pc", "2pc", "3pc"] as const) : undefined;
  const hosts = random.pick(["threads", "threads", "processes"] as const);
  const leader = membership === "all" ? "c1" : "n1";
  const isLate = random.chance(0.4) && replicas > 1;
  const late = isLate ? ([leader, `n${replicas}`, random.pick([5, 30, 120])] as const) : undefined;
  return { options: { replicas, membership, coordinators, protocol, hosts }, late };
}

/** Returns the halves of a visit, and then the visit without each of its deeds. */
function shorterVisits(line: Line): Line[] {
  if (!("deeds" in line) || line.deeds.length < 2) return [];
  const { deeds } = line;
  const middle = Math.floor(deeds.length / 2);
  const shorter = [deeds.slice(0, middle), deeds.slice(middle), ...deeds.map((_, place) => deeds.toSpliced(place, 1))];
  return shorter.map((deeds) => ({ ...line, deeds }));
}

async function runDay(lines: Line[]): Promise<void> {
  const plan = lines.find((line) => "options" in line);
  await using closing = new AsyncDisposableStack();
  const cluster = closing.adopt(await open({ temporary: true, chaos: true, ...plan?.options }), (it) => it.close());
  const serving = closing.adopt(await serve(cluster), (it) => it.close());
  if (plan?.late) await cluster.delay(...plan.late);
  const link = () => connect(serving.url);
  const visits = lines
    .filter((line) => "deeds" in line)
    .map(async ({ name, connects, seed, deeds }) => {
      const db = connects ? closing.adopt(await link(), (it) => it.close()) : cluster;
      const person = new Person(name, db, link, new Random(seed, name));
      await live(person, deeds);
      return person;
    });
  // The cluster stays open for the other people after a failure.
  await Promise.allSettled(visits);
  await checkEvening(cluster, await Promise.all(visits));
}

/** Runs the deeds, while a watch must report every change. */
async function live(person: Person, deeds: readonly DeedName[]): Promise<void> {
  const { db, name } = person;
  const seen = new Map<string, unknown>();
  const watch = db.watch({ prefix: `${name}/` });
  await watch.started;
  const watching = (async () => {
    for await (const { changes } of watch) {
      for (const { key, value } of changes)
        value === undefined ? seen.delete(String(key)) : seen.set(String(key), value);
    }
  })();
  const left = async () => {
    const { entries } = await db.scan({ prefix: `${name}/`, limit: 1000 });
    return new Map<string, unknown>(entries.map(({ key, value }) => [String(key), value]));
  };
  try {
    for (const deed of deeds)
      await DEEDS[deed](person).catch((error: unknown) => fail(`${name}: ${deed} failed: ${error}`));
    await until(`${name} was told of all changes`, async () => isDeepStrictEqual(await left(), seen));
  } finally {
    await watch.return?.();
    await watching;
  }
}

/** Throws unless the due keys expire, the shared count is right, no node has failed, and the replicas agree. */
async function checkEvening(cluster: ReturningCluster, people: readonly Person[]): Promise<void> {
  const entries = people.flatMap(({ model }) => [...model]);
  const soon = performance.now() + 1000;
  const overdue = entries.flatMap(([key, { expiresAt }]) => (expiresAt && expiresAt <= soon ? [key] : []));
  await until(`these have expired: ${overdue}`, async () => {
    const found = await Promise.all(overdue.map((key) => cluster.get(key)));
    return found.every(({ value }) => value === undefined);
  });
  const counted = people.reduce((sum, person) => sum + person.counted, 0);
  const shared = Number((await cluster.get(SHARED)).value ?? 0);
  equal(shared, counted, `the shared count is ${shared}, not ${counted}`);
  await settled(cluster);
  const { nodes } = await cluster.status();
  const failed = nodes.filter(({ restarts, state }) => restarts > 0 || state !== "up").map(({ id }) => id);
  ok(failed.length === 0, `${failed} failed without a reason`);
  const { whole, differences } = await cluster.verify();
  ok(whole, `the replicas differ: ${JSON.stringify(differences)}`);
}
