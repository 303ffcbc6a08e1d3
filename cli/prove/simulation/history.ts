/** Records the requests and answers of simulated clients, with an order of real time. */

import { withExpiry } from "../../../actors/data/timestamps.js";
import type { Consistency } from "../../../actors/message.js";
import type {
  Check,
  Entry,
  Key,
  KeyRange,
  Millis,
  NodeId,
  Operation,
  Outcome,
  Stored,
  TxnId,
} from "../../../actors/transaction.js";

/** One read, all of it at one moment: keys, and everything in some ranges. */
export type Sight = {
  keys: readonly Key[];
  values: readonly (Stored | undefined)[];
  pages: readonly { range: KeyRange; entries: readonly Entry[] }[];
};

/** A transaction, asked for once or several times under one id. `began` and `ended` count events of the whole run. */
export type Transaction = {
  kind: "transaction";
  txn: TxnId;
  operations: Operation[];
  checks: Check[];
  /** EXP3. A request that is sent again keeps it, as a late copy would. */
  date: Millis;
  began: number;
  /** When a client first got a certain answer. */
  ended: number | undefined;
  told: Outcome | undefined;
  /** Whether it may have run again after its client heard that it was aborted. */
  mayRunAgain: boolean;
};

export type Reading = Sight & {
  kind: "reading";
  replica: NodeId;
  consistency: Consistency;
  /** The keys that had expired at this date were absent for it. */
  date?: Millis;
  began: number;
  ended: number;
  /** The `values` of the answer that told it, the very object. */
  answer: object;
};

export class History {
  readonly transactions = new Map<TxnId, Transaction>();
  readonly readings: Reading[] = [];
  /** Contradictory answers about one transaction. */
  readonly contradictions: string[] = [];
  /** Transactions that are what a function came to in one attempt: its name, and what it had read. */
  readonly attempts = new Map<TxnId, { name: string; seen: Sight }>();
  readonly #network: { copies: boolean; rerunsAborted: boolean };
  #clock = 0;
  #date: Millis = 0;

  /**
   * In an up-set an id that was refused by a replica which has failed since is run again when it is sent again, or when a
   * copy of the question arrives late.
   */
  constructor(network: { copies: boolean; rerunsAborted: boolean }) {
    this.#network = network;
  }

  /** The next instant. */
  tick(): number {
    this.#clock += 1;
    return this.#clock;
  }

  /** The clients are one application, and share an `ExpiryClock`. Moves that clock to `date` unless it is later, and reads it. */
  dateAt(date: Millis): Millis {
    this.#date = Math.max(this.#date, Math.floor(date));
    return this.#date;
  }

  begin(txn: TxnId, operations: Operation[], checks: Check[], date: Millis = 0): void {
    const known = this.transactions.get(txn);
    if (known) return this.insist(txn);
    const mayRunAgain = this.#network.rerunsAborted && this.#network.copies;
    const began = this.tick();
    this.transactions.set(txn, {
      kind: "transaction",
      txn,
      operations: withExpiry(operations, date),
      checks,
      date,
      began,
      ended: undefined,
      told: undefined,
      mayRunAgain,
    });
  }

  /** Its client does not wait for the first answer: there are several questions about it under way. */
  insist(txn: TxnId): void {
    const transaction = this.transactions.get(txn);
    if (transaction) transaction.mayRunAgain ||= this.#network.rerunsAborted;
  }

  /** ID2. An abort under one protocol says nothing about a request under the other one. The id still commits at most once. */
  useBothProtocols(txn: TxnId): void {
    const transaction = this.transactions.get(txn);
    if (transaction) transaction.mayRunAgain = true;
  }

  /** MEM9. The only log that had the aborts of these ids is gone. Such an id runs if its client sends it again. */
  forgetAborts(txns: Iterable<TxnId>): void {
    for (const txn of txns) {
      const transaction = this.transactions.get(txn);
      if (transaction) transaction.mayRunAgain ||= transaction.told !== "committed";
    }
  }

  /** Records a certain answer about the end of a transaction. */
  tell(txn: TxnId, outcome: Outcome): void {
    const transaction = this.transactions.get(txn);
    if (!transaction) return;
    if (transaction.told === "aborted" && outcome === "committed" && transaction.mayRunAgain) {
      transaction.told = outcome;
      transaction.ended = this.tick();
    }
    if (transaction.told !== undefined && transaction.told !== outcome && !transaction.mayRunAgain) {
      this.contradictions.push(`${txn} was reported as ${transaction.told} first and as ${outcome} later`);
    }
    transaction.told ??= outcome;
    transaction.ended ??= this.tick();
  }
}
