/** Makes ids that sort by the time at which they were made, so that the cluster can tell old ones from new ones. */

import { randomInt } from "node:crypto";
import { decodeTime, encodeTime, incrementBase32, isValid, monotonicFactory, ulid } from "ulid";
import { TransactionMap } from "../../actors/collections/transaction-map.js";

const LETTERS = 32;

/** Draws each letter from the pool that Node keeps: the library's own way asks the system sixteen times for an id. */
const next = monotonicFactory(() => randomInt(LETTERS) / LETTERS);

/** A new id. Later ones of this program sort after earlier ones, also when the clock steps back. */
export function newId(): string {
  // The library cannot begin at the time 0 or earlier, and fake timers start at 0.
  return next(Math.max(1, Date.now()));
}

/** A new id that sorts as if it had been made at this time. */
export function idAt(time: number): string {
  return ulid(Math.max(1, Math.floor(time)), () => randomInt(LETTERS) / LETTERS);
}

/** Ids that this program has made and not sent yet, the latest of them. */
const unused = new TransactionMap<true>();
const UNUSED_MOST = 10_000;

/** A new id that this program will send once, to a cluster of its own. */
export function newUnusedId(): string {
  const id = newId();
  unused.set(id, true).trim(UNUSED_MOST);
  return id;
}

/** Whether nobody can have asked for anything under this id. */
export function isUnused(id: string): boolean {
  return unused.has(id);
}

/** The same for the first who asks. */
export function takeUnused(id: string): boolean {
  return unused.delete(id);
}

/** When an id was made, in milliseconds since 1970 by the clock of its maker; undefined for any other text. */
export function timeOf(id: string): number | undefined {
  return isValid(id) ? decodeTime(id) : undefined;
}

/** What the ids of one millisecond begin with. */
export function prefixOfIdsAt(time: number): string {
  return encodeTime(time);
}

const UUID_V7 = /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/i;

/** The same for ids of programs, which may be UUIDs of version 7, too. */
export function madeAt(id: string): number | undefined {
  return UUID_V7.test(id) ? Number.parseInt(id.replace("-", "").slice(0, 12), 16) : timeOf(id);
}

/** Milliseconds since an id was made, by the clock here. One that tells no time is as old as can be. */
export function ageOf(id: string): number {
  return Date.now() - (timeOf(id) ?? 0);
}

/** Makes later ids sort after this one, when the clock here is slow. */
export function passId(id: string): void {
  next(decodeTime(id) + 1);
}

/** Where an id of `namedIds` has the name of its program. */
const NAME = [10, 19] as const;

/** A new name for a program: 45 random bits. */
export function newProgram(): string {
  return idAt(Date.now()).slice(...NAME);
}

/** The name in an id; of any other id it names nobody. */
export function programIn(id: string): string {
  return id.slice(...NAME);
}

/** A new id that carries a name from `newProgram`. Later ones sort after earlier ones, and respect `passId`. */
export function newIdNamed(name: string): string {
  const id = newId();
  return id.slice(0, NAME[0]) + name + id.slice(NAME[1]);
}

/** Makes ids that name this program. Later ones sort after earlier ones. */
export function namedIds(program: string): () => string {
  let count = "0000000";
  let latest = 0;
  return () => {
    latest = Math.max(latest, Date.now());
    count = incrementBase32(count);
    return encodeTime(latest, 10) + program + count;
  };
}
