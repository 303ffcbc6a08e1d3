/** Finds the fields of a stored value that a schema drops when it reads the value, so that an update can keep them. */

import { isPlain } from "../support/json-shape.js";
import { tryOr } from "../support/thrown-values.js";

/** Adds to `changed` the fields that `stored` has and `seen` lacks, at any depth. Returns `changed` itself if there are none. */
export function withHiddenFields(changed: unknown, seen: unknown, stored: unknown): unknown {
  if (Array.isArray(changed) && Array.isArray(seen) && Array.isArray(stored) && seen.length === stored.length) {
    return withHiddenInElements(changed, seen, stored);
  }
  if (!isRecord(changed) || !isRecord(seen) || !isRecord(stored)) return changed;
  const kept = Object.entries(stored).flatMap(([name, field]) => {
    if (!Object.hasOwn(changed, name)) return Object.hasOwn(seen, name) ? [] : [[name, field]];
    const merged = withHiddenFields(changed[name], seen[name], field);
    return merged === changed[name] ? [] : [[name, merged]];
  });
  return kept.length === 0 ? changed : { ...changed, ...Object.fromEntries(kept) };
}

/** An update can move elements, so a position does not say which stored element a changed one is. */
function withHiddenInElements(changed: unknown[], seen: unknown[], stored: unknown[]): unknown[] {
  const places = new Map<string | undefined, number[]>();
  for (let place = seen.length - 1; place >= 0; place -= 1) {
    const identity = identityOf(seen[place]);
    if (identity !== undefined && !places.get(identity)?.push(place)) places.set(identity, [place]);
  }
  const merged = changed.map((element) => {
    const place = places.get(identityOf(element))?.pop();
    return place === undefined ? element : withHiddenFields(element, seen[place], stored[place]);
  });
  return merged.every((element, place) => element === changed[place]) ? changed : merged;
}

/** An element is recognized by its field `id`, or else by its whole content. */
function identityOf(element: unknown): string | undefined {
  if (typeof element !== "object" || element === null) return undefined;
  const { id } = element as { id?: unknown };
  return tryOr(undefined, () => JSON.stringify(id === undefined || id === null ? element : { id }));
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && isPlain(value);
}
