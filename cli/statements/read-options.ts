/** Options of all statements that read, and the deadline of the others. */

import type { ReadOptions } from "../../runtime/api/reads.js";
import { type Arguments, choiceOf, integerOf, textOf } from "./parsing/arguments.js";

export const READ_OPTIONS = { "--read": "committed|linearizable", "--replica": "NODE", "--deadline": "MS" };
export const READ_USAGE = "[--read committed|linearizable] [--replica NODE] [--deadline MS]";

const CONSISTENCIES = ["committed", "linearizable"] as const;

export function readOptions(input: Arguments): ReadOptions {
  return {
    ...input.optional("read", "--read", (token, what) => choiceOf(token, what, CONSISTENCIES)),
    ...input.optional("replica", "--replica", textOf),
    ...deadline(input),
  };
}

export function deadline(input: Arguments): { deadlineMs?: number } {
  return input.optional("deadlineMs", "--deadline", (token, what) => integerOf(token, what, 1));
}
