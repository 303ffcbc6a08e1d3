/**
 * Positions in the change feed of a database. A commit takes its number before it commits, so a higher number can be visible while a
 * lower one is still in flight. A position therefore names all numbers up to one, and some runs of numbers beyond it. Its mark is a
 * hash of the transaction with that number: after a restore from a backup, another transaction has the number.
 */

import { AyesError } from "../../api/errors.js";
import { markOf, positionIn, positionText } from "../../encoding/positions.js";
import type { Run } from "../databases/adapter.js";

/** `beyond` is in ascending order. Without a `mark`, any transaction may have the number. */
export type Moment = { number: number; beyond: readonly Run[]; mark?: string | undefined };

/** The mark, then the runs: as a bitmap, or as pairs of distances after an empty bitmap. */
const PLACE = /^\.(\w*)(?:\.([\w-]+)|\.\.([0-9a-z]+_[0-9a-z]+(?:_[0-9a-z]+_[0-9a-z]+)*))?\.\d+$/;
/** A bitmap of this many numbers fits into a position, however many runs they form. */
const BITMAP_NUMBERS = 720;
/** Keeps a position within the 200 characters that `since` accepts. */
const RUNS_CHARACTERS = 150;

export function includes({ number, beyond }: Moment, asked: number): boolean {
  return asked <= number || beyond.some(({ first, last }) => first <= asked && asked <= last);
}

/** The moment after the change with this number, once all lower numbers are visible or will never be used. */
export function movedTo({ beyond }: Moment, number: number, txn: string): Moment {
  const rest = beyond.filter(({ last }) => last > number);
  return {
    number,
    mark: markOf(txn),
    beyond: rest.map(({ first, last }) => ({ first: Math.max(first, number + 1), last })),
  };
}

/** Whether a position can name all runs. If it cannot, a watch from there reports the commits of the last runs again. */
export function isExact(moment: Moment): boolean {
  return fitsBitmap(moment) || distancesOf(moment).length === moment.beyond.length;
}

/** The part of a position before its number. */
export function placeOf(scope: string, moment: Moment): string {
  const place = `${scope}.${moment.mark ?? ""}`;
  if (moment.beyond.length === 0) return place;
  return fitsBitmap(moment) ? `${place}.${bitmapOf(moment)}` : `${place}..${distancesOf(moment).join("_")}`;
}

export function textOf(scope: string, moment: Moment): string {
  return positionText(placeOf(scope, moment), moment.number);
}

/** Throws `invalid` for a text that is not a position of this database. */
export function momentIn(scope: string, text: string): Moment {
  const [, mark, bitmap, distances] = text.startsWith(`${scope}.`) ? (PLACE.exec(text.slice(scope.length)) ?? []) : [];
  const number = positionIn(mark === undefined ? scope : text.slice(0, text.lastIndexOf(".")), text);
  const beyond = distances === undefined ? runsInBitmap(number, bitmap ?? "") : runsInDistances(number, distances);
  return { number, beyond, mark };
}

function fitsBitmap({ number, beyond }: Moment): boolean {
  return (beyond.at(-1)?.last ?? number) - number <= BITMAP_NUMBERS;
}

function bitmapOf({ number, beyond }: Moment): string {
  const bits = new Uint8Array(Math.ceil(((beyond.at(-1)?.last ?? number) - number) / 8));
  for (const { first, last } of beyond) {
    for (let bit = first - number - 1; bit < last - number; bit += 1) {
      bits[bit >> 3] = (bits[bit >> 3] ?? 0) | (1 << (bit & 7));
    }
  }
  return Buffer.from(bits).toString("base64url");
}

function runsInBitmap(number: number, bitmap: string): Run[] {
  const bits = Buffer.from(bitmap, "base64url");
  if (bits.length * 8 > BITMAP_NUMBERS + 8)
    throw new AyesError(
      "invalid",
      "the position is not valid. Pass a position that a read, a commit or a watch returned",
    );
  const runs: Run[] = [];
  for (let bit = 0; bit < bits.length * 8; bit += 1) {
    if (((bits[bit >> 3] ?? 0) & (1 << (bit & 7))) === 0) continue;
    const [run, next] = [runs.at(-1), number + 1 + bit];
    if (run?.last === next - 1) run.last = next;
    else runs.push({ first: next, last: next });
  }
  return runs;
}

/** For as many runs as fit: the distance from the run before, and the distance between the two ends. */
function distancesOf({ number, beyond }: Moment): string[] {
  let characters = 0;
  return beyond
    .map(({ first, last }, index) => {
      return `${(first - (beyond[index - 1]?.last ?? number)).toString(36)}_${(last - first).toString(36)}`;
    })
    .filter(({ length }) => {
      characters += length + 1;
      return characters <= RUNS_CHARACTERS;
    });
}

function runsInDistances(number: number, text: string): Run[] {
  const distances = text.split("_").map((digits) => Number.parseInt(digits, 36));
  const runs: Run[] = [];
  for (let index = 0; index < distances.length; index += 2) {
    const first = (runs.at(-1)?.last ?? number) + (distances[index] ?? 0);
    runs.push({ first, last: first + (distances[index + 1] ?? 0) });
  }
  return runs;
}
