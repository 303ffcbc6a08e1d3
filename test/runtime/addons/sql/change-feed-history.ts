/** Makes a random history of commits, gaps, jumps of the sequence and late commits, and notes positions along the way. */

import type { Random } from "../../../../cli/prove/simulation/random.js";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningStore, Stores, Transaction } from "../../../../runtime/client.js";
import { defaultDeadlines, GENEROUS } from "../../../fixture.js";
import type { Database, Kind } from "../../../servers/sql-servers.js";
import { PlainStore } from "../../participants/memory-participant.js";

const KEYS = ["a", "b", "c", "d", "e", "f"];
const LATE_MOST = 3;

/** Each commit adds 1 to a key, so the values of a key show every lost, repeated and misplaced event. */
export type Counts = Record<string, number>;
export type Start = { how: string; position: string; counts: Counts };
type Late = { key: string; end(commits: boolean): Promise<boolean> };

export class History {
  readonly counts: Counts = Object.fromEntries(KEYS.map((key) => [key, 0]));
  readonly starts: Start[] = [];
  readonly shops: ReturningStore<Stores>[] = [];
  readonly #kind: Kind;
  readonly #database: Database;
  readonly #random: Random;
  readonly #late: Late[] = [];
  /** A participant whose vote a test can hold back, while the keys are prepared and have their number. */
  readonly #slow = new PlainStore();
  readonly #keys;
  readonly #open;

  constructor(kind: Kind, database: Database, deciding: Database, random: Random) {
    this.#kind = kind;
    this.#database = database;
    this.#random = random;
    this.#keys = database.store({});
    const decider = deciding.store({}, true);
    this.#open = () => defaultDeadlines.join({ keys: this.#keys, decider, slow: this.#slow });
  }

  async start(): Promise<void> {
    await using first = await defaultDeadlines.join({ keys: this.#keys });
    await first.transact(
      KEYS.map((key) => ({ op: "put", key, value: 0 })),
      GENEROUS,
    );
    this.shops.push(await this.#open(), await this.#open());
  }

  step(): Promise<unknown> {
    const steps = [
      ...[1, 2, 3, 4].map(() => () => this.#commit()),
      ...[1, 2].map(() => () => this.#noteStart()),
      () => this.#beginLate(),
      () => this.#endLate(),
      () => this.#skip(this.#random.pick([1, 1, 2, 700, 800, 50_000, 1_000_000_000])),
      () => this.#misconfigure(),
    ];
    return this.#random.pick(steps)();
  }

  async finish(): Promise<void> {
    while (this.#late.length > 0) await this.#endLate();
    await this.#commit();
  }

  #freeKey(): string {
    return this.#random.pick(KEYS.filter((key) => !this.#late.some((late) => late.key === key)));
  }

  #count(key: string): void {
    this.counts[key] = (this.counts[key] ?? 0) + 1;
  }

  async #commit(): Promise<void> {
    const key = this.#freeKey();
    const result = await this.#random.pick(this.shops).transact([{ op: "add", key, delta: 1 }], GENEROUS);
    if (result.outcome !== "committed") throw new Error(`an addition has not committed: ${JSON.stringify(result)}`);
    this.#count(key);
  }

  async #beginLate(): Promise<void> {
    if (this.#late.length === LATE_MOST) return;
    const key = this.#freeKey();
    const earlier = (await this.#keys.prepared()).map(({ txn }) => txn);
    let vote: ((commits: boolean) => void) | undefined;
    this.#slow.trouble.set("promise", async () => {
      const commits = await new Promise((resolve) => {
        vote = resolve;
      });
      if (!commits) throw new Error("no");
    });
    const work = async (t: Pick<Transaction<Stores>, "join" | "add">) => {
      ((await t.join("slow")) as Map<string, number>).set(key, 1);
      t.add(key, 1);
    };
    // Another process overrules a transaction that stays prepared for long. Then it counts as aborted.
    const ending = (this.shops[0] as ReturningStore<Stores>).transaction(work, { ...GENEROUS, maxAttempts: 1 });
    const isNew = ({ txn }: { txn: string }) => !earlier.includes(txn);
    await until("the keys are prepared", async () => !!vote && (await this.#keys.prepared()).some(isNew));
    const end = async (commits: boolean) => {
      vote?.(commits);
      return (await ending).outcome === "committed";
    };
    this.#late.push({ key, end });
  }

  async #endLate(): Promise<void> {
    const [late] = this.#late.splice(this.#random.whole(0, this.#late.length - 1), 1);
    if (late && (await late.end(this.#random.chance(0.6)))) this.#count(late.key);
  }

  /** Uses up numbers, as refused commits and a crash do. */
  async #skip(numbers: number): Promise<void> {
    const [{ highest } = {}] = await this.#database.query("select max(number) as highest from ayes_changes");
    const number = Number(highest) + LATE_MOST + numbers;
    await this.#database.query(
      this.#kind === "PostgreSQL"
        ? `select setval('ayes_changes_number_seq', last_value + ${numbers}) from ayes_changes_number_seq`
        : `begin; insert ignore into ayes_changes values (${number}, '', '', 0); rollback`,
    );
  }

  /** Sets the sequence back, or gives it a cache. A prepared transaction would block the latter. */
  async #misconfigure(): Promise<void> {
    if (this.#kind !== "PostgreSQL" || this.#late.length > 0) return;
    const back = `greatest(1, last_value - ${this.#random.pick([1, 30, 5_000_000])})`;
    const changes = [
      `select setval('ayes_changes_number_seq', ${back}) from ayes_changes_number_seq`,
      `alter sequence ayes_changes_number_seq cache ${this.#random.pick([1, 20])}`,
    ];
    await this.#database.query(this.#random.pick(changes));
  }

  /** Notes a position that must lie exactly between the commits so far and all later ones. */
  async #noteStart(): Promise<void> {
    const how = this.#random.pick(["now", "read", "read in a transaction", "new process"]);
    const shop = this.#random.pick(this.shops);
    const ways = {
      now: async () => (await shop.changes()).position,
      read: async () => (await shop.get("none", GENEROUS)).position,
      "read in a transaction": async () => {
        let position: string | undefined;
        await shop.transaction(async (t) => {
          await t.join("keys");
          position = (await t.get("none")).position;
        }, GENEROUS);
        return position;
      },
      "new process": async () => {
        await using fresh = await this.#open();
        return (await fresh.changes()).position;
      },
    };
    this.starts.push({ how, position: String(await ways[how as "now"]()), counts: { ...this.counts } });
  }
}
