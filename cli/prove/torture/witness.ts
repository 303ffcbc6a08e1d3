/** Watches all changes over a connection of its own, and compares them with the answers to clients and with the stores. */

import { isOwnKey } from "../../../actors/data/key-order.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { asAyesError } from "../../../runtime/api/errors.js";
import type { Watch, WatchEvent } from "../../../runtime/api/watches.js";
import { poll } from "../../../runtime/async/polling.js";
import { encodeValue } from "../../../runtime/encoding/values.js";
import type { Random } from "../simulation/random.js";
import type { End } from "./clerk.js";
import { list, rowText, type StoreContents } from "./stores.js";

const SEEN_WITHIN_MS = 30_000;
const MARK = "witness";
/** The probability that the watch stops after an event, and resumes from its position. */
const RESUMES = 0.05;

/** The changes, in the order in which they came. */
export class Testimony {
  /** How many transactions. */
  events = 0;
  readonly #broken: string[] = [];
  /** Since the last round. */
  readonly #seen = new Set<string>();
  /** The data that replicas should hold: the last change of each key. */
  readonly #rows = new Map<string, string>();
  #last = { position: 0, txn: "" };

  hear({ position, txn, changes }: WatchEvent): void {
    this.events += 1;
    const told = { position: Number(position.slice(position.lastIndexOf(".") + 1)), txn };
    if (this.#seen.has(txn)) this.#broken.push(`the watch reported ${txn} twice`);
    else if (!isAfter(told, this.#last))
      this.#broken.push(`the watch reported ${txn} out of order, after ${this.#last.txn}`);
    this.#seen.add(txn);
    this.#last = told;
    for (const { key, value } of changes) {
      if (value === undefined) this.#rows.delete(String(key));
      else this.#rows.set(String(key), rowText({ value: encodeValue(value), version: txn }));
    }
  }

  /** The watch has ended. */
  ended(reason: string): void {
    this.#broken.push(`the watch ended: ${reason}`);
  }

  get isBroken(): boolean {
    return this.#broken.length > 0;
  }

  hasSeen(txn: string): boolean {
    return this.#seen.has(txn);
  }

  /** Compares the changes with the answers to clients in a round, and with the replicas of a stopped cluster. */
  violations(told: ReadonlyMap<string, End>, stores: readonly StoreContents[]): string[] {
    const missed = [...told].filter(([txn, end]) => end === "committed" && !this.#seen.has(txn));
    const unreal = [...told].filter(([txn, end]) => end === "aborted" && this.#seen.has(txn));
    const found = [...this.#broken];
    if (missed.length > 0)
      found.push(`the watch did not report these committed transactions: ${list(missed.map(([txn]) => txn))}`);
    if (unreal.length > 0)
      found.push(`the watch reported these aborted transactions: ${list(unreal.map(([txn]) => txn))}`);
    const replicas = stores.filter(({ replica }) => replica);
    return [...found, ...replicas.flatMap((replica) => this.#differences(replica))];
  }

  /** Begins another round: later answers belong to it. */
  forget(): void {
    this.#seen.clear();
  }

  /** Applies the changes in their order: the result is what every replica has. */
  #differences({ node, rows }: StoreContents): string[] {
    const keys = new Set([...rows.keys(), ...this.#rows.keys()]);
    const different = [...keys].filter((key) => !isOwnKey(key) && this.#rows.get(key) !== heldText(rows.get(key)));
    const shown = different.map((key) => `${key} is ${heldText(rows.get(key)) ?? "absent"} and ${this.#rows.get(key)}`);
    return shown.length > 0 ? [`${node} holds different data than the watch reported: ${list(shown)}`] : [];
  }
}

export class Witness {
  readonly testimony = new Testimony();
  readonly #cluster: ReturningCluster;
  #watch: Watch;

  /** The connection is its own from now on. */
  constructor(cluster: ReturningCluster, random: Random) {
    this.#cluster = cluster;
    this.#watch = cluster.watch({ since: "begin" });
    void this.#listen(random);
  }

  /** Waits until it has seen one more transaction, which stands behind all that were acknowledged before. */
  async catchUp(): Promise<string[]> {
    const { txn, outcome } = await this.#cluster.put(MARK, this.testimony.events, { deadlineMs: SEEN_WITHIN_MS });
    if (outcome !== "committed") return [`a transaction on a healthy cluster ended as ${outcome}`];
    const isThere = () => this.testimony.hasSeen(txn) || this.testimony.isBroken;
    if (await poll(isThere, Boolean, SEEN_WITHIN_MS)) return [];
    return [`the watch had not reported ${txn} after ${SEEN_WITHIN_MS} ms`];
  }

  async close(): Promise<void> {
    await this.#watch.return();
    await this.#cluster.close();
  }

  async #listen(random: Random): Promise<void> {
    try {
      for (let next = await this.#watch.next(); !next.done; next = await this.#watch.next()) {
        this.testimony.hear(next.value);
        if (random.chance(RESUMES)) this.#watch = this.#cluster.watch({ since: next.value.position });
      }
    } catch (error) {
      this.testimony.ended(asAyesError(error).message);
    }
  }
}

type SeenChange = { position: number; txn: string };

function isAfter(one: SeenChange, other: SeenChange): boolean {
  return one.position > other.position || (one.position === other.position && one.txn > other.txn);
}

function heldText(row: ReturnType<StoreContents["rows"]["get"]>): string | undefined {
  return row && rowText(row);
}
