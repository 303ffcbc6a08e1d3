/** Logs once when a store goes away, when it is back, and when it does not let go of a promise. */

import type { StoreReport } from "../api/decisions-api.js";
import type { Log } from "../api/log.js";
import { reasonIn } from "./causes.js";

/** How long a promise may resist: its decider may just be busy. */
const STUCK_MS = 5000;

/** How long a background task may keep failing for the same reason before that is logged again. */
const REPEAT_MS = 10 * 60_000;

type Stuck = { since: number; isLogged: boolean };

export class StoreLog {
  readonly #log: Log | undefined;
  readonly #away = new Set<string>();
  readonly #stuck = new Map<string, Stuck>();
  readonly #failed = new Map<string, { reason: string; at: number }>();

  constructor(log: Log | undefined) {
    this.#log = log;
  }

  take(reports: readonly StoreReport[]): void {
    for (const { store, promised, problem } of reports) {
      if (problem !== undefined) this.noteAway(store, problem);
      else if (this.#away.delete(store)) {
        this.#log?.({
          level: "info",
          event: "store-back",
          says: `store ${JSON.stringify(store)} answers again`,
          store,
        });
      }
      this.#noteStuck(
        store,
        promised.find((branch) => branch.problem !== undefined),
      );
    }
  }

  noteAway(store: string, reason: string): void {
    if (this.#away.has(store)) return;
    this.#away.add(store);
    const says = `store ${JSON.stringify(store)} does not answer: ${reason}; transactions that need it abort until it can be reached`;
    this.#log?.({ level: "warn", event: "store-away", says, store });
  }

  /** Logs the failure of a background task once. `error` is undefined after a success. An unavailable database has its own entry. */
  noteTask(store: string, task: string, error: unknown): void {
    const key = `${store} ${task}`;
    if (error === undefined) return void this.#failed.delete(key);
    const [reason, last] = [reasonIn(error), this.#failed.get(key)];
    if (this.#away.has(store) || (last?.reason === reason && performance.now() - last.at < REPEAT_MS)) return;
    this.#failed.set(key, { reason, at: performance.now() });
    const says = `database ${JSON.stringify(store)}: ${task} has failed and will be retried: ${reason}`;
    this.#log?.({ level: "warn", event: "store-task-failed", says, store });
  }

  #noteStuck(store: string, branch: StoreReport["promised"][number] | undefined): void {
    if (!branch) return void this.#stuck.delete(store);
    const stuck = this.#stuck.get(store) ?? { since: performance.now(), isLogged: false };
    this.#stuck.set(store, stuck);
    if (stuck.isLogged || performance.now() - stuck.since < STUCK_MS) return;
    stuck.isLogged = true;
    const { txn, problem } = branch;
    const says = `store ${JSON.stringify(store)} keeps what transaction ${txn} has promised there, with its locks, since it cannot be ended: ${problem}; it is tried again each second`;
    this.#log?.({ level: "warn", event: "store-stuck", says, store, txn });
  }
}
