/** What a scenario of queues works with: a queue and a row of its own, a pool that is busy at each call, and a list of differences. */

import { AsyncResource } from "node:async_hooks";
import { inspect, isDeepStrictEqual } from "node:util";
import { PATIENCE_MS } from "../../../cli/terminal/polling.js";
import { TIMED_OUT, within } from "../../../runtime/async/deadline.js";
import { AyesError, type Stores, type StoreTransaction, type Value } from "../../../runtime/client.js";
import type { ReturningQueue } from "../../fixture.js";
import type { Application, Shop } from "../application.js";
import { type Configuration, levelBy, type Side, sidesOf } from "../configurations.js";
import { holdConnections } from "../exhaustion.js";
import { SOLD_OUT } from "../scenarios.js";
import { preparedIn } from "../state.js";
import { sidesOfFunction } from "./model.js";

export type QueueScenario = {
  title: string;
  /** Whether it also uses the databases that hold no jobs. */
  writesRows?: true;
  /** Whether it waits for a timer or a poll, so that CI runs it in fewer configurations. */
  waits?: true;
  closesShop?: true;
  canBeStaged?(configuration: Configuration): boolean;
  play(scene: Scene): Promise<void>;
};

export type ShopQueue = ReturningQueue<Value, Value, Shop["transaction"]>;

export const OWN_ERROR = "threw the application's own error";
/** The data of every job has an emoji, which neither LATIN1 nor utf8mb3 can represent. So have ids, groups, results and errors. */
export const TEA = "tea 🍵";
export const HOUR_MS = 3_600_000;

const EXHAUSTED_MS = 5;

let scenes = 0;

export class Scene {
  readonly application: Application;
  readonly configuration: Configuration;
  readonly name: string = `queue-${++scenes}`;
  readonly queue: ShopQueue;
  /** The same queue in the other instance. */
  readonly observed: ReturningQueue;
  readonly error: Error = new Error(SOLD_OUT);
  readonly differences: string[] = [];
  #freed: Promise<unknown> = Promise.resolve();

  constructor(application: Application) {
    this.application = application;
    this.configuration = application.configuration;
    this.queue = application.shop.queue(this.name);
    this.observed = application.observer.queue(this.name);
  }

  /** Runs a call outside of the asynchronous context of the caller, which may be a transaction function. */
  readonly outside = AsyncResource.bind((call: () => Promise<unknown>) => call());

  /** Where the configuration says so, takes all connections of the first pool but `held` for a moment. */
  async exhaustPool(held = 0): Promise<void> {
    if (this.configuration.pool !== "exhausted") return;
    const { client, connections } = this.application.parts.first;
    // Two callers that each took a part of the pool would wait for each other.
    const holding = this.#freed.then(() => holdConnections(client, connections - held, EXHAUSTED_MS));
    this.#freed = holding.then(({ freed }) => freed);
    await holding;
  }

  /** Makes a call of the application's queue while its pool is busy. */
  async call<Result>(use: (queue: ShopQueue) => Promise<Result>): Promise<Result> {
    await this.exhaustPool();
    return use(this.queue);
  }

  async send(...sending: Parameters<ReturningQueue["send"]>): Promise<void> {
    this.expect("send", await this.answerOf(() => this.call((queue) => queue.send(...sending))), /^committed/);
  }

  /** Joins all databases, and inserts the row of this scenario in each. */
  async insertRows(t: StoreTransaction<Stores>, item: string): Promise<void> {
    for (const side of sidesOfFunction(this.configuration)) {
      const isolation = side === "first" ? levelBy(this.configuration, "t.join") : undefined;
      const tx = await t.join(side, isolation && { isolation });
      await this.application.parts[side].client.insert(tx, { id: this.name, item });
    }
  }

  /** `item` is undefined if the row must not exist. */
  async expectRows(item: string | undefined, sides: readonly Side[] = sidesOf(this.configuration)): Promise<void> {
    for (const side of sides) {
      const [row] = await this.application.parts[side].database.query(
        `select item from orders where id = '${this.name}'`,
      );
      this.expect(`the row in the ${side} database`, row?.item, item);
    }
  }

  /** Compares the given properties of a job, as both instances read it. */
  async expectJob(id: string, expected: Record<string, unknown> | undefined): Promise<void> {
    for (const job of [await this.call((queue) => queue.get(id)), await this.observed.get(id)]) {
      if (!job || !expected) this.expect(`job ${id}`, job, expected);
      else
        for (const [name, value] of Object.entries(expected))
          this.expect(`${name} of job ${id}`, Reflect.get(job, name), value);
    }
  }

  /** Compares the counts that are not zero. */
  async expectCounts(expected: Record<string, number>): Promise<void> {
    const counts = Object.entries(await this.call((queue) => queue.counts()));
    this.expect("counts", Object.fromEntries(counts.filter(([, count]) => count !== 0)), expected);
  }

  /** Puts the end of a call into one line, in the words of `answers.ts`. */
  async answerOf(call: () => unknown): Promise<string> {
    try {
      const { outcome = "returned", why } = Object(await call());
      return why ? `${outcome} with ${why.code}: ${why.detail}` : outcome;
    } catch (error) {
      if (error === this.error) return OWN_ERROR;
      return error instanceof AyesError ? `threw ${error.code}: ${error.message}` : `threw ${error}`;
    }
  }

  expect(what: string, actual: unknown, expected: unknown): void {
    if (expected instanceof RegExp ? expected.test(String(actual)) : isDeepStrictEqual(actual, expected)) return;
    const [found, wanted] = [actual, expected].map((value) => inspect(value, { breakLength: Infinity, depth: 4 }));
    this.differences.push(`${what}: ${found}, expected ${wanted}`);
  }

  async end(): Promise<void> {
    await this.#freed;
    for (const { database } of Object.values(this.application.parts))
      await preparedIn(database, { caller: "job.transaction" });
  }
}

export async function playQueueScenario(application: Application, { play }: QueueScenario): Promise<string[]> {
  const scene = new Scene(application);
  const playing = play(scene).then(() => scene.end());
  const ended = await within(
    PATIENCE_MS,
    playing.then(() => undefined, String),
  );
  if (ended) scene.differences.push(ended === TIMED_OUT ? `it did not end within ${PATIENCE_MS} ms` : ended);
  return scene.differences;
}
