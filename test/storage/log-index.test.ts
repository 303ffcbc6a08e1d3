/** What the log's rows hold after each commit: every living record, and none of a transaction that was forgotten. */

import type { LogRecord } from "../../actors/record.js";
import type { TxnId } from "../../actors/transaction.js";
import { randomFrom } from "../../cli/prove/simulation/random.js";
import { LogIndex } from "../../storage/log-index.js";
import { concluded, living, prepared } from "../contract/records.js";
import { t } from "../tap.js";

const COMMITS = 3000;
const OPEN_MOST = 20;
const REMEMBERED = 40;

/** Transactions that begin, end in any order, and are forgotten in the order of their ends. */
class Life {
  readonly #random = randomFrom(3);
  readonly #open: TxnId[] = [];
  readonly #ended: TxnId[] = [];
  #begun = 0;

  get known(): ReadonlySet<TxnId> {
    return new Set([...this.#open, ...this.#ended]);
  }

  next(): LogRecord[] {
    const records: LogRecord[] = [];
    while (this.#open.length > 0 && this.#random() < 0.6) {
      const ends = this.#open.splice(Math.floor(this.#random() ** 3 * this.#open.length), 1);
      this.#ended.push(...ends);
      records.push(...ends.map(concluded));
    }
    if (this.#ended.length > REMEMBERED) {
      const txns = this.#ended.splice(0, Math.ceil(this.#random() * 10));
      records.push({ kind: "forgotten", role: "participant", txns, horizon: { ordered: "", other: true } });
    }
    for (let count = 0; count < 3 && this.#open.length < OPEN_MOST; count += 1) {
      this.#begun += 1;
      this.#open.push(`t${this.#begun}`);
      records.push(prepared(`t${this.#begun}`));
    }
    return records;
  }
}

/** The rows as they are on disk. */
class Log {
  readonly #rows = new Map<number, readonly LogRecord[]>();
  #index = new LogIndex();

  get records(): LogRecord[] {
    return this.#inOrder.flatMap(([, records]) => records);
  }

  append(records: readonly LogRecord[]): void {
    const { put, drop, rewrite } = this.#index.append(records);
    for (const row of rewrite) put.set(row, this.#index.alive(row, this.#rows.get(row) ?? []));
    for (const row of drop) this.#rows.delete(row);
    for (const [row, left] of put) this.#rows.set(row, left);
  }

  restart(): void {
    this.#index = new LogIndex();
    for (const [row, records] of this.#inOrder) this.#index.note(row, records);
  }

  get #inOrder(): [number, readonly LogRecord[]][] {
    return [...this.#rows].sort(([left], [right]) => left - right);
  }
}

t.test("over many commits, with restarts in between", async (t) => {
  const [life, log] = [new Life(), new Log()];
  const said: LogRecord[] = [];
  let left = 0;
  for (let commit = 0; commit < COMMITS; commit += 1) {
    const records = life.next();
    said.push(...records);
    log.append(records);
    const { known } = life;
    left += log.records.filter((record) => "txn" in record && !known.has(record.txn)).length;
    if (commit % 100 > 0) continue;
    t.same(living(log.records), living(said), `after ${commit} commits`);
    log.restart();
  }
  t.equal(left, 0, "no record of a forgotten transaction is left");
});

t.test("a replay makes as many lookups for each record with any kind of id", async (t) => {
  const count = 50_000;
  const generated = (index: number) => `01M${String(index).padStart(23, "0")}`;
  const lookupsWith = (idOf: (index: number) => string) => {
    const [index, { get, has }] = [new LogIndex(), Map.prototype];
    let lookups = 0;
    const counted = (lookUp: (key: unknown) => unknown) =>
      function (this: unknown, key: unknown) {
        lookups += 1;
        return lookUp.call(this, key);
      };
    Object.assign(Map.prototype, { get: counted(get), has: counted(has) });
    try {
      for (let row = 0; row < count; row += 1) index.note(row, [concluded(idOf(row))]);
    } finally {
      Object.assign(Map.prototype, { get, has });
    }
    return Math.round(lookups / count);
  };
  const usual = lookupsWith(generated);
  t.equal(
    lookupsWith((index) => (index === 0 ? "sale" : generated(index))),
    usual,
    "after one id that sorts last",
  );
  t.equal(
    lookupsWith((index) => String(Math.imul(index, 2_654_435_761) >>> 0)),
    usual,
    "with ids in no order",
  );
});
