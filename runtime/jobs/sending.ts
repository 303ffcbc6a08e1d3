/** Writes jobs that are sent: by a transaction function, or by themselves. */

import { setImmediate } from "node:timers/promises";
import type { SendOptions } from "../api/jobs.js";
import type { Store } from "../api/store.js";
import type { FunctionResult } from "../api/transactions.js";
import { TOGETHER } from "./batched-removal.js";
import { type Keys, write } from "./transitions.js";
import { checkSent, type Sent } from "./validation.js";

/** The jobs of a function. They are written when it has ended, since some take reads. */
export class Sending {
  readonly #sent: Sent[] = [];

  add(queue: string, data: unknown, options?: SendOptions): string {
    const sent = checkSent(queue, data, options);
    this.#sent.push(sent);
    return sent.id;
  }

  write(t: Keys): Promise<void> | undefined {
    return write(t, this.#sent);
  }
}

type Burst = { sent: Sent[]; ended: Promise<FunctionResult<void>> };

/** Jobs without a function. Those that come to a queue in one turn of the event loop share a commit, if none can harm another. */
export class Bursts {
  readonly #store: Pick<Store, "transaction">;
  /** What still takes jobs, by queue: a token may allow one queue and not another. */
  readonly #open = new Map<string, Burst>();

  constructor(store: Pick<Store, "transaction">) {
    this.#store = store;
  }

  async send(queue: string, data: unknown, options?: SendOptions): Promise<FunctionResult<string>> {
    const sent = checkSent(queue, data, options);
    // With its data in its row it is small, and reads nothing.
    const ended = await (sent.data === undefined ? this.#join(sent) : this.#commit([sent]));
    return ended.outcome === "committed" ? { ...ended, value: sent.id } : { ...ended };
  }

  #join(one: Sent): Burst["ended"] {
    const open = this.#open.get(one.queue);
    if (open && open.sent.length < TOGETHER) {
      open.sent.push(one);
      return open.ended;
    }
    const sent = [one];
    const ended = setImmediate().then(() => {
      if (this.#open.get(one.queue)?.sent === sent) this.#open.delete(one.queue);
      return this.#commit(sent);
    });
    this.#open.set(one.queue, { sent, ended });
    return ended;
  }

  #commit(all: readonly Sent[]): Burst["ended"] {
    return this.#store.transaction((t) => write(t, all));
  }
}
