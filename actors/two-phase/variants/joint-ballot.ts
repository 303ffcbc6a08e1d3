/**
 * Transactions that are promised as one: they add to the same keys, and would otherwise wait for each other's flush.
 *
 * Each keeps its own id, which is the version of what it writes. So a promise of several needs no record of another form, and says
 * by itself which they are.
 */

import { BEFORE_EXPIRY } from "../../data/expiry.js";
import { OWN } from "../../data/key-order.js";
import { costAtMost } from "../../disk-space.js";
import type { Message, Part, Prepare, Unfit } from "../../message.js";
import { type Output, SILENCE, say, undecided } from "../../protocol.js";
import { partsIn } from "../../record.js";
import { type Address, type Key, storedBy, type TxnId, type Write } from "../../transaction.js";
import { type Ballot, beforeExpiry, castBallot, footprintOf, type Judged } from "../../vote.js";

const NONE: readonly never[] = [];
/** The prefix of the keys that only joint promises name. */
export const JOINT: Key = `${OWN}joint/`;

/** JOINT2. Judges each part as if those before it had committed. */
export function castJointBallot(prepare: Prepare, parts: readonly Part[], env: Judged): Ballot {
  const earlier = new Earlier(env);
  const unfit: Unfit[] = [];
  let [operation, check] = [0, 0];
  let isBeforeExpiry = false;
  for (const { txn, operations, checks } of parts) {
    const own: Prepare = {
      ...prepare,
      txn,
      operations: prepare.operations.slice(operation, operation + operations),
      checks: prepare.checks.slice(check, check + checks),
    };
    operation += operations;
    check += checks;
    const ballot = castBallot(own, earlier.view);
    if ("writes" in ballot) earlier.add(ballot.writes);
    else unfit.push({ txn, ...without(own, env) });
    isBeforeExpiry ||= "writes" in ballot && ballot.footprint.reads.includes(BEFORE_EXPIRY);
  }
  if (unfit.length === 0) {
    const keys = footprintOf(prepare);
    return { writes: [...earlier.writes, markOf(prepare)], footprint: isBeforeExpiry ? beforeExpiry(keys) : keys };
  }
  const why = unfit.find((part) => part.why)?.why ?? { code: "abandoned", node: env.self };
  return { why, unfit };
}

/** JOINT3. Deletes a key that nobody has. So the changes name the whole, too, and tell that it has committed (VOTE4). */
function markOf({ txn: version }: Prepare): Write {
  return { key: JOINT + version, value: undefined, version };
}

/** Why a part is refused without the others, too. */
function without(own: Prepare, env: Judged): Pick<Unfit, "why"> {
  const ballot = castBallot(own, env);
  return "why" in ballot ? { why: ballot.why } : {};
}

/** What would have been written before a part. */
class Earlier {
  readonly writes: Write[] = [];
  readonly view: Judged;
  readonly #latest = new Map<Key, Write>();
  #cost = 0;
  #hasExpiries = false;

  constructor(env: Judged) {
    const { self, view, ruling, constraints, expiries, date, dropsExpiries } = env;
    this.view = {
      ...{ self, view, ruling, constraints, expiries, date, dropsExpiries },
      read: (key) => {
        const write = this.#latest.get(key);
        return write ? storedBy(write) : env.read(key);
      },
      hasExpiries: () => this.#hasExpiries || env.hasExpiries(),
      // No part reads a range, or writes a file.
      scan: (...asked) => env.scan(...asked),
      writtenSince: (...asked) => env.writtenSince(...asked),
      misfit: (...asked) => env.misfit(...asked),
      holds: (content) => env.holds(content),
      conflict: (footprint) => env.conflict(footprint),
      room: () => env.room() - this.#cost,
      spare: () => env.spare() - this.#cost,
    };
  }

  add(writes: readonly Write[]): void {
    this.#cost += costAtMost(writes);
    for (const write of writes) {
      this.writes.push(write);
      this.#latest.set(write.key, write);
      this.#hasExpiries ||= write.expiresAt !== undefined;
    }
  }
}

/** JOINT4. The parts of all promises whose end this node does not know. */
export class OpenParts {
  readonly #promises = new Map<TxnId, readonly TxnId[]>();
  readonly #parts = new Set<TxnId>();

  has(txn: TxnId): boolean {
    return this.#parts.has(txn);
  }

  /** What is said of a part until its end is known. Undefined for all else. */
  answer(target: Address, body: Message): Output | undefined {
    if (!("txn" in body) || !this.#parts.has(body.txn)) return undefined;
    const { txn } = body;
    // Its coordinator tells again what others know already.
    if (body.kind === "claim" || (body.kind === "decide" && body.role === undefined)) return SILENCE;
    if (body.kind === "inquire" && body.role === "participant") return say(undecided({ txn }, target));
    if (body.kind !== "ask" || body.protocol === "2pc") return undefined;
    return say({
      target,
      body: { kind: "outcome", request: body.request, txn, standing: { state: "undecided" } },
    });
  }

  add(promise: Parameters<typeof partsIn>[0]): void {
    const parts = partsIn(promise);
    if (parts.length === 0) return;
    this.#promises.set(promise.txn, parts);
    for (const part of parts) this.#parts.add(part);
  }

  /** The end of this one is known. False if it had no parts. */
  remove(txn: TxnId): boolean {
    for (const part of this.#promises.get(txn) ?? NONE) this.#parts.delete(part);
    return this.#promises.delete(txn);
  }
}
