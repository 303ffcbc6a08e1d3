/** All statements of the prompt, by family. Add a new family to each list here, and to those of `reply.ts`. */

import { BALLOTS, type BallotStatement } from "./families/ballots.js";
import { CONSTRAINT, type ConstraintStatement } from "./families/constraint.js";
import { DOUBT, type DoubtStatement } from "./families/doubt.js";
import { FAULTS, type FaultStatement } from "./families/faults.js";
import { FILES, type FileStatement, type FileStep } from "./families/files.js";
import { HELP, type PromptStatement } from "./families/help.js";
import { LOG, type LogStatement } from "./families/log.js";
import { MEMBERS, type MemberStatement } from "./families/members.js";
import { READS, type ReadStatement } from "./families/reads.js";
import { STATUS, type StatusStatement } from "./families/status.js";
import { STEPPING, type SteppingStatement } from "./families/stepping.js";
import { TRACE, type TraceStatement } from "./families/trace.js";
import { TRANSACTION, type TransactionStatement } from "./families/transaction.js";
import { VALIDATOR, type ValidatorStatement } from "./families/validator.js";
import { WATCH, type WatchStatement } from "./families/watch.js";
import { type KeyStep, WRITES, type WriteStatement } from "./families/writes.js";
import type { Request } from "./session.js";
import type { Command, Handlers } from "./statement-family.js";

/** A parsed statement: plain data. */
export type Statement = AnyStatement & Ambiguous;

/**
 * `ambiguity` explains a valid text that probably lacks a separator or quotes.
 * With a `question`, a terminal asks instead of refusing the text.
 */
export type Ambiguous = { ambiguity?: string; question?: string };

type AnyStatement =
  | WriteStatement
  | ReadStatement
  | FileStatement
  | TransactionStatement
  | TraceStatement
  | StatusStatement
  | LogStatement
  | FaultStatement
  | MemberStatement
  | ValidatorStatement
  | BallotStatement
  | DoubtStatement
  | SteppingStatement
  | ConstraintStatement
  | WatchStatement
  | PromptStatement;

/** An operation or check of a transaction. */
export type Step = KeyStep | FileStep;

const { put, ...writes } = WRITES.commands;
const { keys, ...reads } = READS.commands;

/** All commands, in the order of `help`. */
export const COMMANDS = {
  put,
  ...reads,
  ...writes,
  ...FILES.commands,
  ...TRANSACTION.commands,
  ...TRACE.commands,
  keys,
  ...STATUS.commands,
  ...LOG.commands,
  ...FAULTS.commands,
  ...MEMBERS.commands,
  ...VALIDATOR.commands,
  ...BALLOTS.commands,
  ...DOUBT.commands,
  ...STEPPING.commands,
  ...CONSTRAINT.commands,
  ...WATCH.commands,
  ...HELP.commands,
} satisfies Record<string, Command>;

export const HANDLERS: Handlers<Request> = {
  ...WRITES.handlers,
  ...READS.handlers,
  ...FILES.handlers,
  ...TRANSACTION.handlers,
  ...TRACE.handlers,
  ...STATUS.handlers,
  ...LOG.handlers,
  ...FAULTS.handlers,
  ...MEMBERS.handlers,
  ...VALIDATOR.handlers,
  ...BALLOTS.handlers,
  ...DOUBT.handlers,
  ...STEPPING.handlers,
  ...CONSTRAINT.handlers,
  ...HELP.handlers,
};

/** Finds values that are stored in another spelling than they were typed in: `1.10` for 1.1, `“a b”` for `a b`. */
export function respelled(statement: Statement): string[] {
  const steps = statement.kind === "step" ? [statement.step] : "steps" in statement ? statement.steps : [];
  return steps.flatMap((step) => {
    const value = "value" in step ? step.value : undefined;
    return value && "respelled" in value && value.respelled !== undefined ? [value.respelled] : [];
  });
}
