/** Steps through transactions at one node: what the gate lets go becomes turns, and time stands still meanwhile. */

import type { Message } from "../../../actors/message.js";
import type { Output } from "../../../actors/protocol.js";
import type { Check, Operation } from "../../../actors/transaction.js";
import type { Held, StepPlan } from "../../api/cluster/stepping.js";
import { shownLocks, shownSubject, shownText, shownWhy } from "../../encoding/user-keys.js";
import type { PausableClock } from "../clock.js";
import type { Loop } from "../loop.js";
import { messageText, recordText } from "./journal-text.js";
import type { HeldHere, SteppingGate } from "./stepping-gate.js";

export class Stepper {
  readonly #loop: Loop;
  readonly #gate: SteppingGate;
  readonly #clock: PausableClock;

  constructor(loop: Loop, gate: SteppingGate, clock: PausableClock) {
    this.#loop = loop;
    this.#gate = gate;
    this.#clock = clock;
  }

  /** Changes what is held. The rest goes on in its order. */
  step(plan: StepPlan | undefined): void {
    this.#clock.pause(plan !== undefined);
    const free = this.#gate.follow(plan);
    if (!this.#gate.detains) this.#loop.advance();
    for (const envelope of free) this.#loop.admit(envelope);
    this.#loop.turn();
  }

  /** The first ones that are held, and how many there are. */
  held(limit: number): { held: HeldAtNode[]; count: number } {
    this.#loop.turn();
    const all = this.#gate.held();
    return { held: all.slice(0, limit).map(shownHeld), count: all.length };
  }

  advance(ms: number): void {
    this.#clock.skip(ms);
    this.#loop.turn();
  }

  /** Lets one go. False when it is not held, or another one has to go first. */
  release(number: number): boolean {
    // Takes in what is not held first, so that the next turn is about this message alone.
    this.#loop.turn();
    const wanted = this.#gate.held().find((held) => held.number === number);
    if (!wanted || wanted.after !== undefined) return false;
    const envelope = this.#gate.let(number);
    if (!envelope) this.#loop.advance();
    else {
      this.#loop.admit(envelope);
      this.#loop.turn();
    }
    return true;
  }
}

type Numbered<Item> = Item extends unknown ? Omit<Item, "id" | "node" | "after"> : never;

/** A held message or commit as people see it, numbered by its node. */
export type HeldAtNode = Numbered<Held> & { number: number; after?: number };

const VALUE_SHOWN = 200;
const ENTRIES_SHOWN = 20;

/** Shows keys as they were given, and cuts long values and lists. */
export function shownHeld(held: HeldHere): HeldAtNode {
  const { number, at, after } = held;
  const numbers = { number, at: Math.round(at), ...(after !== undefined && { after }) };
  if (held.kind === "commit") return { ...numbers, kind: "commit", ...shownOutput(held.output) };
  const { source, body } = held;
  const txn = "txn" in body ? body.txn : undefined;
  return { ...numbers, kind: "message", txn, source, says: shownText(messageText(body)), body: shownBody(body) };
}

function shownOutput({ records, writes }: Output) {
  const shown = records.map(({ record, forced }) => {
    const outcome = "outcome" in record && { outcome: record.outcome };
    return { kind: record.kind, ...("txn" in record && { txn: record.txn }), ...outcome, forced };
  });
  const forced = records.filter((append) => append.forced || writes.length > 0).map(({ record }) => recordText(record));
  const { keys } = shownLocks(writes.map(({ key }) => key));
  const txn = shown.find((record) => record.forced)?.txn ?? shown[0]?.txn;
  return { txn, says: `about to force ${shownText(forced.join(", "))}`, records: shown, keys };
}

function shownBody(body: Message): { kind: string } {
  if (!("operations" in body)) return { ...body, ...("why" in body && body.why && { why: shownWhy(body.why) }) };
  const { operations, checks, ...rest } = body;
  const entries = [...operations, ...checks];
  const more = entries.length - ENTRIES_SHOWN;
  const shown = { contents: entries.slice(0, ENTRIES_SHOWN).map(brief), ...(more > 0 && { more }) };
  return { ...rest, ...shown };
}

function brief(entry: Operation | Check): object {
  const { op, is } = entry as { op?: string; is?: string };
  const subject = "key" in entry ? shownSubject(entry.key) : {};
  return { ...(op && { op }), ...(is && { is }), ...subject, ...("value" in entry && { value: cut(entry.value) }) };
}

/** Shortens a value. */
function cut(value: string | Uint8Array): string {
  if (value instanceof Uint8Array) return `<${value.length} bytes>`;
  return value.length > VALUE_SHOWN ? `${value.slice(0, VALUE_SHOWN)}…` : value;
}
