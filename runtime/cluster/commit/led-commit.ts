/** The client's side of a commit that a node leads. The variants differ in whom they ask when the outcome does not arrive. */

import type { Begin, OutcomeReport } from "../../../actors/message.js";
import type { NodeId } from "../../../actors/transaction.js";
import type { Result } from "../../api/operations.js";
import type { Exchange } from "../routing/exchanges.js";
import { SWEEP_MS } from "../routing/router.js";
import { type Client, resultFor, type Write } from "./write.js";

/**
 * `ask-again`: the node has crashed or restarted, or has not decided yet. `not-leader`: the node has named another leader.
 * `no-leader`: it has named a leader that is down.
 */
export type Progress = Result | "ask-again" | "not-leader" | "no-leader";

export class LedCommit {
  readonly exchange: Exchange;
  readonly #client: Client;
  readonly #write: Write;
  readonly #leader: NodeId;

  /** Sends the request. */
  constructor(client: Client, write: Write, leader: NodeId, begin: Omit<Begin, "request">) {
    this.#client = client;
    this.#write = write;
    this.#leader = leader;
    this.exchange = client.router.exchange(begin.deadlineMs);
    this.exchange.send(leader, client.reported.mark(leader, begin));
  }

  /** Waits until the commit has a result, which ends the exchange, or until the caller must send something. */
  async next(): Promise<Progress> {
    for (;;) {
      const event = await this.exchange.next();
      if (event.kind === "timeout") return this.#end(undefined);
      if (event.kind === "silence") this.#client.router.responders.avoid(this.#leader);
      else if (event.kind !== "answer") return "ask-again";
      else {
        const progress = this.#read(event.answer as OutcomeReport, event.source);
        if (progress) return progress;
        this.exchange.remindIn(SWEEP_MS);
      }
    }
  }

  #read(report: OutcomeReport, source: NodeId): Progress | undefined {
    const { standing, refused } = report;
    if (refused?.code === "not-leader")
      return this.#client.router.coordinators.follow(refused.node) ? "not-leader" : "no-leader";
    if (standing.state === "committed" || standing.state === "aborted") return this.#end(report);
    // Another node's ignorance says nothing about the transaction.
    if (source !== this.exchange.node) return undefined;
    return standing.state === "undecided" && refused?.code !== "id-reused" ? undefined : this.#end(report);
  }

  #end(report: OutcomeReport | undefined): Result {
    this.exchange.end();
    this.#client.reported.note(this.#leader, this.#write.txn, report);
    return resultFor(this.#client, this.#write, this.#leader, report);
  }
}
