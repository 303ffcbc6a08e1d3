/**
 * The programs that must observe something else than with the last release, because that release is wrong. After a release, set
 * `LAST_RELEASE` and empty the list.
 */

import type { Release } from "../runtime/released.js";
import type { ProgramName } from "./programs.js";

export const LAST_RELEASE: Release = "0.5.0";

/** `right` is an earlier release that observes the right values, or the values themselves. `changelog` is part of a line there. */
type Correction = { right: Release | readonly string[]; changelog: string };

const asBefore = (changelog: string): Correction => ({ right: "0.4.0", changelog });

const NO_TURN = asBefore("commits without a further turn of the event loop");
const REJECTIONS = asBefore("however the process handles it");
const DISK = asBefore("`disk` works in a folder that was emptied or cannot be marked");

export const CORRECTIONS: Partial<Record<ProgramName, Correction>> = {
  "a deferred listener begins a transaction": NO_TURN,
  "requests write to SQLite next to a short function": NO_TURN,
  "what runs between the end of a function and its commit": NO_TURN,
  "a listener throws the rejection again": REJECTIONS,
  "Node only warns about a rejection": REJECTIONS,
  "a domain receives the rejection": REJECTIONS,
  "Bun has no listener for a rejection": REJECTIONS,
  "Deno has a listener for the web's event": REJECTIONS,
  "Vitest reports an unrelated rejection": REJECTIONS,
  "instances behind a pooler want one key": asBefore("holds no connection while it waits"),
  "a CommonJS project exports the package": asBefore('`export * from "ayes"`'),
  "Drizzle's own driver writes rows and sends a job": asBefore("Drizzle's own driver works"),
  "the tables get another owner": asBefore("A new owner or schema of PostgreSQL's tables"),
  "MariaDB optimizes its tables, with detectCopies off": asBefore("`detectCopies: false`"),
  "the folder of uploads is emptied": DISK,
  "the folder of uploads is a share without links": DISK,
  "a script is killed between two commits": asBefore(
    "release the jobs that wait for the transaction of a killed process",
  ),
};
