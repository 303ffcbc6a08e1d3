/** Random handlers have the effects that they have on plain promises: when undisturbed, and with a replay after every step. */

import { setImmediate } from "node:timers/promises";
import { Random } from "../../../../../cli/prove/simulation/random.js";
import { PATIENCE_MS } from "../../../../../cli/terminal/polling.js";
import { TIMED_OUT, within } from "../../../../../runtime/async/deadline.js";
import { type Deferred, deferred } from "../../../../../runtime/async/deferred.js";
import type { Job, ReturningStore, StoreTransaction } from "../../../../../runtime/client.js";
import { open } from "../../../../fixture.js";
import { rounds, seeds } from "../../../../sample.js";
import { t } from "../../../../tap.js";
import "../warnings.js";
import { type Leaf, type Program, programOf, resultOf, type Script, scriptOf } from "./random-handlers.js";

const WORK = { maxAttempts: 1, leaseMs: PATIENCE_MS };

/** A leaf ends when the test opens its gate. `seen` resolves when a run of the handler has received its outcome. */
type Gate = { opened: Deferred<void>; seen: Deferred<void>; isOver: boolean };

class Play {
  readonly #app: ReturningStore;
  readonly #queue: string;
  readonly #gates = new Map<string, Gate>();
  readonly #reached = new Set<string>();
  readonly #repeated: string[] = [];
  /** Opens all gates: at the end of the script, or when a run has left it. */
  readonly #ended = deferred();

  constructor(app: ReturningStore, queue: string) {
    this.#app = app;
    this.#queue = queue;
  }

  async run(program: Program, script: Script, replays: boolean): Promise<object> {
    const queue = this.#app.queue(this.#queue);
    const handler = (job: Job) => this.#handle(job, program, script);
    const child = ({ data }: Job<Leaf & { name: string }>) => this.#act(data.name, data);
    await using _ = this.#app.work(`${queue.name}.child`, child, { ...WORK, concurrency: 50 });
    await queue.send(null, { id: "a" });
    let worker = queue.work(handler, WORK);
    for (const [name, { kind }] of script.settled) {
      const gate = this.#gate(name);
      gate.opened.resolve();
      if (kind === "event") await queue.notify("a", name, name);
      if ((await within(PATIENCE_MS, Promise.race([gate.seen.promise, this.#ended.promise]))) === TIMED_OUT) break;
      gate.isOver = true;
      await setImmediate();
      if (!replays) continue;
      await worker.close({ deadlineMs: 0 });
      worker = queue.work(handler, WORK);
    }
    this.#ended.resolve();
    const result = await queue.result("a", { deadlineMs: PATIENCE_MS }).catch(String);
    await worker.close();
    const counts = await this.#app.read(script.settled.map(([name]) => [queue.name, name]));
    return {
      result,
      reached: [...this.#reached].sort(),
      repeated: this.#repeated,
      commits: counts.map(({ value = 0 }) => value),
    };
  }

  async #handle(job: Job, program: Program, { reached }: Script): Promise<string> {
    let hasReturned = false;
    const result = await resultOf(program, async (name, leaf) => {
      if (hasReturned || job.signal.aborted) throw new Error("this run is over");
      this.#reached.add(name);
      if (!reached.includes(name)) this.#ended.resolve();
      return this.#perform(job, name, leaf).finally(() => job.signal.aborted || this.#gate(name).seen.resolve());
    });
    hasReturned = true;
    return result;
  }

  async #perform(job: Job, name: string, leaf: Leaf): Promise<unknown> {
    const { kind, failure } = leaf;
    const options = {
      deadlineMs: 5 * PATIENCE_MS,
      retry: failure === "final" ? { maxAttempts: 2, backoffMs: 1 } : undefined,
    };
    const act = () => (job.signal.aborted ? Promise.reject(job.signal.reason) : this.#act(name, leaf));
    const write = (t: StoreTransaction) => {
      t.add([this.#queue, name], 1);
      return act();
    };
    if (kind === "event") return job.waitFor(name);
    if (kind === "child") return job.child(name, `${this.#queue}.child`, { name, ...leaf });
    if (kind === "step") return job.step(name, write, options);
    // A timer has no gate, so it starts after a call that has one.
    const value = await job.call(name, act, options);
    if (kind === "sleep") await Promise.race([job.sleep(`${name} long`, 3_600_000), job.sleep(`${name} short`, 5)]);
    return kind === "timeout" ? ((await job.waitFor(`${name} never`, { timeoutMs: 5 })) ?? value) : value;
  }

  async #act(name: string, { failure }: Leaf): Promise<string> {
    const { opened, isOver } = this.#gate(name);
    if (isOver && failure !== "repeated") this.#repeated.push(name);
    await Promise.race([opened.promise, this.#ended.promise]);
    if (failure === "repeated" || (failure && !isOver)) throw new Error(name);
    return name;
  }

  #gate(name: string): Gate {
    const gate = this.#gates.get(name) ?? { opened: deferred(), seen: deferred(), isOver: false };
    this.#gates.set(name, gate);
    return gate;
  }
}

t.test("random handlers", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });
  for (const seed of seeds(rounds(16, 200))) {
    const random = new Random(seed, "handlers");
    const program = programOf(random);
    const script = await scriptOf(program, random);
    const commits = script.settled.map(([, { kind, failure }]) => Number(kind === "step" && !failure));
    const wanted = { result: script.result, reached: [...script.reached].sort(), repeated: [], commits };
    const play = (replays: boolean) => new Play(app, `${seed}-${replays}`).run(program, script, replays);
    const [undisturbed, replayed] = await Promise.all([play(false), play(true)]);
    const title = `seed ${seed}, with ${commits.length} steps`;
    if (!t.strictSame({ undisturbed, replayed }, { undisturbed: wanted, replayed: wanted }, title, { program })) break;
  }
});
