/** The number in `.ci/turn` selects the gate's files and the default seed. It is committed, so a developer runs the same cases as CI. */

import { readFileSync } from "node:fs";

export const TURN_FILE = ".ci/turn";
/** A file that takes turns runs in one of this many consecutive gates. */
export const TURNS = 3;

/** Vitest runs this file from its source, and everything else runs it from `dist`. */
const ROOT = new URL(import.meta.url.endsWith(".ts") ? "../" : "../../", import.meta.url);

export function readTurn(): number {
  const text = readFileSync(new URL(TURN_FILE, ROOT), "utf8").trim();
  if (!/^\d{1,6}$/.test(text))
    throw new Error(`${TURN_FILE} holds "${text}", but it must be an integer from 0 to 999999.`);
  return Number(text);
}

/** The seed advances once in a round of turns. With a faster seed, a file would always skip the same of its sampled cases. */
export function seedOf(turn: number): number {
  return Math.floor(turn / TURNS);
}
