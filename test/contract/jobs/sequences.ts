/** Makes seeded random calls to a job store and to the model, and compares them after each call. So no two stores can disagree. */

import { deepStrictEqual, ok } from "node:assert";
import { randomFrom } from "../../../cli/prove/simulation/random.js";
import { poll } from "../../../cli/terminal/polling.js";
import type { ClaimedJob, Ending, JobChange, NewJob } from "../../../runtime/addons/jobs/job-store.js";
import { rounds } from "../../sample.js";
import { type ModelJob, QueueModel } from "./model.js";
import { HOUR_MS, numbers, type Rules, type Scene } from "./scene.js";

const STEPS = 80;
/** Few ids and groups make the calls meet. */
const IDS = ["a", "b", "c", "d"];
const GROUPS = [undefined, undefined, "g", "g", "h"];
const DELAYS = [undefined, undefined, undefined, 0, HOUR_MS];

type Held = { claimed: ClaimedJob; job: ModelJob; store: Scene["store"] };

class Sequence {
  readonly calls: string[] = [];
  readonly #scene: Scene;
  readonly #random: () => number;
  readonly #model = new QueueModel();
  readonly #held: Held[] = [];

  constructor(scene: Scene, seed: number) {
    this.#scene = scene;
    this.#random = randomFrom(seed);
  }

  async step(): Promise<void> {
    const calls = [
      this.#send,
      this.#send,
      this.#write,
      this.#claim,
      this.#claim,
      this.#finish,
      this.#finish,
      this.#finish,
      this.#cancel,
      this.#retry,
    ];
    await this.#pick(calls).call(this, this.#store());
    await this.#compare(this.#store());
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[Math.floor(this.#random() * items.length)] as Item;
  }

  #store(): Scene["store"] {
    return this.#pick([this.#scene.store, this.#scene.other]);
  }

  /** Prefers the jobs that something can still happen to. */
  #id(): string {
    const live = this.#model.jobs.filter(
      ({ state, isLeased }) => isLeased || state === "waiting" || state === "failed",
    );
    return this.#pick([...IDS, ...live.map(({ id }) => id)]);
  }

  #note(call: string, about: object): void {
    this.calls.push(`${call} ${JSON.stringify(about)}`);
  }

  #newJob(): NewJob {
    const options = { priority: this.#pick([0, 0, 1, -1]), group: this.#pick(GROUPS), delayMs: this.#pick(DELAYS) };
    const named = this.#pick([
      {},
      { id: this.#pick(IDS) },
      { id: this.#pick(IDS), replace: true },
      { id: this.#id(), replace: true },
    ]);
    const job = this.#scene.job(this.calls.length, { ...options, ...named });
    this.#note("send", { id: job.id, ...options, ...named });
    this.#model.send(job);
    return job;
  }

  async #send(store: Scene["store"]): Promise<void> {
    deepStrictEqual((await store.send(this.#newJob())).outcome, "committed");
  }

  /** One transaction, which may complete a job and then sends and cancels others. */
  async #write(): Promise<void> {
    const changes: JobChange[] = [];
    const held = this.#pick([undefined, ...this.#held.filter(({ job }) => job.state === "running")]);
    this.#note("begin", { completes: held?.job.id });
    if (held) {
      const done = { job: held.claimed, result: String(this.calls.length), keepMs: HOUR_MS };
      changes.push({ kind: "done", ...done });
      this.#end(held, { kind: "done", ...done });
    }
    for (const _ of numbers(this.#pick([1, 2, 3]))) {
      const id = this.#pick([undefined, undefined, this.#id()]);
      if (id === undefined) changes.push({ kind: "send", job: this.#newJob() });
      else {
        this.#note("cancel", { id, changes: this.#model.cancel(id) });
        changes.push({ kind: "cancel", queue: this.#scene.queue, id, keepMs: HOUR_MS });
      }
    }
    this.#note("commit", {});
    deepStrictEqual((await this.#scene.write(changes, undefined, this.#pick([0, 1]))).outcome, "committed");
  }

  /** A store may claim fewer jobs than are due, and chooses among those of one priority. So this claims all, or the highest priority. */
  async #claim(store: Scene["store"]): Promise<void> {
    const due = this.#model.claimable();
    const takesAll = this.#pick([true, false]);
    const wanted = due.filter(({ priority }) => takesAll || priority === due[0]?.priority);
    this.#note("claim", { expected: wanted.map(({ id }) => id) });
    const claimed: ClaimedJob[] = [];
    const claimMore = async () => {
      const limit = wanted.length < due.length ? wanted.length - claimed.length : 100;
      return claimed.push(...(await this.#scene.claim({ limit, leaseMs: HOUR_MS }, store)));
    };
    await poll(claimMore, (count) => count >= wanted.length);
    for (const job of wanted) this.#model.claim(job);
    const lines = (jobs: readonly (ClaimedJob | ModelJob)[]) =>
      jobs.map(({ id, attempt, data }) => `${id} ${attempt} ${data}`).sort();
    deepStrictEqual(lines(claimed), lines(wanted));
    for (const job of wanted)
      this.#held.push({ job, store, claimed: claimed.find(({ id }) => id === job.id) as ClaimedJob });
  }

  async #finish(): Promise<void> {
    if (this.#held.length === 0) return;
    const held = this.#pick(this.#held);
    const how = this.#pick([
      { kind: "done", result: String(this.calls.length) },
      { kind: "failed", error: "it broke", retryMs: undefined },
      { kind: "failed", error: "it broke", retryMs: this.#pick([0, 0, HOUR_MS]) },
      { kind: "released", delayMs: this.#pick([0, 0, HOUR_MS]) },
    ] as const);
    this.#note("finish", { id: held.job.id, ...how });
    deepStrictEqual(await held.store.renew([held.claimed]), [held.job.state === "cancelled" ? "cancelled" : "held"]);
    const ending = { ...how, job: held.claimed, keepMs: HOUR_MS };
    deepStrictEqual(await held.store.finish([ending]), [this.#end(held, ending)]);
    if (this.#pick([true, false, false]))
      deepStrictEqual(await held.store.finish([ending]), [false], "a lease ends once");
  }

  #end(held: Held, ending: Ending): boolean {
    this.#held.splice(this.#held.indexOf(held), 1);
    return this.#model.finish(held.job, ending);
  }

  async #cancel(store: Scene["store"]): Promise<void> {
    const id = this.#id();
    this.#note("cancel", { id });
    deepStrictEqual(await store.cancel(this.#scene.queue, id, HOUR_MS), this.#model.cancel(id));
  }

  async #retry(store: Scene["store"]): Promise<void> {
    const id = this.#pick([undefined, this.#id(), this.#id()]);
    this.#note("retry", { id });
    deepStrictEqual(await store.retry(this.#scene.queue, id), this.#model.retry(id));
  }

  async #compare(store: Scene["store"]): Promise<void> {
    const { queue } = this.#scene;
    const ids = [...new Set([...IDS, ...this.#model.jobs.map(({ id }) => id)])];
    const lineOf = (job: (Omit<ModelJob, "isDelayed" | "isLeased" | "group"> & { group?: unknown }) | undefined) =>
      job &&
      [job.id, job.state, job.state === "cancelled" || job.attempt, job.data, job.priority, job.group, job.result].join(
        " ",
      );
    const [found, { done, cancelled, ...counts }] = await Promise.all([store.get(queue, ids), store.counts(queue)]);
    deepStrictEqual(
      found.map(lineOf),
      ids.map((id) => lineOf(this.#model.newest(id))),
    );
    deepStrictEqual(counts, this.#model.counts());
    ok(
      done + cancelled + counts.waiting + counts.running + counts.failed <= this.#model.jobs.length,
      "no job counts twice",
    );
  }
}

function ruleFor(seed: number): Rules[string] {
  return async (t, scene) => {
    const sequence = new Sequence(scene, seed);
    try {
      for (const _ of numbers(STEPS)) await sequence.step();
      t.pass(`${STEPS} steps`);
    } catch (error) {
      t.fail("the store disagrees with the model", { difference: String(error), calls: sequence.calls });
    }
  };
}

export const SEQUENCE_RULES: Rules = Object.fromEntries(
  numbers(rounds(2, 12)).map((seed) => [`random calls agree with the model, with seed ${seed}`, ruleFor(seed)]),
);
