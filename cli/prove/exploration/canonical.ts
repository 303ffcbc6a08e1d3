/** Writes values that are the same for the protocol in the same way: lists as sets, without reasons and positions. */

import { mayHaveRunBefore } from "../../../actors/protocol.js";
import { TooManyStates } from "./transition-system.js";

/** A number is one character of a state's key. */
const HIGHEST = 0xffff;

/** Fields that no rule of a protocol looks at: why something ended, and where it stands. */
const INDIFFERENT: ReadonlySet<string> = new Set(["why", "position", "positions"]);

/**
 * Text that is equal exactly for values that no rule of the core tells apart. `isPrecise` is for ids that are repeated or forgotten.
 * Their rules read positions, and the reasons that mean that an id may have run before (ID1).
 */
export function canonicalText(value: unknown, isPrecise = false): string {
  if (Array.isArray(value)) return `[${[...new Set(value.map((one) => canonicalText(one, isPrecise)))].sort().join()}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value) ?? "-";
  const texts = Object.entries(value).flatMap(([name, field]) => {
    if (field === undefined || (!isPrecise && INDIFFERENT.has(name))) return [];
    if (isPrecise && (name === "after" || (name === "why" && !mayHaveRunBefore(field)))) return [];
    // All requests under one id are equal, and a hash that is not known yet matches each of them.
    return `${name}:${isPrecise && name === "fingerprint" ? "" : canonicalText(field, isPrecise)}`;
  });
  return `{${texts.sort().join()}}`;
}

/** The value with every text that is a name in `names` replaced. */
export function renamed<T>(value: T, names: ReadonlyMap<string, string>): T {
  if (typeof value === "string") return (names.get(value) ?? value) as T;
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((element) => renamed(element, names)) as T;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, renamed(field, names)])) as T;
}

/** Gives values with an equal essence one small number. The first of them stands for all. */
export class Registry<T> {
  readonly #numbers = new Map<string, number>();
  readonly #values: T[] = [];
  readonly #essence: (value: T) => unknown;
  readonly #isPrecise: boolean;

  /** `essence` leaves out what cannot make a difference any more. */
  constructor(essence: (value: T) => unknown = (value) => value, isPrecise = false) {
    this.#isPrecise = isPrecise;
    this.#essence = essence;
  }

  number(value: T): number {
    const text = canonicalText(this.#essence(value), this.#isPrecise);
    const known = this.#numbers.get(text);
    if (known !== undefined) return known;
    const number = this.#values.push(value) - 1;
    if (number > HIGHEST) throw new TooManyStates(HIGHEST, "distinct node states");
    this.#numbers.set(text, number);
    return number;
  }

  value(number: number): T {
    return this.#values[number] as T;
  }
}
