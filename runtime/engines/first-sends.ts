/**
 * Tells the first send of a transaction id from a repeated one, because the votes may be counted only under an id that no
 * other request has used (VOTE7 to VOTE9).
 *
 * A server gives each connection a random name, and the client puts that name into the ids that it makes. So the server needs
 * no memory of old ids, and no id from before its restart can look new. `FirstSends` performs no I/O, so that the simulator
 * and the explorer can run it. The functions after it are the only code that uses the instance of the process.
 */

import { PassingMap } from "../../actors/collections/passing-map.js";
import { isTimeOrdered } from "../../actors/outcomes/forgotten-ids.js";
import type { TxnId } from "../../actors/transaction.js";
import { AyesError } from "../api/errors.js";
import type { OutcomeAnswer, Result } from "../api/operations.js";
import type { Deadline } from "../async/deadline.js";
import { poll } from "../async/polling.js";
import { programIn } from "../encoding/ids.js";

/** `overtaken` holds the ids that were used or asked about elsewhere before they arrived on this connection. */
type Connection = { newest: TxnId; overtaken: Set<TxnId> };

/** A client has at most this many calls in flight. Beyond it, a coordinator leads all writes of the connection. */
const OVERTAKEN_MOST = 4096;

export class FirstSends {
  readonly #connections = new Map<string, Connection>();
  /** The first sends in progress. One that has `arrived` on its connection has not reached the runner yet. */
  readonly #sends = new PassingMap<TxnId, "arrived" | "running">();
  /** The number of sends in progress under each id that a caller has given, whether they are first sends or not. */
  readonly #given = new PassingMap<TxnId, number>();

  connect(name: string): void {
    this.#connections.set(name, { newest: "", overtaken: new Set() });
  }

  disconnect(name: string): void {
    this.#connections.delete(name);
  }

  /** VOTE7, VOTE8. Takes note of a send on a connection. The caller must refuse a `late` one, and `discard` a `first` one afterwards. */
  arrive(name: string, txn: TxnId): "first" | "late" | "repeated" {
    const connection = this.#connections.get(name);
    if (!connection || programIn(txn) !== name || txn <= connection.newest || !isTimeOrdered(txn)) return "repeated";
    connection.newest = txn;
    if (connection.overtaken.delete(txn)) return "late";
    this.#sends.set(txn, "arrived");
    return "first";
  }

  /** Forgets a first send that was refused before it reached the runner. */
  discard(txn: TxnId): void {
    if (this.#sends.get(txn) === "arrived") this.#sends.delete(txn);
  }

  /** Takes note of an id that this process has just made. The caller must `end` it. */
  beginOwn(txn: TxnId): void {
    this.#sends.set(txn, "running");
  }

  /** VOTE9. Says how a send may run. The caller must `end` a `new` one, and ask again after `wait`. */
  begin(txn: TxnId): "new" | "used" | "wait" {
    const state = this.#sends.get(txn);
    if (state === "running") return "wait";
    if (state === "arrived") {
      this.#sends.set(txn, "running");
      return "new";
    }
    this.#overtake(txn);
    return "used";
  }

  end(txn: TxnId): void {
    this.#sends.delete(txn);
  }

  /** VOTE8. Takes note of any send under an id that a caller has given. The caller must `leave` afterwards. */
  enter(txn: TxnId): void {
    this.#given.set(txn, (this.#given.get(txn) ?? 0) + 1);
  }

  leave(txn: TxnId): void {
    const others = (this.#given.get(txn) ?? 1) - 1;
    if (others > 0) this.#given.set(txn, others);
    else this.#given.delete(txn);
  }

  /** VOTE8. Takes note of a question about an id. Returns whether a send of that id is in progress, which the nodes may not know yet. */
  ask(txn: TxnId): boolean {
    this.#overtake(txn);
    return this.#sends.has(txn) || this.#given.has(txn);
  }

  #overtake(txn: TxnId): void {
    const name = programIn(txn);
    const connection = this.#connections.get(name);
    if (!connection || txn <= connection.newest) return;
    connection.overtaken.add(txn);
    if (connection.overtaken.size > OVERTAKEN_MOST) this.disconnect(name);
  }
}

/** The servers and the clusters of a process share this instance. The names of connections are random, so they do not collide. */
const sends = new FirstSends();

const STILL_RUNNING = { code: "timeout", detail: "an earlier request with this id is still in progress" } as const;

/** The sends that arrive on one connection of a server. */
export class ArrivingSends {
  readonly #name: string;

  constructor(name: string) {
    this.#name = name;
    sends.connect(name);
  }

  /** VOTE7, VOTE8. Runs a send, unless it is a first send that has been overtaken. */
  async receive(txn: TxnId, send: () => Promise<Result>): Promise<Result> {
    const arrival = sends.arrive(this.#name, txn);
    if (arrival === "repeated") return send();
    if (arrival === "late") throw new AyesError("gateway-lost", "a later request about this id has overtaken this one");
    try {
      return await send();
    } finally {
      sends.discard(txn);
    }
  }

  close(): void {
    sends.disconnect(this.#name);
  }
}

/** VOTE8. Runs work that may send an id which a caller has given. Until the work ends, the outcome of that id is at least undecided. */
export async function whileSending(txn: TxnId, work: () => Promise<Result>): Promise<Result> {
  sends.enter(txn);
  try {
    return await work();
  } finally {
    sends.leave(txn);
  }
}

/** VOTE9. Runs a send once no first send of its id is running. `isOwn` says that this process has just made the id. */
export async function inSendOrder(
  txn: TxnId,
  isOwn: boolean,
  deadline: Deadline,
  send: (isFirst: boolean) => Promise<Result>,
): Promise<Result> {
  if (isOwn) sends.beginOwn(txn);
  let use = isOwn ? "new" : sends.begin(txn);
  if (use === "wait") {
    use = await poll(
      () => sends.begin(txn),
      (next) => next !== "wait",
      deadline.patienceMs(),
    );
  }
  if (use === "wait") return { outcome: "unknown", txn, why: STILL_RUNNING };
  if (use === "used") return whileSending(txn, () => send(false));
  try {
    return await send(true);
  } finally {
    sends.end(txn);
  }
}

/** VOTE8. Looks up an outcome. A send may still wait in this process, where no node can see it. */
export async function outcomeWithSends(txn: TxnId, lookUp: () => Promise<OutcomeAnswer>): Promise<OutcomeAnswer> {
  const isInProgress = sends.ask(txn);
  const answer = await lookUp();
  return isInProgress && answer.outcome === "not-found" ? { outcome: "undecided", txn } : answer;
}
