/** Traffic that is right only if nothing comes between reading and writing: pairs of keys, and rooms with a few guests. */

import type { Transaction } from "../../../../runtime/api/transactions.js";
import type { Micro } from "../../history/history.js";
import type { Scribe } from "../scribe.js";
import type { Traffic } from "./traffic.js";
import { Window } from "./window.js";

const SETS = 3;
const GUESTS = 4;
const REQUESTS = 150;
const PACE_MS = 25;
const PAIRS = 0.5;
const LOOKS = 0.3;
const LEAVING = 0.4;

export class Skews {
  readonly #traffic: Traffic;
  readonly #sets: Window;
  #value = 0;

  constructor(traffic: Traffic) {
    this.#traffic = traffic;
    this.#sets = new Window(`skew/${traffic.round}`, SETS, REQUESTS);
  }

  client(): Promise<void> {
    const { dice } = this.#traffic;
    return this.#traffic.client(PACE_MS, (scribe) => {
      const set = dice.pick(this.#sets.keys());
      return dice.chance(PAIRS) ? this.#pair(scribe, set) : this.#room(scribe, set);
    });
  }

  /** Reads both keys of a pair, one after the other, and writes one of them, or none. */
  async #pair(scribe: Scribe, set: string): Promise<void> {
    const [first, second] = this.#traffic.dice.shuffled([`${set}/pair/a`, `${set}/pair/b`]) as [string, string];
    await this.#perform(scribe, [["r", first, null], ["r", second, null], ...this.#change(second, 0)]);
  }

  /** Reads the guests of a room, and adds or removes one, or only reads. */
  async #room(scribe: Scribe, set: string): Promise<void> {
    const guest = `${set}/room/${this.#traffic.dice.whole(1, GUESTS)}`;
    await this.#perform(scribe, [["scan", `${set}/room/`, null], ...this.#change(guest, LEAVING)]);
  }

  #change(key: string, leaving: number): Micro[] {
    const { dice } = this.#traffic;
    if (dice.chance(LOOKS)) return [];
    this.#value += 1;
    return [["w", key, dice.chance(leaving) ? null : this.#value]];
  }

  /** Records the reads of the last attempt only: each attempt reads anew. */
  async #perform(scribe: Scribe, asked: readonly Micro[]): Promise<void> {
    const read: Micro[] = [];
    const work = async (t: Transaction) => {
      read.length = 0;
      for (const step of asked) read.push(await take(t, step));
    };
    await scribe.perform({ f: "txn", value: asked }, work, read);
  }
}

async function take(t: Transaction, step: Micro): Promise<Micro> {
  const [kind, key, value] = step;
  if (kind === "r") return ["r", key, (await t.get(key)).value ?? null];
  if (kind !== "scan") {
    if (value === null) t.del(key);
    else t.put(key, value as number);
    return step;
  }
  const found = await Array.fromAsync(t.scanAll({ prefix: key, limit: 2 }), (entry) => [entry.key, entry.value]);
  return ["scan", key, found];
}
