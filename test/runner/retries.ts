/**
 * The only test files that get a second run after a failure. Each depends on timers that the fixture cannot extend, and its
 * entry names them. Never add a file that checks invariants: a violation may show in one run of many.
 */

import { relative, sep } from "node:path";

export const RETRIED: readonly string[] = [
  // These pages replay commits and show sagas in real time, so a step can end before a busy browser has drawn it.
  "test/browser/dashboard.long.test.ts",
  "test/browser/hand.long.test.ts",
  "test/browser/living.long.test.ts",
  "test/browser/sagas.long.test.ts",
  // The commands are typed as the manual prints them, with the default deadlines.
  "test/documents/tutorials.long.test.ts",
  // The application has the default deadlines, while Next.js compiles its routes on the same processors.
  "test/examples/projects/nextjs/nextjs.test.ts",
];

/** `file` is the path of a source file or of its compiled form. */
export function isRetried(file: string): boolean {
  return RETRIED.includes(
    relative("", file)
      .replaceAll(sep, "/")
      .replace(/^dist\/(.*)\.m?js$/, "$1.ts"),
  );
}
