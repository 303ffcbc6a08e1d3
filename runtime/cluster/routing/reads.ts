/** Reads keys and changes at one replica. If that replica is down or silent, another one is asked, and the first answer counts. */

import type { Answer, ChangesReport, Follow, Read, Values } from "../../../actors/message.js";
import type { NodeId, Position } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { type ReadAnswer, readOf, refuse } from "../../encoding/results.js";
import type { HotKeys } from "../../engines/hot-keys.js";
import type { ReadQuestion } from "../../validation/reads.js";
import type { Exchange } from "./exchanges.js";
import type { Router } from "./router.js";

export type FollowQuestion = Omit<Follow, "kind" | "request"> & { replica: NodeId | undefined };

type ReplicaRequest = Omit<Read, "request"> | Omit<Follow, "request">;

export class Reads {
  readonly #router: Router;
  readonly #hotKeys: HotKeys;

  constructor(router: Router, hotKeys: HotKeys) {
    this.#router = router;
    this.#hotKeys = hotKeys;
  }

  /** The latest position of a commit that a client knows of. */
  get acknowledged(): Position {
    return this.#router.acknowledged;
  }

  async read({ replica: named, ...read }: ReadQuestion): Promise<ReadAnswer> {
    const { expiryClock } = this.#router;
    const { answer, source } = await this.#ask(named, { kind: "read", date: expiryClock.now(), ...read }).catch(refuse);
    const values = answer as Values;
    expiryClock.advanceTo(values.expiredUpTo ?? 0);
    if (values.changed) this.#hotKeys.note({ operations: [], checks: read.held ?? [] }, values.changed.key);
    return readOf(values, source);
  }

  async follow({ replica: named, ...follow }: FollowQuestion): Promise<ChangesReport & { replica: NodeId }> {
    const { answer, source } = await this.#ask(named, { kind: "follow", ...follow }).catch(refuse);
    return { ...(answer as ChangesReport), replica: source };
  }

  /** If the caller has named a replica, no other replica is asked. */
  async #ask(named: NodeId | undefined, request: ReplicaRequest): Promise<{ answer: Answer; source: NodeId }> {
    const node = this.#choose(named);
    const overload = this.#router.overload(node);
    if (overload) throw new AyesError("overloaded", overload.detail, overload.node === undefined ? {} : { node });
    const exchange = this.#router.exchange(request.deadlineMs);
    const asked = new Set([node]);
    try {
      exchange.send(node, request);
      for (;;) {
        const event = await exchange.next();
        if (event.kind === "answer") return event;
        if (event.kind === "timeout")
          throw new AyesError("timeout", `${node} did not respond within ${request.deadlineMs} ms`, { node });
        if (event.kind === "down") exchange.send(this.#choose(named), request);
        if (event.kind === "silence" && named === undefined) this.#askAnother(exchange, asked, request);
      }
    } finally {
      exchange.end();
    }
  }

  #askAnother(exchange: Exchange, asked: Set<NodeId>, request: ReplicaRequest): void {
    // Silence is normal for a replica that waits for changes.
    if (request.kind === "read") for (const replica of asked) this.#router.responders.avoid(replica);
    const [other] = this.#router.liveReplicas(asked);
    if (other === undefined || this.#router.overload(other)) return;
    asked.add(other);
    exchange.send(other, request);
  }

  #choose(named: NodeId | undefined): NodeId {
    if (named === undefined) {
      // A random replica answers each read.
      const live = this.#router.liveReplicas();
      const random = live[Math.floor(Math.random() * live.length)];
      const chosen =
        random && this.#router.overload(random)
          ? (live.find((node) => !this.#router.overload(node)) ?? random)
          : random;
      if (chosen === undefined) throw new AyesError("unavailable", "no replica is up");
      return chosen;
    }
    const { replicas } = this.#router.members;
    if (!replicas.includes(named))
      throw new AyesError("no-such-node", `there is no replica ${named}. The replicas are ${replicas.join(", ")}`);
    if (!this.#router.isUp(named)) throw new AyesError("unavailable", `${named} is down`, { node: named });
    return named;
  }
}
