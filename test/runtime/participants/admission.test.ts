/** Functions that join stores in different orders, with fewer connections than functions. */

import { join } from "../../fixture.js";
import { t } from "../../tap.js";
import { DecidingStore, type Entries, PlainStore } from "./memory-participant.js";

/** Gives out so many connections at a time, first come, first served, as pools do. */
class Places {
  readonly #line: (() => void)[] = [];
  #free: number;

  constructor(count: number) {
    this.#free = count;
  }

  async take(): Promise<void> {
    if (this.#free > 0) this.#free -= 1;
    else await new Promise<void>((resolve) => this.#line.push(resolve));
  }

  give(): void {
    const next = this.#line.shift();
    if (next) next();
    else this.#free += 1;
  }
}

class PooledStore extends PlainStore {
  readonly #places = new Places(3);

  override async begin(...asked: Parameters<PlainStore["begin"]>): ReturnType<PlainStore["begin"]> {
    await this.#places.take();
    const branch = await super.begin(...asked);
    let isBack = false;
    const end: typeof branch.end = async (ending) => {
      await branch.end(ending);
      if (!isBack) this.#places.give();
      isBack = true;
    };
    return { ...branch, hasWritten: true, end };
  }
}

t.test("they go on, and each once", async (t) => {
  const stores = { orders: new DecidingStore(), stock: new PooledStore(), bills: new PooledStore() };
  const all = await join(stores, { aborts: "throw" });
  t.teardown(() => all.close());
  const names = ["stock", "bills"] as const;
  const sell = (index: number) =>
    all.transaction(async (t) => {
      for (const name of index % 2 === 0 ? names : [...names].reverse()) {
        const entries: Entries = await t.join(name);
        entries.set(String(index), index);
        // Others come in between.
        await new Promise((resolve) => setTimeout(resolve, 2));
      }
    });
  const clients = Array.from({ length: 12 }, async (_, client) => {
    for (let index = client; index < 120; index += 12) await sell(index);
  });
  const start = performance.now();
  await Promise.all(clients);
  t.comment(`${Math.round(performance.now() - start)} ms`);
  for (const name of names) t.equal(stores[name].committed.size, 120);
});
