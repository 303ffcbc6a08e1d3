/**
 * The only test files that get a second run after a failure. Each drives a browser, a terminal or another project's tool, whose own
 * time limits can expire on a busy machine. Never add a file that checks invariants: a violation may show in one run of many.
 */

import { relative, sep } from "node:path";

export const RETRIED: readonly string[] = [
  "test/browser/dashboard.long.test.ts",
  "test/browser/hand.long.test.ts",
  "test/browser/honest.long.test.ts",
  "test/browser/lab.long.test.ts",
  "test/browser/living.long.test.ts",
  "test/browser/mounted.long.test.ts",
  "test/browser/room.long.test.ts",
  "test/browser/sagas.long.test.ts",
  "test/browser/sign-in.long.test.ts",
  "test/documents/tutorials.long.test.ts",
  "test/examples/projects/nextjs/nextjs.test.ts",
  "test/examples/projects/runtimes/runtimes.test.ts",
  "test/package/package.long.test.ts",
];

/** `file` is the path of a source file or of its compiled form. */
export function isRetried(file: string): boolean {
  return RETRIED.includes(
    relative("", file)
      .replaceAll(sep, "/")
      .replace(/^dist\/(.*)\.m?js$/, "$1.ts"),
  );
}
