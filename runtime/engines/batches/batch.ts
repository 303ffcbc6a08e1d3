/** Decides which writes may share a transaction, and combines them. */

import { isOwnKey } from "../../../actors/data/key-order.js";
import type { Check, Operation, Result, TransactOptions } from "../../api/operations.js";
import { Deadline } from "../../async/deadline.js";
import { deferred } from "../../async/deferred.js";
import { coreKey } from "../../encoding/user-keys.js";
import { Encoded, encodeValue } from "../../encoding/values.js";
import { checkKey } from "../../validation/keys.js";
import { BATCH_SIZE, checkDeadline } from "../../validation/transactions.js";

/** The option that names who has sent a write to a server. Writes of different senders never share a batch. */
export const SENDER: unique symbol = Symbol("sender");

/** The characters of the keys and values in a batch. A larger transaction saves nothing more, and delays the small writes in it. */
const MAX_SIZE = 256 * 1024;
/** A write with more operations and checks gains little from a batch. */
const MAX_WRITE_ENTRIES = 64;
/** A batch has the earliest deadline of its writes, so a write with a shorter one would cut the others short. */
const MIN_DEADLINE_MS = 500;

/** No key occurs twice, and a key that is written is not among those that are read. */
type Keys = { written: string[]; read: string[] };

export type Write = Keys & {
  operations: Operation[];
  checks: Check[];
  size: number;
  deadline: Deadline;
  sender: unknown;
};

/** Returns undefined for a write that must be a transaction of its own. That includes an invalid write, for which the engine has the error. */
export function batchable(operations: readonly Operation[], options: TransactOptions = {}): Write | undefined {
  try {
    const { checks = [], deadlineMs } = options;
    if (!isPlain(options) || operations.length === 0 || operations.length + checks.length > MAX_WRITE_ENTRIES)
      return undefined;
    const deadline = new Deadline(checkDeadline(deadlineMs));
    const { written, read } = keysOf(operations, checks);
    const write: Write = {
      operations: [],
      checks: [],
      written,
      read,
      size: 0,
      deadline,
      sender: Reflect.get(options, SENDER),
    };
    const isFit =
      operations.every((operation) => addEntry(write, write.operations, operation)) &&
      checks.every((check) => addEntry(write, write.checks, check));
    return isFit && deadline.withinMs >= MIN_DEADLINE_MS ? write : undefined;
  } catch {
    return undefined;
  }
}

/** Leaves out files and ranges. Throws for an invalid key. */
export function keysOf(operations: readonly Operation[], checks: readonly Check[] = []): Keys {
  const written = new Set<string>();
  for (const operation of operations) if ("key" in operation) written.add(checkKey(operation.key));
  if (checks.length === 0) return { written: [...written], read: [] };
  const read = new Set(checks.flatMap((check) => ("key" in check ? coreKey(check.key) : [])));
  return { written: [...written], read: [...read.difference(written)] };
}

function isPlain(options: TransactOptions): boolean {
  if (options.constructor !== Object || BATCH_SIZE in options) return false;
  for (const [name, value] of Object.entries(options)) {
    const isShared = name === "deadlineMs" || name === "checks" || (name === "retry" && value === true);
    if (!isShared && value !== undefined) return false;
  }
  return true;
}

/** Files, ranges and the keys of jobs and idempotency records stay out of batches. */
function addEntry<Entry extends Operation | Check>(write: Write, entries: Entry[], entry: Entry): boolean {
  if (!("key" in entry)) return false;
  const key = coreKey(entry.key);
  const value = "value" in entry ? encodeValue(entry.value) : undefined;
  const isEncoded = value === undefined || Object(entry).value instanceof Encoded;
  entries.push(isEncoded ? entry : { ...entry, value: new Encoded(value) });
  write.size += key.length + (value?.length ?? 0);
  return !isOwnKey(key) && write.size <= MAX_SIZE / 4;
}

/** The options with which a write is sent alone. */
export function optionsOf({ checks, deadline }: Write): TransactOptions {
  return { checks, deadlineMs: deadline.deadlineMs };
}

export type Ending = Result | { thrown: unknown };

export class Batch {
  readonly writes: Write[] = [];
  /** Resolves with undefined if the batch is given up before it is sent. */
  readonly ending = deferred<Ending | undefined>();
  readonly sender: unknown;
  /** The earliest deadline of its writes. */
  #deadline: Deadline;
  #entriesLeft: number;
  #sizeLeft = MAX_SIZE;
  /** Is set when the batch is sent or refused. */
  hasCommitted: Promise<boolean> | undefined;

  constructor({ deadline, sender }: Write, maxEntries: number) {
    this.#deadline = deadline;
    this.sender = sender;
    this.#entriesLeft = maxEntries;
  }

  /** Returns false if the batch has no room for the write. */
  add(write: Write): boolean {
    const entries = write.operations.length + write.checks.length;
    if (entries > this.#entriesLeft || write.size > this.#sizeLeft) return false;
    this.#entriesLeft -= entries;
    this.#sizeLeft -= write.size;
    if (write.deadline.endsAt < this.#deadline.endsAt) this.#deadline = write.deadline;
    this.writes.push(write);
    return true;
  }

  patienceMs(serviceMs?: number): number {
    return this.#deadline.patienceMs(serviceMs);
  }

  /** Whether a write could go on after the deadline of the batch. */
  isOutlastedBy({ deadline }: Write): boolean {
    return deadline.patienceMs() > Math.max(0, this.#deadline.leftMs);
  }

  /** The arguments of `transact`. */
  get transaction(): [Operation[], TransactOptions] {
    const operations: Operation[] = [];
    const checks: Check[] = [];
    for (const write of this.writes) {
      operations.push(...write.operations);
      checks.push(...write.checks);
    }
    const size = this.writes.length > 1 && { [BATCH_SIZE]: this.writes.length };
    return [operations, { checks, deadlineMs: this.#deadline.deadlineMs, ...size }];
  }
}
