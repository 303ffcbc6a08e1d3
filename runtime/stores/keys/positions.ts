/**
 * Positions among the changes of a database. Each commit takes the next number before it ends, so a later one may be there while an
 * earlier one is still under way. A position names all that have been seen: the numbers up to one, and some beyond it. Its mark is that of
 * the transaction which has the number: after a restore from a backup, another one has it.
 */

import { Hash } from "../../../actors/hash.js";
import { AyesError } from "../../api/errors.js";
import { positionIn, positionText } from "../../api/position.js";

/** `mark` is undefined where any transaction may have the number. */
export type Moment = { number: number; beyond: readonly number[]; mark?: string | undefined };
/** A number, and the transaction that has it: none if it was filled. */
export type Taken = { number: number; txn: string };

const PLACE = /^\.(\w*)(?:\.([\w-]*))?\.\d+$/;
/** Numbers that a position can name beyond the last one before a gap. Later ones are told again. */
const BEYOND_MOST = 720;
/** Five letters. Small numbers become text much faster than large ones. */
const MARKS = 36 ** 5;

export function markOf(txn: string): string {
  return txn === "" ? "" : ((new Hash().text(txn).digest() % MARKS) | 0).toString(36).padStart(5, "0");
}

/** The moment at which these numbers were there, after an earlier one, which may be among them. They are in their order. */
export function momentAfter({ number, mark }: Moment, seen: readonly Taken[]): Moment {
  const beyond: number[] = [];
  for (const taken of seen) {
    if (taken.number > number + 1) beyond.push(taken.number);
    else [number, mark] = [taken.number, markOf(taken.txn)];
  }
  return { number, mark, beyond: beyond.filter((each) => each <= number + BEYOND_MOST) };
}

/** The name of a store in positions at which these numbers were there, too: one bit for each. */
export function placeOf(scope: string, { number, beyond, mark = "" }: Moment): string {
  const last = beyond.at(-1);
  if (last === undefined) return `${scope}.${mark}`;
  const bits = new Uint8Array(Math.ceil((last - number) / 8));
  for (const each of beyond) {
    const bit = each - number - 1;
    bits[bit >> 3] = (bits[bit >> 3] ?? 0) | (1 << (bit & 7));
  }
  return `${scope}.${mark}.${Buffer.from(bits).toString("base64url")}`;
}

export function textOf(scope: string, moment: Moment): string {
  return positionText(placeOf(scope, moment), moment.number);
}

/** Throws `invalid` for what is no position of this store. */
export function momentIn(scope: string, text: string): Moment {
  const [, mark, bits] = text.startsWith(`${scope}.`) ? (PLACE.exec(text.slice(scope.length)) ?? []) : [];
  const number = positionIn(mark === undefined ? scope : text.slice(0, text.lastIndexOf(".")), text);
  const bytes = Buffer.from(bits ?? "", "base64url");
  if (bytes.length * 8 > BEYOND_MOST + 8) throw new AyesError("invalid", "this is no position");
  const beyond = [...bytes].flatMap((byte, index) => {
    return [0, 1, 2, 3, 4, 5, 6, 7].flatMap((bit) => (byte & (1 << bit) ? [number + 1 + index * 8 + bit] : []));
  });
  return { number, beyond, mark };
}
