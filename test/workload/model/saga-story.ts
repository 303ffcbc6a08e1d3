/** Builds the histories with which the rules for sagas are tested. */

import type { Answer, Event, Fact, Outcome, StoredJob } from "./history.js";
import type { Command, Effect, Plan } from "./saga-history.js";

const PID = 1;
export const QUEUE = "sagas";

/** Writes a history in which each event comes `stepMs` after the previous one. All roots have the id `x`, and a child's id is its token. */
export class Story {
  stepMs = 100;
  #now = 0;
  readonly #events: Event[] = [];
  readonly #effects: Effect[] = [];
  readonly #jobs: StoredJob[] = [];
  readonly #latest = new Map<string, { run: string; startedAt: number }>();

  get events(): Event[] {
    const end = { at: this.#now, pid: 0 };
    return [
      ...this.#events,
      { type: "sagas", jobs: this.#jobs, effects: this.#effects, ...end },
      { type: "stored", listed: [], current: [], ...end },
    ];
  }

  add(fact: Fact): this {
    this.#now += this.stepMs;
    this.#events.push({ ...fact, at: this.#now, pid: PID });
    return this;
  }

  /** Writes the two parts in this order, or in the opposite order. */
  inOrder(isSwapped: boolean, ...parts: [() => unknown, () => unknown]): this {
    for (const part of isSwapped ? parts.reverse() : parts) part();
    return this;
  }

  command(
    command: Partial<Command>,
    answer: Answer = true,
    outcome: Outcome = "committed",
    name = `${this.#now}`,
  ): this {
    return this.add({
      type: "called",
      name,
      operation: "saga",
      requests: [],
      command: { kind: "send", queue: QUEUE, id: "x", ...command },
    }).add({ type: "returned", name, outcome, answer });
  }

  send(plan: Plan, options: Partial<Command> = {}): this {
    return this.command({ plan, ...options });
  }

  claim(token: string): this {
    this.#now += this.stepMs;
    this.#latest.set(token, { run: `run-${this.#now}`, startedAt: this.#now });
    return this;
  }

  invoke(token: string): this {
    return this.add({ type: "saga-started", run: this.#runOf(token), token, id: idOf(token) });
  }

  start(token: string): this {
    return this.claim(token).invoke(token);
  }

  /** Starts the root `a`, which sends its child `a.c`. */
  begin(plan: Plan): this {
    return this.send(plan).start("a").note("a", { type: "reached", action: "c" });
  }

  note(token: string, fact: { type: Fact["type"] } & Record<string, unknown>): this {
    return this.add({ run: this.#runOf(token), ...fact } as Fact);
  }

  commit(token: string, name: string, key = "key"): this {
    this.#now += this.stepMs;
    this.#effects.push({ token, name, key, at: this.#now });
    return this;
  }

  undo(token: string, action: string, key?: string): this {
    return this.add({ type: "undo-started", token, action }).commit(token, `undo ${action}`, key);
  }

  succeed(token: string): this {
    return this.note(token, { type: "saga-ended", ending: "commit" }).commit(token, "end").store(token, "done");
  }

  throws(token: string, error: string, code = "job-failed"): this {
    return this.note(token, { type: "saga-ended", ending: "error", error, code });
  }

  see(token: string, state: StoredJob["state"], error?: string): this {
    return this.add({ type: "seen", token, id: idOf(token), from: this.#now + 1, state, error });
  }

  store(token: string, state: StoredJob["state"], error = ""): this {
    const { startedAt } = this.#latest.get(token) ?? {};
    const claim = startedAt ? { attempt: 1, startedAt, worker: `host:${PID}` } : { attempt: 0 };
    this.#jobs.push({ queue: QUEUE, id: idOf(token), token, state, errors: [], error, ...claim });
    return this;
  }

  #runOf(token: string): string {
    return this.#latest.get(token)?.run ?? "";
  }
}

const idOf = (token: string): string => (token.includes(".") ? token : "x");
