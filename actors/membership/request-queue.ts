/** Requests of clients that wait at a replica which catches up, or is about to admit another one. */

import type { Ask, Begin, Follow, Read } from "../message.js";
import type { Outgoing } from "../protocol.js";
import { COPIED } from "../reads/positions.js";
import type { Address, Millis, NodeId, Why } from "../transaction.js";
import type { Membership } from "./membership.js";

export type Request = { source: Address; body: Begin | Ask | Read | Follow };
type WaitingRequest = Request & { until: Millis };

/** Requests that may wait. Beyond that the oldest are refused. */
const CAPACITY = 10_000;
/** How long a request without a deadline waits. */
const PATIENCE_MS = 5000;

export class RequestQueue {
  #held: WaitingRequest[] = [];

  /** Returns true if the request can go on, false if it waits, or an answer that refuses it. */
  pass(
    request: Request,
    membership: Membership,
    leader: NodeId | undefined,
    self: NodeId,
    now: Millis,
  ): boolean | Outgoing {
    const { body } = request;
    if (body.kind === "read" && body.consistency === "committed") return true;
    const isToWait = !membership.serves || (body.kind === "begin" && membership.isClosing);
    if (isToWait) {
      const deadlineMs = body.kind === "ask" ? PATIENCE_MS : body.deadlineMs;
      this.#held.push({ ...request, until: now + deadlineMs });
      return false;
    }
    if (body.kind !== "begin" || leader === self || leader === undefined) return true;
    return refusal(request, {
      code: "not-leader",
      node: leader,
      detail: `the request must go to the leader, ${leader}`,
    });
  }

  /** Returns the requests that can go on, with the time that is left to them. */
  release(membership: Membership, now: Millis): Request[] {
    if (!membership.serves || membership.isClosing) return [];
    return this.#held.splice(0).map(({ source, body, until }) => {
      return { source, body: body.kind === "ask" ? body : { ...body, deadlineMs: Math.max(1, until - now) } };
    });
  }

  /** Returns the requests that have waited too long, and the oldest if there are too many. */
  dismiss(now: Millis): Request[] {
    const surplus = this.#held.splice(0, Math.max(0, this.#held.length - CAPACITY));
    const late = this.#held.filter(({ until }) => now >= until);
    if (late.length > 0) this.#held = this.#held.filter(({ until }) => now < until);
    return [...surplus, ...late];
  }

  deadline(): Millis | undefined {
    if (this.#held.length === 0) return undefined;
    return this.#held.reduce((earliest, { until }) => Math.min(earliest, until), Number.POSITIVE_INFINITY);
  }

  get size(): number {
    return this.#held.length;
  }
}

/** Refuses a request: nothing was begun here. How an earlier transaction ended is not known. */
export function refusal({ source: target, body }: Request, refused: Why): Outgoing {
  const { request } = body;
  switch (body.kind) {
    case "begin":
      return { target, body: { kind: "outcome", request, txn: body.txn, standing: { state: "unseen" }, refused } };
    case "ask":
      return { target, body: { kind: "outcome", request, txn: body.txn, standing: { state: "undecided" } } };
    case "read":
      return { target, body: { kind: "values", request, waited: true, position: 0, refused } };
    case "follow":
      return { target, body: { kind: "changes", request, begin: COPIED } };
  }
}
