/**
 * Steps through transactions in all nodes: one plan for all of them, and one list of what they hold, numbered as it
 * comes.
 */

import type { NodeId } from "../../../actors/transaction.js";
import type { Held, HeldList, StepPlan } from "../../api/cluster/stepping.js";
import { AyesError } from "../../api/errors.js";
import { checkMs } from "../../validation/numbers.js";
import { checkHeldId, checkHeldNumber, checkStepPlan } from "../../validation/requests.js";
import type { PausableClock } from "../clock.js";
import type { HeldAtNode } from "../instrumentation/stepper.js";
import { type Child, callIfUp } from "./child.js";
import type { Supervisor } from "./supervisor.js";

/** Held messages and commits that are listed of each node. */
const LISTED = 500;
/** How long to wait for the next one: it follows from the last that was released. */
const PATIENCE_MS = 1000;
const PAUSE_MS = 10;
const LONGEST_ADVANCE_MS = 60_000;

/** Where something is held: the node, its incarnation, and the number there. */
type Place = { node: NodeId; epoch: number; number: number };

export class StepControl {
  readonly #supervisor: Supervisor;
  readonly #clock: PausableClock;
  #plan: StepPlan | undefined;
  /** The places of all that is held. One that was released, or died with its node, is forgotten. */
  #places = new Map<number, Place>();
  #last = 0;

  /** `clock` is that of clients and people. It stands still during stepping. */
  constructor(supervisor: Supervisor, clock: PausableClock) {
    this.#supervisor = supervisor;
    this.#clock = clock;
  }

  get isOn(): boolean {
    return this.#plan !== undefined;
  }

  async step(asked: unknown): Promise<HeldList> {
    const plan = checkStepPlan(asked);
    if (plan) this.#clock.pause(true);
    this.#plan = plan;
    const nodes = this.#supervisor.children().map(({ spec }) => spec.self);
    const tell = (node: NodeId) => this.#supervisor.configure(node, { step: plan }, (control) => control.step(plan));
    try {
      await Promise.all(nodes.map(tell));
    } finally {
      if (this.#plan === undefined) this.#clock.pause(false);
    }
    return this.held();
  }

  async held(): Promise<HeldList> {
    const lists = await Promise.all(this.#supervisor.children().map((child) => this.#heldAt(child)));
    const all = lists.flatMap(({ held }) => held).sort((one, other) => one.at - other.at);
    const more = lists.reduce((sum, { count, held }) => sum + count - held.length, 0);
    const held = this.#numbered(all);
    return { ...(this.#plan && { stepping: this.#plan }), held, more };
  }

  async release(asked: unknown): Promise<Held | undefined> {
    const id = checkHeldId(asked);
    const found = await (id === "next" ? this.#next() : this.#found(id));
    const place = found && this.#places.get(found.id);
    if (!found || !place) return undefined;
    const { node, number } = place;
    const done = await this.#supervisor.host(node)?.control.call((control) => control.release(number));
    if (done) return found;
    throw new AyesError("not-waiting", `step ${found.id} is no longer held at ${node}`, { node });
  }

  async drop(asked: unknown): Promise<void> {
    const id = checkHeldNumber(asked);
    const place = this.#places.get(id);
    const child = place && this.#supervisor.child(place.node);
    // A node that has restarted uses the same numbers for other messages.
    const isHeld = place !== undefined && child !== undefined && (child.epoch ?? 0) === place.epoch;
    if (isHeld && (await callIfUp(child, (control) => control.drop(place.number)))) return;
    throw new AyesError("not-waiting", `step ${id} is not a held message, so nothing was dropped`);
  }

  async advance(given: number): Promise<void> {
    const ms = checkMs(given, "the time to advance", 1, LONGEST_ADVANCE_MS);
    if (!this.isOn) {
      throw new AyesError("invalid", "the clocks can be advanced only during stepping", { next: "call step() first" });
    }
    await Promise.all(this.#supervisor.children().map((child) => callIfUp(child, (control) => control.advance(ms))));
  }

  async #found(id: number): Promise<Held> {
    const { held } = await this.held();
    const found = held.find((item) => item.id === id);
    if (!found) throw new AyesError("not-waiting", `step ${id} is not being held`);
    if (found.after === undefined) return found;
    const detail = `step ${found.after} must be released before step ${id}: ${whyAfter(held, found)}`;
    throw new AyesError("not-waiting", detail, { node: found.node });
  }

  async #next(): Promise<Held | undefined> {
    for (let waitedMs = 0; ; waitedMs += PAUSE_MS) {
      const { held } = await this.held();
      const next = held.find(({ after }) => after === undefined);
      if (next || waitedMs >= PATIENCE_MS || !this.#plan) return next;
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  }

  async #heldAt(child: Child): Promise<{ held: (HeldAtNode & Place)[]; count: number }> {
    const [node, epoch] = [child.spec.self, child.epoch ?? 0];
    const { held = [], count = 0 } = (await callIfUp(child, (control) => control.held(LISTED))) ?? {};
    return { held: held.map((item) => ({ ...item, node, epoch })), count };
  }

  /** Numbers what is held: the same number each time, new ones in the order in which they came. */
  #numbered(all: readonly (HeldAtNode & Place)[]): Held[] {
    const known = new Map([...this.#places].map(([id, place]) => [textOf(place), id]));
    const places = new Map<number, Place>();
    const ids = new Map<string, number>();
    for (const { node, epoch, number } of all) {
      const place = { node, epoch, number };
      const id = known.get(textOf(place)) ?? ++this.#last;
      places.set(id, place);
      ids.set(textOf(place), id);
    }
    this.#places = places;
    const listed = all.map(({ number, epoch, after, ...item }): Held => {
      const place = { node: item.node, epoch };
      const id = ids.get(textOf({ ...place, number })) ?? 0;
      return { id, ...item, ...(after !== undefined && { after: ids.get(textOf({ ...place, number: after })) ?? 0 }) };
    });
    return listed.sort((one, other) => one.id - other.id);
  }
}

function textOf({ node, epoch, number }: Place): string {
  return `${node} ${epoch} ${number}`;
}

function whyAfter(held: readonly Held[], { after, node }: Held): string {
  const first = held.find(({ id }) => id === after);
  if (first?.kind === "message") return `messages from ${first.source} to ${node} are delivered in order`;
  return `${node} must first finish its current step${first ? ` (${first.says})` : ""}`;
}
