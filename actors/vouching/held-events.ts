/** The events that wait while a node's witnesses have not vouched for it. */

import { refusal } from "../membership/request-queue.js";
import type { Event, Outgoing } from "../protocol.js";
import type { Millis, Why } from "../transaction.js";

/** Further messages are dropped, as on a congested link. Their senders ask again. */
const CAPACITY = 10_000;

type Held = { event: Event; until: Millis };

export class HeldEvents {
  #held: Held[] = [];

  get size(): number {
    return this.#held.length;
  }

  /** When the first deadline of a request passes. */
  get deadline(): Millis {
    return this.#held.reduce((earliest, { until }) => Math.min(earliest, until), Number.POSITIVE_INFINITY);
  }

  /** Returns false for an event that cannot wait, and that does not rely on the node being current. */
  hold(event: Event, now: Millis): boolean {
    if (event.kind !== "message") {
      this.#held.push({ event, until: Number.POSITIVE_INFINITY });
      return true;
    }
    const { body } = event;
    const isOrder = body.kind === "enroll" || body.kind === "force" || body.kind === "forget";
    if (isOrder || (body.kind === "read" && body.consistency === "committed")) return false;
    const until = "deadlineMs" in body ? now + body.deadlineMs : Number.POSITIVE_INFINITY;
    if (this.#held.length < CAPACITY) this.#held.push({ event, until });
    return true;
  }

  /**
   * Drops the requests whose deadline has passed, and refuses the reads among them. A write gets no answer, because this node
   * cannot prove that an earlier request with that id has not committed.
   */
  expire(now: Millis, why: Why): Outgoing[] {
    const late = this.#held.filter(({ until }) => until <= now);
    if (late.length > 0) this.#held = this.#held.filter(({ until }) => until > now);
    return late.flatMap(({ event }) =>
      event.kind === "message" && event.body.kind === "read"
        ? [refusal({ source: event.source, body: event.body }, why)]
        : [],
    );
  }

  /** Returns all events in their order. Each request has the time that is left of its deadline. */
  release(now: Millis): Event[] {
    return this.#held.splice(0).map(({ event, until }) => {
      if (event.kind !== "message" || !("deadlineMs" in event.body)) return event;
      return { ...event, body: { ...event.body, deadlineMs: Math.max(1, Math.ceil(until - now)) } };
    });
  }
}
