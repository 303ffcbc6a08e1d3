/** This program as other workers see it: while it has jobs, it gives signs of life, a key that changes every two seconds. */

import { newProgram } from "../api/ids.js";
import type { Store } from "../api/store-api.js";
import { signKey } from "./rows.js";

/** Between two signs, and between two looks for them. */
export const SIGN_MS = 2000;
/** After it a sign is removed. */
const KEPT_MS = 60_000;

export class Program {
  readonly name = newProgram();
  readonly #store: Pick<Store, "transact">;
  /** The jobs that it has, by the version of their rows and their ids. */
  readonly #jobs = new Set<string>();
  #timer: NodeJS.Timeout | undefined;
  #count = 0;

  constructor(store: Pick<Store, "transact">) {
    this.#store = store;
  }

  begin(job: string): void {
    this.#jobs.add(job);
    if (this.#timer !== undefined) return;
    this.#timer = setInterval(() => this.#sign(), SIGN_MS).unref();
    this.#sign();
  }

  end(job: string): void {
    this.#jobs.delete(job);
  }

  has(job: string): boolean {
    return this.#jobs.has(job);
  }

  /** One that is lost is followed by others. The timer outlasts the jobs: else each that follows a pause would cost a sign. */
  #sign(): void {
    if (this.#jobs.size === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
      return;
    }
    this.#count += 1;
    const sign = { op: "put", key: signKey(this.name), value: this.#count, ttlMs: KEPT_MS } as const;
    this.#store.transact([sign], { deadlineMs: SIGN_MS }).catch(() => undefined);
  }
}
