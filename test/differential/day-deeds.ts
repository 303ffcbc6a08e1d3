/** What people do with a cluster. Each deed throws if its result differs from the model. */

import { deepEqual, ok, rejects } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../cli/terminal/polling.js";
import type { Operation, Value } from "../../runtime/api/operations.js";
import type { Person } from "./day-person.js";

type Deed = (person: Person) => Promise<void>;

/** Counted in by all. */
export const SHARED = "shared/count";
const LIFETIMES_MS = [1, 60, 300, 900, 3_600_000];

const put: Deed = async (person) => {
  const [key, value] = [person.key("k"), person.thing()];
  person.committed(await person.db.put(key, value), `put ${key}`);
  person.model.set(key, { value });
};

const del: Deed = async (person) => {
  const key = person.key(person.random.pick(["k", "session"]));
  person.committed(await person.db.del(key), `del ${key}`);
  person.model.delete(key);
};

const get: Deed = async (person) => {
  const key = person.key(person.random.pick(["k", "session"]));
  person.found(key, (await person.db.get(key)).value);
};

/** A session: renewed, kept for good, or left to expire. */
const session: Deed = async (person) => {
  const [key, value] = [person.key("session"), person.thing()];
  const ttlMs = person.random.pick(LIFETIMES_MS);
  const expiresAt = performance.now() + ttlMs;
  person.committed(await person.db.put(key, value, { ttlMs }), `put ${key} for ${ttlMs} ms`);
  person.model.set(key, { value, expiresAt });
};

/** One after the other, each as soon as the one before has gone, and only then. */
const sessions: Deed = async (person) => {
  for (let round = 0; round < 3; round += 1) {
    const key = `${person.name}/short`;
    const lease = { ttlMs: person.random.pick([1, 100]), checks: [{ key, is: "absent" } as const] };
    person.committed(await person.db.put(key, round, lease), `put ${key}`);
    await until(`${key} has expired`, async () => (await person.db.get(key)).value === undefined);
  }
};

const scan: Deed = async (person) => {
  const { entries } = await person.db.scan({ prefix: `${person.name}/`, limit: 1000 });
  const found = new Map(entries.map(({ key, value }) => [String(key), value]));
  for (const key of new Set([...found.keys(), ...person.model.keys()])) person.found(key, found.get(key));
};

const together: Deed = async (person) => {
  const keys = person.random.sample([1, 2, 3, 4, 5, 6], 3).map((number) => `${person.name}/k${number}`);
  const operations = keys.map((key): Operation => {
    return person.random.chance(0.3) ? { op: "del", key } : { op: "put", key, value: person.thing() };
  });
  const checks = keys.map((key) => ({ key, is: person.model.has(key) ? "exists" : "absent" }) as const);
  person.committed(await person.db.transact(operations, { checks }), "a transaction");
  for (const operation of operations) {
    if (operation.op === "put") person.model.set(String(operation.key), { value: operation.value as Value });
    else if (operation.op === "del") person.model.delete(String(operation.key));
  }
};

/** Many promises begun at once. */
const burst: Deed = async (person) => {
  const wanted = Array.from({ length: person.random.whole(5, 40) }, (_, number) => {
    return { key: `${person.name}/burst${number}`, value: person.thing() };
  });
  const results = await Promise.all(wanted.map(({ key, value }) => person.db.put(key, value)));
  for (const [index, { key, value }] of wanted.entries()) {
    person.committed(results[index] ?? { outcome: "unknown" }, `put ${key} in a burst`);
    person.model.set(key, { value });
  }
};

/** Reads that are begun side by side, one of them for nothing, and what follows from them. */
const compute: Deed = async (person) => {
  const [source, target] = [person.key("k"), person.key("k")];
  const result = await person.db.transaction(async (t) => {
    const [one, other] = [t.get(source), t.get(target)];
    void t.get(person.key("session"));
    const value = [(await one).value ?? null, (await other).value ?? null].map((found) => JSON.stringify(found).length);
    t.put(target, value);
    return value;
  });
  person.committed(result, "a function");
  if (result.outcome === "committed") person.model.set(target, { value: result.value });
};

/** Throws when it has written: nothing of that stays. */
const changeMind: Deed = async (person) => {
  const reason = new Error("changed my mind");
  const ended = person.db.transaction((t) => {
    t.put(person.key("k"), "never");
    throw reason;
  });
  await rejects(ended, (thrown) => thrown === reason);
};

const count: Deed = async (person) => {
  const result = await person.db.transaction(async (t) => {
    t.put(SHARED, Number((await t.get(SHARED)).value ?? 0) + 1);
  });
  person.committed(result, "counting with others");
  person.counted += 1;
};

/** The same request under a name of its own, more than once: it is done once, and always has the same answer. */
const once: Deed = async (person) => {
  const key = `${person.name}/paid`;
  const id = `${person.name}-pays-${person.thing()}-${person.random.next()}`;
  const pay = () => person.db.transact([{ op: "add", key, delta: 30 }], { id });
  const results = person.random.chance(0.5) ? [await pay(), await pay()] : await Promise.all([pay(), pay()]);
  for (const result of results) person.committed(result, `paying under the id ${id}`);
  person.model.set(key, { value: Number(person.model.get(key)?.value ?? 0) + 30 });
};

/** Its program ends in the middle of a request; the next one asks again under the same id. */
const vanish: Deed = async (person) => {
  const link = await person.connect();
  const key = `${person.name}/paid`;
  const operations: Operation[] = [{ op: "add", key, delta: 1 }];
  const id = `${person.name}-vanishes-${person.random.next()}`;
  const lost = link.transact(operations, { id }).then(
    ({ outcome }) => outcome,
    () => undefined,
  );
  await sleep(person.random.pick([0, 0, 1, 5]));
  await link.close();
  await lost;
  person.committed(await person.db.transact(operations, { id }), "asking again after the connection was lost");
  person.model.set(key, { value: Number(person.model.get(key)?.value ?? 0) + 1 });
};

const file: Deed = async (person) => {
  const { files } = person.db;
  const path = `${person.name}/${person.random.whole(1, 3)}.txt`;
  if (person.paths.has(path) && person.random.chance(0.3)) {
    person.committed(await files.delete(path), `delete ${path}`);
    person.paths.delete(path);
    return;
  }
  const content = `${JSON.stringify(person.thing())}\n`.repeat(person.random.pick([1, 100, 10_000]));
  person.committed(await files.write(path, content), `write ${path}`);
  person.paths.add(path);
  const found = await (await files.read(path)).text();
  ok(found === content, `${path} has ${found.length} characters, not ${content.length}`);
};

const list: Deed = async (person) => {
  const { files } = await person.db.files.list({ prefix: `${person.name}/` });
  deepEqual(files.map(({ path }) => path).sort(), [...person.paths].sort());
};

const rest: Deed = (person) => sleep(person.random.skewed(0, 600));

const COMMON = { put, get, session, rest };
export const DEEDS = {
  ...COMMON,
  sessions,
  scan,
  del,
  together,
  burst,
  compute,
  changeMind,
  count,
  once,
  vanish,
  file,
  list,
};
export type DeedName = keyof typeof DEEDS;
/** The common deeds appear twice, so that they are drawn twice as often. */
export const DEED_NAMES = [...Object.keys(COMMON), ...Object.keys(DEEDS)] as DeedName[];
