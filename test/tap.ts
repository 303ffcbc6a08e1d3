/**
 * The `t` that every test imports: that of tap, with assertions that compare exactly. In tap's own patterns, `[]` matches every
 * list and "up" matches "gave-up", and its `same` takes 0 for "" and for false.
 */

import root, { type Test } from "tap";
import { diffOf, mismatches } from "./pattern.js";

export type { Test };

type Comparison = (found: unknown, wanted: unknown, message?: string, extra?: object) => boolean;

/** A pattern for any string that contains `text`. Throws if `text` is empty or missing, because every string would match. */
export function contains(text: string | undefined): RegExp {
  if (!text) throw new Error(`contains() needs some text, but it received ${JSON.stringify(text)}.`);
  return new RegExp(text.replaceAll(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
}

/** A pattern for a list that begins with these items, and may have more. */
export function startsWith(items: readonly [unknown, ...unknown[]]): object {
  return { ...items };
}

function makeExact(t: Test): void {
  const inTap = { same: t.same.bind(t), ok: t.ok.bind(t), rejects: t.rejects, throws: t.throws };
  const differs = (found: unknown, wanted: unknown): { diff: string } | undefined => {
    const wrong = mismatches(found, wanted);
    return wrong.length > 0 ? { diff: diffOf(wrong) } : undefined;
  };
  const match: Comparison = (found, wanted, message = "should match pattern", extra = {}) => {
    // A failure names the line that called this function.
    t.currentAssert = t.match;
    const difference = differs(found, wanted);
    return difference ? t.fail(message, { ...extra, ...difference }) : t.pass(message, extra);
  };
  const same: Comparison = (found, wanted, message = "should be equivalent", extra = {}) => {
    t.currentAssert = t.same;
    const difference = differs(found, wanted);
    // Our comparison allows extra fields, and that of tap refuses them.
    return difference ? t.fail(message, { ...extra, ...difference }) : inTap.same(found, wanted, message, extra);
  };
  const notMatch: Comparison = (found, doNotWant, message = "should not match pattern", extra = {}) => {
    // Nearly everything differs from an exact pattern, and a missing text contains nothing.
    if (typeof found !== "string" || !(doNotWant instanceof RegExp))
      throw new TypeError("t.notMatch needs a string, and a RegExp or contains().");
    t.currentAssert = t.notMatch;
    return found.search(doNotWant) < 0 ? t.pass(message, extra) : t.fail(message, { ...extra, found, doNotWant });
  };
  const ok: Test["ok"] = (found, ...rest) => {
    if (found instanceof Promise) throw new TypeError("t.ok received a Promise, which is always true. Await it.");
    t.currentAssert = t.ok;
    return inTap.ok(found, ...rest);
  };
  // Both pass the error to `match`. Without a pattern they would accept a mistake in the test itself, and a string is their message.
  const needingPattern =
    (name: "rejects" | "throws") =>
    (action: unknown, wanted: unknown, ...rest: unknown[]): unknown => {
      if (!wanted || typeof wanted === "string") throw new TypeError(`t.${name} needs a pattern for the error.`);
      t.currentAssert = t[name];
      return Reflect.apply(inTap[name], t, [action, wanted, ...rest]);
    };
  Object.assign(t, { match, same, notMatch, ok, rejects: needingPattern("rejects"), throws: needingPattern("throws") });
}

makeExact(root);
// Tests at every depth inherit this hook.
root.beforeEach(makeExact);
// On Node 26, tap adds `--no-warnings` to this variable, which would hide the warnings of every program that a test starts.
delete process.env.NODE_OPTIONS;

export const t: Test = root;
