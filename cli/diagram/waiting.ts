/** Finds blocked participants: they are prepared and running, and learn the outcome from nobody before their coordinator is back. */

import { type Cast, castOf } from "./account.js";
import type { Order, Point } from "./causality.js";

/** Without `ends` it still waits. A wait ends with the record of the outcome or of a heuristic decision, or with the participant's own crash. */
export type Wait = { lane: string; missing: string; begins: Point; ends?: Point };

export function waitsOf(order: Order): Wait[] {
  const cast = castOf(order);
  // A client that counts the votes can still commit while the coordinator is down.
  if (cast.way === "counted") return [];
  const watch = new Watch(cast);
  for (const point of order.points) watch.see(point);
  // A stepped trace can end before a participant has asked a peer that could help it.
  return order.trace.stepped && watch.canPeerHelp()
    ? watch.waits.filter(({ ends }) => ends !== undefined)
    : watch.waits;
}

/** Follows the prepared participants and the coordinator, point by point. */
class Watch {
  readonly #cast: Cast;
  readonly #prepared = new Set<string>();
  /** The participants that have failed since they prepared. */
  readonly #failed = new Set<string>();
  /** They wait no longer, but they do not know the outcome either. */
  readonly #forced = new Set<string>();
  readonly #down = new Set<string>();
  readonly #open = new Map<string, Wait>();
  readonly #ended: Wait[] = [];
  #cameBack = false;

  constructor(cast: Cast) {
    this.#cast = cast;
  }

  get waits(): Wait[] {
    return [...this.#ended, ...this.#open.values()];
  }

  /**
   * Whether a running participant knows the outcome, or has not voted yes and can therefore abort. In three-phase commit,
   * a participant that has never failed can decide too.
   */
  canPeerHelp(): boolean {
    const { participants, protocol } = this.#cast;
    const isHelpless = (lane: string) => this.#prepared.has(lane) && (protocol === "2pc" || this.#failed.has(lane));
    return participants.some((lane) => !this.#down.has(lane) && !isHelpless(lane));
  }

  see(point: Point): void {
    const { lane, life, step } = point;
    if (life?.state === "up") this.#down.delete(lane);
    else if (life) this.#fail(point);
    if (life && lane === this.#cast.coordinator) this.#cameBack = life.state === "up";
    for (const { record } of step?.records ?? []) {
      if (record.kind === "prepared") this.#prepared.add(lane);
      if (record.kind === "concluded") this.#conclude(point);
      if (record.kind === "forced") this.#force(point);
    }
    this.#beginWaits(point);
  }

  #fail(ends: Point): void {
    const wait = this.#open.get(ends.lane);
    if (wait && !this.canPeerHelp()) this.#ended.push({ ...wait, ends });
    this.#open.delete(ends.lane);
    this.#down.add(ends.lane);
    if (this.#prepared.has(ends.lane)) this.#failed.add(ends.lane);
  }

  #beginWaits(begins: Point): void {
    const { coordinator: missing, protocol } = this.#cast;
    if (missing === undefined || !this.#down.has(missing) || (protocol === "3pc" && this.canPeerHelp())) return;
    for (const lane of this.#prepared) {
      const isWaiting = !this.#down.has(lane) && !this.#forced.has(lane);
      if (isWaiting && !this.#open.has(lane)) this.#open.set(lane, { lane, missing, begins });
    }
  }

  #force(ends: Point): void {
    const wait = this.#open.get(ends.lane);
    if (wait) this.#ended.push({ ...wait, ends });
    this.#open.delete(ends.lane);
    this.#forced.add(ends.lane);
  }

  /** A participant that learned the outcome from its peers was not blocked. */
  #conclude(ends: Point): void {
    const wait = this.#open.get(ends.lane);
    if (wait && this.#cameBack) this.#ended.push({ ...wait, ends });
    this.#open.delete(ends.lane);
    this.#prepared.delete(ends.lane);
  }
}
