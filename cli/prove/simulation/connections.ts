/**
 * Simulates writes over connections that get lost (VOTE7 to VOTE9). The first send of an id and a later request about it reach
 * the server on different connections, so they arrive in any order.
 */

import type { Check, Millis, Operation, TxnId } from "../../../actors/transaction.js";
import { programIn } from "../../../runtime/encoding/ids.js";
import { FirstSends } from "../../../runtime/engines/first-sends.js";
import type { History } from "./history.js";
import type { Random } from "./random.js";
import type { Clients, TransactRequest } from "./workload.js";

/** `question` asks for the outcome instead of sending the transaction again. */
export type Send = "first" | "repeated" | "question";

/** What the server does with a request. A `new` id must be ended in `FirstSends`. */
export type Admission = "new" | "used" | "wait" | "done";

const SHARE_OF_RUNS = 0.5;
const LATER = ["repeated", "repeated", "question"] as const;
/** The other clients write these keys too, so a replica can vote no and a moment later yes. */
const KEYS = ["k1", "k2"];

/** Draws two clients for each lost connection: one delivers the first send, and the other one the later request. */
export function drawConnections(random: Random, spanMs: Millis): Clients {
  if (!random.chance(SHARE_OF_RUNS)) return [];
  return Array.from({ length: random.whole(2, 6) }, (_, index) => {
    const request = drawRequest(random, `0000000000CNCTN000${index}0000001`);
    const atMs = random.whole(0, Math.ceil(spanMs));
    const apartMs = random.pick([1, 5, 40]) * random.pick([-1, 0.1, 0.5, 1]);
    const later = { ...request, atMs: Math.max(0, atMs + apartMs), send: random.pick(LATER) };
    return [
      { address: `lost-${index + 1}`, patienceMs: 300, requests: [{ ...request, atMs, send: "first" as const }] },
      { address: `again-${index + 1}`, patienceMs: 300, requests: [later] },
    ];
  }).flat();
}

function drawRequest(random: Random, txn: TxnId): TransactRequest {
  const operations: Operation[] = [{ op: "put", key: random.pick(KEYS), value: JSON.stringify(txn) }];
  const checks: Check[] = random.chance(0.3) ? [{ key: random.pick(KEYS), is: "exists" }] : [];
  return { kind: "transact", afterMs: 0, txn, protocol: "2pc", operations, checks, insists: "no" };
}

/** The server's part, with the same guards as a real server. */
export class SimulatedServer {
  readonly #sends = new FirstSends();
  readonly #history: History;
  readonly #connected = new Set<string>();

  constructor(history: History) {
    this.#history = history;
  }

  admit({ txn, operations, checks, send }: TransactRequest): Admission {
    const connection = programIn(txn);
    if (!this.#connected.has(connection)) this.#sends.connect(connection);
    this.#connected.add(connection);
    if (send === "first" && this.#sends.arrive(connection, txn) === "late") return "done";
    if (send !== "question") return this.#sends.begin(txn);
    const isUnseen = !this.#sends.ask(txn) && !this.#history.transactions.has(txn);
    if (!isUnseen) return "done";
    // This client never sends the id again, so "not found" must be as final as an abort.
    this.#history.begin(txn, operations, checks);
    this.#history.tell(txn, "aborted");
    return "done";
  }

  end(txn: TxnId): void {
    this.#sends.end(txn);
  }
}
