/** Logs once when a store goes away, when it is back, and when it does not let go of a promise. */

import type { StoreReport } from "../../api/cluster/decisions.js";
import type { Log } from "../../api/log.js";
import { type LoopHealth, Outages } from "../../diagnostics/outages.js";
import { unavailable } from "../error-labels.js";
import { FOR_OTHER_DATABASE, OTHER_DATABASE } from "./other-databases.js";

/** How long a promise may resist: its decider may just be busy. */
const STUCK_MS = 5000;

type Stuck = { since: number; isLogged: boolean };

export class StoreLog {
  readonly #log: Log | undefined;
  readonly #labelOf: (store: string) => string;
  readonly #away = new Set<string>();
  readonly #stuck = new Map<string, Stuck>();
  readonly #outages: Outages;
  readonly #tasks = new Map<string, LoopHealth>();

  constructor(log: Log | undefined, labelOf: (store: string) => string) {
    this.#labelOf = labelOf;
    this.#log = log;
    this.#outages = Outages.inLog(log);
  }

  take(reports: readonly StoreReport[]): void {
    for (const { store, promised, strange = [], problem } of reports) {
      if (problem !== undefined) this.noteAway(store, problem);
      else if (this.#away.delete(store)) {
        this.#log?.({
          level: "info",
          event: "store-back",
          says: `${this.#labelOf(store)} is available again`,
          store,
        });
      }
      this.#noteStuck(
        store,
        [...promised, ...strange].find((branch) => branch.problem !== undefined),
      );
    }
  }

  noteAway(store: string, reason: string): void {
    if (this.#away.has(store)) return;
    this.#away.add(store);
    const says = `${unavailable(this.#labelOf(store), reason)}. Transactions that use it will abort until it is available again`;
    this.#log?.({ level: "warn", event: "store-away", says, store });
  }

  /** Logs a background task that keeps failing. `error` is undefined after a success. An unavailable database has its own entry. */
  noteTask(store: string | undefined, task: string, error: unknown): void {
    const consequence = `${store === undefined ? "" : `${this.#labelOf(store)}: `}${task} failed`;
    const health = this.#tasks.getOrInsertComputed(consequence, () => this.#outages.loop(consequence));
    if (error === undefined) health.reset();
    else if (store === undefined || !this.#away.has(store)) health.failed(error);
  }

  #noteStuck(store: string, branch: StoreReport["promised"][number] | undefined): void {
    if (!branch) return void this.#stuck.delete(store);
    const stuck = this.#stuck.getOrInsertComputed(store, () => ({ since: performance.now(), isLogged: false }));
    if (stuck.isLogged || performance.now() - stuck.since < STUCK_MS) return;
    stuck.isLogged = true;
    const { txn, problem } = branch;
    const next = problem === OTHER_DATABASE ? FOR_OTHER_DATABASE : "Ayes retries every second";
    const says = `prepared transaction ${txn} in ${this.#labelOf(store)} cannot be resolved and still holds its locks: ${problem}. ${next}`;
    this.#log?.({ level: "warn", event: "store-stuck", says, store, txn });
  }
}
