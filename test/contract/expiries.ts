/** Which writes keep the expiry of a key, in every `Store`. */

import { setTimeout as sleep } from "node:timers/promises";
import type { ReturningStore } from "../../runtime/client.js";
import { GENEROUS } from "../fixture.js";
import { timeLimit } from "../limits.js";
import type { Tried } from "../runtime/addons/jobs/shops.js";

const HOUR_MS = 3_600_000;

/** The value of a key and its expiry. */
async function stateOf(
  store: Pick<ReturningStore, "snapshot">,
  key: string,
): Promise<[unknown, number | null | undefined]> {
  const { entries, expiries } = await store.snapshot({ keys: [key], expiries: true });
  return [entries[0]?.value, expiries?.[0]];
}

/** The value of a key, and in how many hours it expires. */
async function hoursOf(store: Pick<ReturningStore, "snapshot">, key: string): Promise<[unknown, number | null]> {
  const [value, expiresAt] = await stateOf(store, key);
  return [value, expiresAt ? Math.round((expiresAt - Date.now()) / HOUR_MS) : null];
}

const next = (count = 0): number => count + 1;

export const EXPIRY_RULES: Record<string, Tried> = {
  "add and update keep the expiry of a key, and put replaces it": async (t, [shop, other]) => {
    const [key, expiresAt, ttlMs] = ["kept/1", Date.now() + HOUR_MS, 5 * HOUR_MS];
    const writes: Record<string, () => Promise<unknown>> = {
      transact: () => other.transact([{ op: "add", key, delta: 1 }]),
      "transact with ttlMs": () => other.transact([{ op: "add", key, delta: 1, ttlMs }]),
      "t.add": () => other.transaction((tx) => tx.add(key, 1, { ttlMs })),
      "t.add after a read": () => other.transaction((tx) => tx.get(key).then(() => tx.add(key, 1))),
      "an addition next to a check of a range": () =>
        other.transaction((tx) => tx.scan({ prefix: "kept/" }).then(() => tx.add(key, 1, { ttlMs }))),
      update: () => other.update(key, next),
      "a collection's update": () => other.collection<number>("kept").update(1, next),
      "t.collection().update with ttlMs": () =>
        other.transaction((tx) => tx.collection<number>("kept").update(1, next, { ttlMs })),
      "a collection's update with ttlMs": () => other.collection<number>("kept").update(1, next, { ttlMs }),
      "update with ttlMs": () => other.update(key, next, { ttlMs }),
    };
    for (const expiry of [{ expiresAt }, {}]) {
      await shop.put(key, 0, expiry);
      for (const [index, [name, write]] of Object.entries(writes).entries()) {
        await write();
        t.strictSame(await stateOf(shop, key), [index + 1, expiry.expiresAt ?? null], name);
      }
    }
    for (const [name, write] of Object.entries(writes)) {
      await shop.del(key);
      await write();
      const hasTtl = /ttlMs|^t.add$|range/.test(name);
      t.strictSame(await hoursOf(shop, key), [1, hasTtl ? 5 : null], `${name} creates the key`);
    }
    await t.rejects(shop.put(key, 1, { ttlMs, expiresAt }), { message: /^ttlMs cannot be combined with expiresAt/ });
    await t.rejects(shop.update(key, next, { ttlMs: 0 }), { code: "invalid", message: /^ttlMs / });
    await t.rejects(shop.transact([{ op: "add", key, delta: 1, expiresAt } as never]), { code: "invalid" });
    await shop.del(key);
  },

  "the first write of a transaction function that creates a key sets its expiry": async (t, [shop]) => {
    const [one, two] = [{ ttlMs: HOUR_MS }, { ttlMs: 2 * HOUR_MS }];
    await shop.put("merged/deleted", 7, one);
    await shop.transaction((tx) => {
      tx.put("merged/put", 1, one);
      tx.put("merged/at", 1, { expiresAt: Date.now() + HOUR_MS });
      tx.put("merged/plain", 1);
      tx.del("merged/deleted");
      tx.add("merged/added", 1, one);
      tx.add("merged/late", 1);
      for (const name of ["put", "at", "plain", "deleted", "added", "late"]) tx.add(`merged/${name}`, 1, two);
    });
    const expected = { put: [2, 1], at: [2, 1], plain: [2, null], deleted: [1, 2], added: [2, 1], late: [2, null] };
    for (const [name, state] of Object.entries(expected))
      t.strictSame(await hoursOf(shop, `merged/${name}`), state, name);
    await shop.clear({ prefix: "merged/" });
  },

  "concurrent additions and updates keep the expiry of the first one": async (t, [shop, other]) => {
    const [key, ttlMs] = ["burst/1", HOUR_MS];
    const add = (store: typeof shop) => store.transact([{ op: "add", key, delta: 1, ttlMs }], GENEROUS);
    await Promise.all(Array.from({ length: 20 }, () => add(shop)));
    t.strictSame(await hoursOf(other, key), [20, 1]);
    const [, expiresAt] = await stateOf(other, key);
    await Promise.all(Array.from({ length: 20 }, () => add(other)));
    await Promise.all(Array.from({ length: 20 }, () => shop.update(key, next, GENEROUS)));
    t.strictSame(await stateOf(shop, key), [60, expiresAt]);
    await shop.del(key);
  },

  "a counter is deleted at the end of its window, and the next addition begins a new window": async (t, [shop]) => {
    const key = "window/1";
    const watch = shop.watch({ prefix: "window/" });
    await watch.started;
    const add = (ttlMs: number) => ({ op: "add", key, delta: 1, ttlMs }) as const;
    await shop.transact([add(1500)]);
    await shop.transact([add(HOUR_MS)]);
    const seen: { value?: unknown }[] = [];
    const inTime = timeLimit("the counter has expired");
    while (seen.length < 3 && inTime()) seen.push(...((await watch.next()).value?.changes ?? []));
    await watch.return();
    t.strictSame(
      seen.map(({ value }) => value),
      [1, 2, undefined],
    );
    await shop.transact([add(1)]);
    await sleep(20);
    await shop.transact([add(HOUR_MS)]);
    await sleep(600);
    t.strictSame(await hoursOf(shop, key), [1, 1], "an expired key counts as absent before it is deleted");
    await shop.del(key);
  },
};
