/** How long nodes wait for each other, and how much they remember. */

import type { Millis } from "../transaction.js";

/** The timeouts and retention limits of the nodes. A busy node extends the timeouts by its own lag. */
export type Settings = {
  /** How long to wait for an acknowledgement before a decision is sent again, in milliseconds. Default: 500. */
  resendAfterMs: Millis;
  /** The interval at which a prepared participant asks for a missing decision, in milliseconds. Default: 500. */
  inquireAfterMs: Millis;
  /** How many transaction outcomes each node keeps for `outcome()` and for repeated ids. Default: 50,000. */
  retainedOutcomes: number;
  /** How many changes each replica keeps for `watch()`, up to 64 MiB in total. Default: 100,000. */
  retainedChanges?: number;
};

/** Defaults for settings that a program leaves out. */
export const SETTINGS: Settings = { resendAfterMs: 500, inquireAfterMs: 500, retainedOutcomes: 50_000 };
