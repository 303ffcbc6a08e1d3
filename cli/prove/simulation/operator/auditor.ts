/** A client that asks again about transactions whose outcome was reported. The judge then checks that all answers agree. */

import type { Message, OutcomeReport } from "../../../../actors/message.js";
import { homeOf, type Millis, type ProtocolName, type TxnId } from "../../../../actors/transaction.js";
import type { SimulatedCluster } from "../cluster.js";
import type { History } from "../history.js";
import type { Plan } from "../plan.js";
import { Questions } from "../questions.js";
import type { Random } from "../random.js";

const EVERY_MS: Millis = 25;

export class Auditor {
  readonly #cluster: SimulatedCluster;
  readonly #history: History;
  readonly #random: Random;
  readonly #questions: Questions;
  readonly #protocols = new Map<TxnId, ProtocolName>();
  readonly #deadlineMs: Millis;
  #requests = 0;
  #isOver = false;

  constructor({ clients, deadlineMs }: Plan, cluster: SimulatedCluster, history: History, random: Random) {
    this.#cluster = cluster;
    this.#history = history;
    this.#random = random;
    this.#deadlineMs = deadlineMs;
    // A server never runs an id that it has reported as not found, and such requests have a `send`.
    for (const request of clients.flatMap(({ requests }) => requests))
      if (request.kind === "transact" && !request.send) this.#protocols.set(request.txn, request.protocol);
    this.#questions = new Questions({ address: "auditor", patienceMs: deadlineMs }, cluster, {
      onStray: (body) => body.kind === "outcome" && this.#hear(body),
      onVote: () => undefined,
    });
    this.#audit();
  }

  stop(): void {
    this.#isOver = true;
  }

  /** A committed transaction is also sent again or settled, as by a client that has lost the answer. */
  #audit(): void {
    if (this.#isOver) return;
    this.#cluster.agenda.after(EVERY_MS, () => this.#audit());
    const protocolOf = (txn: TxnId): ProtocolName | undefined => this.#protocols.get(this.#cluster.plannedIdOf(txn));
    const told = [...this.#history.transactions.values()].filter((one) => one.told && protocolOf(one.txn));
    if (told.length === 0 || this.#cluster.gate.isShut) return;
    const { txn, operations, checks, date, told: outcome } = this.#random.pick(told);
    // MEM9. Only the coordinator has logged a transaction that writes nothing.
    if (operations.length === 0 && this.#cluster.isRebuilt) return;
    const protocol = protocolOf(txn) ?? "2pc";
    const about = { request: ++this.#requests, txn, protocol };
    const body: Message =
      outcome === "committed" && this.#random.chance(0.5)
        ? { kind: "begin", ...about, operations, checks, date, deadlineMs: this.#deadlineMs, onePhase: true }
        : { kind: "ask", ...about, settle: outcome === "committed" };
    const { coordinators, replicas } = this.#cluster;
    this.#questions.send(homeOf(txn, protocol === "2pc" || body.kind === "begin" ? coordinators : replicas), body);
  }

  #hear({ txn, standing }: OutcomeReport): void {
    if (standing.state === "committed" || standing.state === "aborted") this.#history.tell(txn, standing.state);
  }
}
