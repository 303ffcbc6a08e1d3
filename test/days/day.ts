/**
 * An ordinary day of a cluster, drawn from a seed: some people use it at once, and nothing is broken. So whatever they ask for
 * takes effect, and whatever they read is what they have written.
 */

import { isDeepStrictEqual } from "node:util";
import { Random } from "../../cli/prove/simulation/random.js";
import { until } from "../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { Serving } from "../../runtime/server/http/server.js";
import { connect, open, serve, settled } from "../fixture.js";
import { DEEDS, SHARED, scan, sessions } from "./deeds.js";
import { type Door, Person } from "./person.js";

const NAMES = ["ann", "bob", "cid", "dot"];

/** What went wrong; nothing, if all is well. */
export async function day(seed: number): Promise<string[]> {
  const random = new Random(seed, "day");
  const { late, ...options } = planOf(random);
  const cluster = await open({ temporary: true, chaos: true, ...options });
  const serving = await serve(cluster);
  const links: ReturningCluster[] = [];
  try {
    if (late) await cluster.delay(...late);
    const people: Person[] = [];
    for (const name of random.sample(NAMES, random.whole(1, NAMES.length))) {
      const door = await doorTo(cluster, serving, random);
      if (door.db !== cluster) links.push(door.db);
      people.push(new Person(name, door, new Random(seed, name)));
    }
    await Promise.all(people.map(live));
    return [...people.flatMap(({ flaws }) => flaws), ...(await eveningOf(cluster, people))];
  } finally {
    for (const link of links) await link.close();
    await serving.close();
    await cluster.close();
  }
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
  return { replicas, membership, coordinators, protocol, hosts, late };
}

async function doorTo(cluster: ReturningCluster, { port }: Serving, random: Random): Promise<Door> {
  const again = () => connect(`http://127.0.0.1:${port}`);
  return { db: random.chance(0.5) ? await again() : cluster, again };
}

async function live(person: Person): Promise<void> {
  const { db, random, name } = person;
  const seen = new Map<string, unknown>();
  const watch = db.watch({ prefix: `${name}/` });
  await watch.started;
  const watching = (async () => {
    for await (const { changes } of watch) {
      for (const { key, value } of changes)
        value === undefined ? seen.delete(String(key)) : seen.set(String(key), value);
    }
  })();
  for (let deeds = random.whole(10, 30); deeds > 0; deeds -= 1) {
    const deed = random.pick(DEEDS);
    await deed(person).catch((error: unknown) => person.expect(false, `${deed.name} failed: ${error}`));
  }
  await sessions(person).catch((error: unknown) => person.expect(false, String(error)));
  await scan(person);
  const left = async () => {
    const { entries } = await db.scan({ prefix: `${name}/`, limit: 1000 });
    return new Map<string, unknown>(entries.map(({ key, value }) => [String(key), value]));
  };
  await until(`${name} was told of all changes`, async () => isDeepStrictEqual(await left(), seen));
  await watch.return?.();
  await watching;
}

/** When all have gone home: what had its time is gone, all replicas hold the same, and no node has failed. */
async function eveningOf(cluster: ReturningCluster, people: readonly Person[]): Promise<string[]> {
  const overdue = people.flatMap(({ model }) => model.overdue(performance.now() + 1000));
  await until(`these have expired: ${overdue}`, async () => {
    const found = await Promise.all(overdue.map((key) => cluster.get(key)));
    return found.every(({ value }) => value === undefined);
  });
  const counted = people.reduce((sum, person) => sum + person.counted, 0);
  const shared = Number((await cluster.get(SHARED)).value ?? 0);
  await settled(cluster);
  const { nodes } = await cluster.status();
  const failed = nodes.filter(({ restarts, state }) => restarts > 0 || state !== "up").map(({ id }) => id);
  const { whole, differences } = await cluster.verify();
  return [
    ...(shared === counted ? [] : [`they have counted to ${shared}, not ${counted}`]),
    ...(failed.length === 0 ? [] : [`${failed} failed without a reason`]),
    ...(whole ? [] : [`the replicas differ: ${JSON.stringify(differences)}`]),
  ];
}
