/** Plain data with one part of it, at any depth, replaced, taken away or doubled. */

import * as fc from "fast-check";
import { anyJson } from "./hostile.js";

const LEVELS = 4;

type Change = { path: number[]; how: "replace" | "remove" | "double"; other: unknown };

const anyChange: fc.Arbitrary<Change> = fc.record({
  path: fc.array(fc.nat(20), { minLength: 1, maxLength: LEVELS }),
  how: fc.constantFrom("replace", "replace", "remove", "double"),
  other: fc.oneof(anyJson, fc.constantFrom(undefined, Number.NaN, Number.POSITIVE_INFINITY, new Uint8Array(3))),
});

export function mutated(value: unknown): fc.Arbitrary<unknown> {
  return fc.array(anyChange, { maxLength: 2 }).map((changes) => changes.reduce(changed, value));
}

function changed(value: unknown, { path: [step = 0, ...path], how, other }: Change): unknown {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return other;
  const entries = Object.entries(value);
  const at = step % Math.max(1, entries.length);
  const [name = "0", inner] = entries[at] ?? [];
  const isHere = path.length === 0 || typeof inner !== "object" || inner === null;
  const replaced = isHere ? other : changed(inner, { path, how, other });
  if (!isHere || how === "replace") entries[at] = [name, replaced];
  else if (how === "remove") entries.splice(at, 1);
  else entries.push([Array.isArray(value) ? String(entries.length) : `${name}2`, inner]);
  return Array.isArray(value) ? entries.map(([, entry]) => entry) : Object.fromEntries(entries);
}
