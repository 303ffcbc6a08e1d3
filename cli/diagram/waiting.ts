/** Finds blocked participants: they are prepared, and learn the outcome from nobody before their coordinator is back. */

import { type Cast, castOf } from "./account.js";
import type { Order, Point } from "./causality.js";

/** Without `ends` it still waits. */
export type Wait = { lane: string; missing: string; begins: Point; ends?: Point };

export function waitsOf(order: Order): Wait[] {
  const cast = castOf(order);
  const watch = new Watch(cast);
  for (const point of order.points) watch.see(point);
  // A stepped trace can end before a participant has asked a peer that could help it.
  if (order.trace.stepped && watch.canPeerHelp(cast)) return watch.waits.filter(({ ends }) => ends !== undefined);
  // In three-phase commit the survivors decide, unless all of them have been down since they prepared.
  return cast.protocol === "2pc" ? watch.waits : watch.waitsAfterTotalFailure;
}

/** Follows the prepared participants and the coordinator, point by point. */
class Watch {
  readonly #coordinator: string | undefined;
  readonly #prepared = new Set<string>();
  /** The first failure of each prepared participant. */
  readonly #failed = new Map<string, Point>();
  readonly #down = new Set<string>();
  readonly #open = new Map<string, Wait>();
  #ended: Wait[] = [];
  #isAway = false;
  #cameBack = false;

  constructor({ coordinator }: Cast) {
    this.#coordinator = coordinator;
  }

  get waits(): Wait[] {
    return [...this.#ended, ...this.#open.values()];
  }

  /** These waits begin only when the last survivor fails. */
  get waitsAfterTotalFailure(): Wait[] {
    const last = [...this.#failed.values()].at(-1);
    if (!last || !this.waits.every(({ lane }) => this.#failed.has(lane))) return [];
    return this.waits
      .filter(({ ends }) => ends === undefined || ends.row > last.row)
      .map((wait) => (wait.begins.row < last.row ? { ...wait, begins: last } : wait));
  }

  /** Whether a running participant knows the outcome, or has not voted yes and can therefore abort. */
  canPeerHelp({ participants, protocol }: Cast): boolean {
    return protocol === "2pc" && participants.some((lane) => !this.#down.has(lane) && !this.#prepared.has(lane));
  }

  see(point: Point): void {
    const { lane, life, step } = point;
    if (life?.state === "up") this.#down.delete(lane);
    else if (life) this.#down.add(lane);
    if (life && lane === this.#coordinator) this.#coordinatorIs(life.state === "up", point);
    else if (life && life.state !== "up" && this.#prepared.has(lane))
      this.#failed.set(lane, this.#failed.get(lane) ?? point);
    for (const { record } of step?.records ?? []) {
      if (record.kind === "prepared") this.#prepare(point);
      if (record.kind === "concluded") this.#conclude(point);
    }
  }

  #coordinatorIs(up: boolean, point: Point): void {
    const isNews = !up && !this.#isAway;
    this.#isAway = !up;
    this.#cameBack = up;
    if (isNews) for (const lane of this.#prepared) this.#begin(lane, point);
  }

  #prepare(point: Point): void {
    this.#prepared.add(point.lane);
    if (this.#isAway) this.#begin(point.lane, point);
  }

  #begin(lane: string, begins: Point): void {
    const missing = this.#coordinator;
    if (missing === undefined || lane === missing || this.#open.has(lane)) return;
    this.#open.set(lane, { lane, missing, begins });
  }

  /** One that learned the outcome from others was not blocked. */
  #conclude(ends: Point): void {
    const wait = this.#open.get(ends.lane);
    if (wait && this.#cameBack) this.#ended.push({ ...wait, ends });
    this.#open.delete(ends.lane);
    this.#prepared.delete(ends.lane);
  }
}
