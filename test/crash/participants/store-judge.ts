/** Compares the stores of a lane with each other, and with what its programs were told. */

import { type Contents, textOf } from "./store-load.js";
import type { Line } from "./store-program.js";

export class StoreJudge {
  readonly flaws: string[] = [];
  /** Transactions that were there although nobody was told, and those that were not. */
  readonly untold = { committed: 0, aborted: 0 };
  told = 0;
  /** Transactions whose programs have ended since the last judgement. */
  readonly #open = new Map<number, "committed" | "aborted" | "unknown">();
  #committed = 0;

  /** Takes what a program has said. */
  hear(line: Line): void {
    if ("begun" in line) this.#open.set(line.begun, "unknown");
    if ("ended" in line) this.#open.set(line.ended, line.outcome);
  }

  /** Judges what a program has found while no other one was changing anything. */
  judge(found: Record<string, Contents>): void {
    const stores = Object.entries(found).map(([name, { entries }]) => ({ name, texts: new Map(entries) }));
    const numbers = new Set([...this.#open.keys(), ...stores.flatMap(({ texts }) => [...texts.keys()])]);
    for (const number of numbers) {
      const having = stores.filter(({ texts }) => texts.get(number) === textOf(number)).map(({ name }) => name);
      this.#compare(number, having, stores.length);
    }
    for (const [name, { count }] of Object.entries(found)) {
      if (count !== undefined && count !== this.#committed) {
        this.flaws.push(`the counters of ${name} say ${count}; ${this.#committed} transactions have committed`);
      }
    }
    this.#open.clear();
  }

  /** Requires that each transaction is in all stores or in none, while another program is stopped. */
  requireAgreement(found: Record<string, Contents>): void {
    const stores = Object.entries(found).map(([name, { entries }]) => ({
      name,
      numbers: new Set(entries.map(([number]) => number)),
    }));
    for (const number of new Set(stores.flatMap(({ numbers }) => [...numbers]))) {
      const lacking = stores.filter(({ numbers }) => !numbers.has(number)).map(({ name }) => name);
      if (lacking.length > 0)
        this.flaws.push(`while its program is stopped, transaction ${number} is not in ${lacking}`);
    }
  }

  #compare(number: number, having: readonly string[], all: number): void {
    const outcome = this.#open.get(number);
    const isThere = having.length === all;
    if (isThere) this.#committed += 1;
    if (having.length > 0 && !isThere)
      this.flaws.push(`transaction ${number} is in ${having} only, and was ${outcome}`);
    else if (outcome === "committed" && !isThere) this.flaws.push(`transaction ${number} was committed, and is lost`);
    else if (outcome === "aborted" && isThere) this.flaws.push(`transaction ${number} was aborted, and is there`);
    else if (outcome === undefined) this.flaws.push(`transaction ${number} is there, and nobody began it`);
    if (outcome === "unknown") this.untold[isThere ? "committed" : "aborted"] += 1;
    else this.told += 1;
  }
}
