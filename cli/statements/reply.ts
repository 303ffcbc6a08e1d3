/** All replies to statements, by family, with their output and exit codes. */

import type { Value } from "../../runtime/api/operations.js";
import { EXIT, exitCodeOf, type Failure } from "../terminal/exit.js";
import { harmless, paint, type Shown, type View } from "../terminal/view.js";
import { failureFacts, failureText } from "./failure.js";
import { BALLOTS, type BallotReply } from "./families/ballots.js";
import { CONSTRAINT, type ConstraintReply } from "./families/constraint.js";
import { DOUBT, type DoubtReply } from "./families/doubt.js";
import { FILES, type FileReply } from "./families/files.js";
import { HELP, type HelpReply } from "./families/help.js";
import { LOG, type LogReply } from "./families/log.js";
import { READS, type ReadReply } from "./families/reads.js";
import { STATUS, type StatusReply } from "./families/status.js";
import { STEPPING, type SteppingReply } from "./families/stepping.js";
import { TRACE, type TraceReply } from "./families/trace.js";
import { TRANSACTION, type TransactionReply } from "./families/transaction.js";
import { WATCH, type WatchReply } from "./families/watch.js";
import type { Output, Outputs } from "./statement-family.js";
import { raw, readable } from "./value-text.js";

export type Reply =
  | ReadReply
  | FileReply
  | TransactionReply
  | TraceReply
  | StatusReply
  | LogReply
  | BallotReply
  | DoubtReply
  | SteppingReply
  | ConstraintReply
  | WatchReply
  | HelpReply
  | AnyReply;

/** Replies that any statement may give. `text` is for people, `facts` for programs. */
type AnyReply =
  /** A change of the cluster that is no transaction. */
  | { kind: "done"; text: string; facts: object }
  /** A listing from `harmlessTable`, whose cells are escaped already and whose header may have colours. */
  | { kind: "table"; text: string; facts: object }
  /** A value that belongs to no key. Without a value, there is no text. */
  | { kind: "value"; value: Value | undefined; facts: object }
  /** A change of the session alone. */
  | { kind: "note"; text: string; facts: object }
  | { kind: "failed"; error: Failure; command?: string };

const OUTPUTS: Outputs<Reply> = {
  ...READS.outputs,
  ...FILES.outputs,
  ...TRANSACTION.outputs,
  ...TRACE.outputs,
  ...STATUS.outputs,
  ...LOG.outputs,
  ...BALLOTS.outputs,
  ...DOUBT.outputs,
  ...STEPPING.outputs,
  ...CONSTRAINT.outputs,
  ...WATCH.outputs,
  ...HELP.outputs,
  done: { text: (_, { text }) => ({ result: harmless(text) }), json: ({ facts }) => [facts] },
  table: { text: (_, { text }) => ({ result: text }), json: ({ facts }) => [facts] },
  value: {
    text: (view, { value }) => (value === undefined ? {} : { result: view.terminal ? readable(value) : raw(value) }),
    json: ({ facts }) => [facts],
  },
  note: { text: (view, { text }) => ({ remark: paint(view, "dim", text) }), json: ({ facts }) => [facts] },
  failed: {
    text: (view, { error }) => ({ remark: failureText(view, error) }),
    json: ({ error }) => [failureFacts(error)],
    exit: ({ error, command }) => exitCodeOf(error, command),
  },
};

/** A reply as text: values are JSON on a terminal, and raw on a pipe. */
export function textOf(view: View, reply: Reply): Shown {
  return outputOf(reply).text(view, reply);
}

/** Adds each answer in a reply as a part of its own, so that an explanation stands under the statement that it explains. */
export function textsOf(view: View, reply: Reply): Shown[] {
  const own = textOf(view, reply);
  const answers = postponedIn(reply).flatMap((answer) => textsOf(view, answer));
  const { remark, ...result } = own;
  return answers.length === 0 ? [own] : [result, ...answers, ...(remark === undefined ? [] : [{ remark }])];
}

/** A reply as JSON, one object a line. Scripts rely on the names of fields; they are the same as over HTTP. */
export function jsonLines(reply: Reply): object[] {
  return [...outputOf(reply).json(reply), ...postponedIn(reply).flatMap(jsonLines)];
}

/** The exit code: 0 committed or read, 1 aborted or not found, 2 bad input, 3 no cluster, 4 unknown. */
export function exitCode(reply: Reply): number {
  return Math.max(outputOf(reply).exit?.(reply) ?? EXIT.done, ...postponedIn(reply).map(exitCode));
}

function outputOf({ kind }: Reply): Output<Reply> {
  return OUTPUTS[kind] as Output<Reply>;
}

/** Replies to statements that had to wait for this one; they are printed below it. */
function postponedIn(reply: Reply): readonly Reply[] {
  return "answers" in reply ? reply.answers : [];
}
