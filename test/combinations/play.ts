/** Plays one scenario against a running application: the transaction function, its caller, and the concurrent writer. */

import { AsyncResource } from "node:async_hooks";
import type { FunctionResult, StoreFunction, Stores, StoreTransaction } from "../../runtime/client.js";
import { answerOf } from "./answers.js";
import type { Application } from "./application.js";
import { levelBy, type Side } from "./configurations.js";
import { holdConnections } from "./exhaustion.js";
import { LABEL, locksKeys, RIVAL_ANSWER, rivalWrites } from "./model.js";
import {
  contestedSide,
  deferringSide,
  joinedSides,
  lacksSecondConnection,
  MAIL,
  namesOf,
  type Scenario,
  SOLD_OUT,
  touchesOf,
} from "./scenarios.js";

type Transaction = StoreTransaction<Stores>;
type Options = { id?: string; deadlineMs: number; maxAttempts: number };
export type Run = (work: StoreFunction<string, Stores>, options: Options) => Promise<FunctionResult<string>>;

/** No scenario is about the deadline. The limit on attempts ends a function soon that Ayes retries without a reason. */
export const LIMITS = { deadlineMs: 30_000, maxAttempts: 8 };
/**
 * How long the application keeps its pool exhausted. No result may depend on these times. The longer ones outlast the times after which
 * Ayes suspects that full pools wait for each other (1 s) and gives up on a second connection (200 ms).
 */
const EXHAUSTED_MS = { usually: 5, firstScenario: 1200, spares: 300 };

export class Play {
  readonly #application: Application;
  readonly #scenario: Scenario;
  readonly answers: string[] = [];
  runs = 0;
  #thrown: unknown;
  #freed: Promise<unknown> | undefined;
  #rival: Promise<void> | undefined;
  /** The rival stands for another process, so it must not run in the asynchronous context of the transaction function. */
  readonly #writeAsRival = AsyncResource.bind(() => writeAsRival(this.#application, this.#scenario));

  constructor(application: Application, scenario: Scenario) {
    this.#application = application;
    this.#scenario = scenario;
  }

  /** Calls the function through `run`, which is `shop.transaction` or `job.transaction`. */
  async call(run: Run): Promise<void> {
    const { caller, ending } = this.#scenario;
    const hasId = touchesOf(this.#scenario).hasId && caller === "transaction";
    // An attempt without the second connection that it needs waits for seconds.
    const isSlow = lacksSecondConnection(this.#application.configuration, this.#scenario);
    const options = { ...LIMITS, ...(isSlow && { maxAttempts: 2 }), ...(hasId && { id: namesOf(this.#scenario).id }) };
    const work = (t: Transaction) => {
      this.runs += 1;
      return this.#work(t);
    };
    for (let calls = ending === "repeated id" ? 2 : 1; calls > 0; calls -= 1) {
      await this.#exhaustPool(0, this.#scenario.number === 0 ? EXHAUSTED_MS.firstScenario : EXHAUSTED_MS.usually);
      const isOwn = (error: unknown) => error === this.#thrown;
      this.answers.push(await answerOf(() => run(work, options), isOwn));
      await this.#freed;
    }
    // The model expects the rival's writes even if Ayes has refused the function before the rival's turn.
    await this.#letRivalWrite();
  }

  async #work(t: Transaction): Promise<string> {
    const { configuration, parts } = this.#application;
    const scenario = this.#scenario;
    // The rival could not commit while the function holds such a lock, so the rival comes before the function takes it.
    const isEarly = scenario.ending !== "row conflict" && locksKeys(configuration, scenario);
    if (isEarly && ["key conflict", "concurrent id"].includes(scenario.ending)) {
      await this.#readPrice(t);
      await this.#letRivalWrite();
    }
    for (const side of joinedSides(configuration, scenario)) {
      await parts[side].client.insert(await this.#join(t, side), { id: namesOf(scenario).order, item: "tea" });
    }
    if (scenario.ending === "commit without a spare connection" && this.runs === 1)
      await this.#exhaustPool(1, EXHAUSTED_MS.spares);
    const price = await this.#readPrice(t);
    await this.#letRivalWrite();
    this.#writeKeys(t);
    await this.#end(t);
    return `sold for ${price}`;
  }

  /** Takes every connection of the first pool except those that the function holds. */
  async #exhaustPool(held: number, forMs: number): Promise<void> {
    const { configuration, parts } = this.#application;
    if (configuration.pool !== "exhausted") return;
    this.#freed = (await holdConnections(parts.first.client, parts.first.connections - held, forMs)).freed;
  }

  #join(t: Transaction, side: Side): Promise<unknown> {
    const isolation = side === "first" ? levelBy(this.#application.configuration, "t.join") : undefined;
    return t.join(side, isolation && { isolation });
  }

  async #readPrice(t: Transaction): Promise<unknown> {
    const { keys } = touchesOf(this.#scenario);
    const { prefix, price } = namesOf(this.#scenario);
    if (keys.includes("scanned")) return (await t.scan({ prefix })).entries.find(({ key }) => key === price)?.value;
    return keys.includes("read") ? (await t.get(price)).value : "nothing 🎁";
  }

  #writeKeys(t: Transaction): void {
    const { label, note, takings, queue, id } = namesOf(this.#scenario);
    const { keys, sendsJob, hasId } = touchesOf(this.#scenario);
    if (keys.includes("written")) t.put(label, LABEL);
    if (keys.includes("deleted")) t.del(note);
    if (keys.includes("added to")) t.add(takings, 1);
    if (sendsJob) t.send(queue, MAIL, hasId ? { id } : {});
  }

  async #end(t: Transaction): Promise<void> {
    const { configuration, parts } = this.#application;
    const scenario = this.#scenario;
    const { shelf } = namesOf(scenario);
    switch (scenario.ending) {
      case "t.abort":
        return t.abort(SOLD_OUT);
      case "throw":
        return this.#throw(new Error(SOLD_OUT));
      case "immediate violation": {
        const side = touchesOf(scenario).rows[0] as Side;
        const tx = await this.#join(t, side);
        const duplicate = async () => void (await parts[side].client.insert(tx, { id: shelf, item: "twice" }));
        return duplicate().catch((error: unknown) => this.#throw(error));
      }
      case "deferred violation": {
        const side = deferringSide(configuration, scenario) as Side;
        return void (await parts[side].client.run(await this.#join(t, side), "insert into deliveries values ('none')"));
      }
      case "row conflict": {
        const side = contestedSide(configuration, scenario) as Side;
        return void (await parts[side].client.update(await this.#join(t, side), { id: shelf, item: "empty" }));
      }
    }
  }

  #throw(error: unknown): never {
    this.#thrown = error;
    throw error;
  }

  /** The rival writes once, however often the function is retried. */
  #letRivalWrite(): Promise<void> {
    this.#rival ??= this.#writeAsRival();
    return this.#rival;
  }
}

async function writeAsRival({ configuration, observer, parts }: Application, scenario: Scenario): Promise<void> {
  const { shelf, id } = namesOf(scenario);
  if (scenario.ending === "row conflict") {
    const { database } = parts[contestedSide(configuration, scenario) as Side];
    await database.query(`update orders set item = 'rival' where id = '${shelf}'`);
  } else if (scenario.ending === "key conflict") {
    const operations = Object.entries(rivalWrites(scenario)).map(([key, value]) =>
      value === undefined ? ({ op: "del", key } as const) : ({ op: "put", key, value } as const),
    );
    requireCommitted(await observer.transact(operations, { deadlineMs: LIMITS.deadlineMs }), "the rival");
  } else if (scenario.ending === "concurrent id") {
    requireCommitted(await observer.transaction(() => RIVAL_ANSWER, { ...LIMITS, id }), "the rival");
  }
}

export function requireCommitted(result: { outcome: string }, who: string): void {
  if (result.outcome !== "committed") throw new Error(`${who} did not commit: ${JSON.stringify(result)}`);
}
