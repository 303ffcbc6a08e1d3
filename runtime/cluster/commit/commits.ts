/** Assembles what commits the writes of a cluster, and passes the votes of the replicas to it. */

import type { Message } from "../../../actors/message.js";
import type { Millis, NodeId, TxnId } from "../../../actors/transaction.js";
import type { HotKeys } from "../../engines/hot-keys.js";
import type { Spans } from "../../nodes/instrumentation/spans.js";
import { askCoordinator } from "../routing/outcomes.js";
import type { Router, RouterListener } from "../routing/router.js";
import { Dispatcher } from "./dispatcher.js";
import { ReportedOutcomes } from "./reported-outcomes.js";
import type { ClusterFacts } from "./variant.js";
import { VoteCounter } from "./vote-counter.js";
import type { Client } from "./write.js";

export type CommitsOptions = {
  router: Router;
  hotKeys: HotKeys;
  claims: Client["claims"];
  spans: Pick<Spans, "add">;
  clusterFacts(): ClusterFacts;
};

export class Commits implements RouterListener {
  readonly dispatcher: Dispatcher;
  readonly counter: VoteCounter;
  readonly #router: Router;

  constructor({ router, hotKeys, claims, spans, clusterFacts }: CommitsOptions) {
    this.#router = router;
    this.counter = new VoteCounter({
      replicas: router.members.replicas,
      clock: router.clock,
      post: (node, body) => router.tell(node, body),
      epochOf: (node) => router.epochOf(node),
      giveUp: (givenUp, withinMs, then) =>
        void askCoordinator(router, { ...givenUp, settle: true }, withinMs).then(then),
      onVoted: (txn, beganAt, endedAt) => spans.add([{ txn, phase: "vote", beganAt, endedAt }], "client"),
    });
    const reported = new ReportedOutcomes();
    this.dispatcher = new Dispatcher({ router, counter: this.counter, claims, hotKeys, reported }, clusterFacts);
    router.listen(this);
  }

  /** PA10. Has the coordinator abort a transaction for which only the votes were requested. */
  withdraw(txn: TxnId): void {
    const coordinator = this.#router.coordinators.homeOf(txn);
    this.#router.tell(coordinator, { kind: "ask", request: 0, txn, protocol: "2pc", settle: true });
  }

  /** Whether this client counts no votes, and will count none while that node stays down. */
  restsWithout(node: NodeId): boolean {
    return !this.#router.isUp(node) && this.counter.size === 0;
  }

  get size(): number {
    return this.counter.size;
  }

  get deadlines(): Millis[] {
    return this.counter.deadlines;
  }

  onMessage(body: Message, source: NodeId): void {
    if (body.kind === "vote") this.counter.hear(source, body);
  }

  onPeerDown(node: NodeId): void {
    this.counter.onPeerDown(node);
  }

  onSweep(now: Millis): void {
    if (now === Number.POSITIVE_INFINITY) this.counter.close();
    else this.counter.look(now);
  }
}
