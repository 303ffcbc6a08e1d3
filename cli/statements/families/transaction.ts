/** `begin`, `commit`, `rollback`, `tx`, `race` and `outcome`: transactions of several operations, and their outcome. */

import type { ProtocolName } from "../../../actors/transaction.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { ERRORS } from "../../../runtime/api/error-codes.js";
import { AyesError, causeOf, explain, nextAfter, sentences, type Why } from "../../../runtime/api/errors.js";
import type { ForcedOutcome } from "../../../runtime/api/in-doubt.js";
import type { Check, Operation, OutcomeAnswer, Result } from "../../../runtime/api/operations.js";
import { contradicted, heuristicsText } from "../../../runtime/cluster/tracing/trace-heuristics.js";
import { transactionOf } from "../../../runtime/encoding/batch-ids.js";
import { withIdAdvice } from "../../../runtime/engines/idempotency.js";
import { listed } from "../../../runtime/support/text.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { EXIT } from "../../terminal/exit.js";
import { harmless, paint, type Shown, type View } from "../../terminal/view.js";
import { accountLines } from "../operations.js";
import { type Arguments, choiceOf, textOf } from "../parsing/arguments.js";
import type { Token } from "../parsing/tokens.js";
import { deadline } from "../read-options.js";
import type { Reply } from "../reply.js";
import type { Step } from "../statement.js";
import type { Family, Language } from "../statement-family.js";
import type { Repeated } from "./repeated-ids.js";

export type TxnOptions = { id?: string; protocol?: ProtocolName; deadlineMs?: number };

export type TransactionStatement =
  | { kind: "step"; step: Step }
  /** Several steps of one word, such as `del a b`: one transaction, or a part of the open one. */
  | { kind: "steps"; steps: Step[] }
  | { kind: "begin"; options: TxnOptions }
  | { kind: "commit" }
  | { kind: "rollback" }
  | { kind: "tx"; steps: Step[]; options: TxnOptions }
  | { kind: "race"; steps: Step[] }
  | { kind: "outcome"; txn: string };

/** The account of an open transaction: reads and requirements, as checks, and its operations. */
export type Account = { read: Check[]; required: Check[]; written: Operation[] };

/** The end of a transaction. Without an id when no node took part. */
export type Ending =
  Result | { outcome: "committed"; txn?: undefined } | { outcome: "aborted"; txn?: undefined; why: Why };

export type TransactionReply =
  /** With an account after `commit`, and the files that are called like keys that it has deleted. */
  | { kind: "result"; result: Ending; account?: Account; files?: string[]; changedBy?: string; repeated?: Repeated }
  | { kind: "race"; answers: Reply[]; hasAddition?: boolean }
  /** `prepared` names the nodes at which the transaction is in doubt. It is looked up only for a terminal. */
  | { kind: "outcome"; answer: OutcomeAnswer; prepared?: string[]; forced?: readonly ForcedOutcome[] };

const TXN_OPTIONS = { "--id": "ID", "--protocol": "2pc|3pc", "--deadline": "MS" };
const PROTOCOLS = ["2pc", "3pc"] as const;

/** Exit code and colour of each outcome. */
const OUTCOMES = {
  committed: { exit: EXIT.done, style: "green" },
  aborted: { exit: EXIT.refused, style: "red" },
  "not-found": { exit: EXIT.refused, style: "yellow" },
  unknown: { exit: EXIT.unknown, style: "yellow" },
  undecided: { exit: EXIT.unknown, style: "yellow" },
  expired: { exit: EXIT.unknown, style: "yellow" },
} as const satisfies Record<(OutcomeAnswer | Result)["outcome"], object>;

export const TRANSACTION = {
  commands: {
    begin: {
      usage: "begin [--id ID] [--protocol 2pc|3pc] [--deadline MS]",
      says: "open an interactive transaction",
      details: [
        "Writes and checks are buffered. Nothing is locked or written until you type `commit`.",
        "`get`, `scan`, `read`, `ls` and `stat` see one consistent snapshot.",
        "If another transaction changes what you have read, the next read fails and `commit` aborts, naming what changed.",
        "After a statement has failed, the transaction can only abort. A read that finds nothing is no failure.",
      ],
      examples: ["begin", "get a", "put a 1", "add b -1", "commit"],
      options: TXN_OPTIONS,
      promptOnly: true,
      parse: (input) => withSqlNoise(input, { kind: "begin", options: optionsIn(input) }),
    },
    commit: {
      usage: "commit",
      says: "commit the open transaction",
      details: [
        "Either all of its writes take effect or none does.",
        "The transaction aborts if anything that it read has changed.",
        "A read-only transaction commits immediately, because its reads came from one consistent snapshot.",
      ],
      examples: ["commit"],
      promptOnly: true,
      parse: (input) => withSqlNoise(input, { kind: "commit" }),
    },
    rollback: {
      usage: "rollback",
      says: "discard the open transaction",
      examples: ["rollback"],
      aliases: ["abort"],
      promptOnly: true,
      parse: (input) => withSqlNoise(input, { kind: "rollback" }),
    },
    tx: {
      usage: "tx [--id ID] [--protocol 2pc|3pc] [--deadline MS] OPERATION, OPERATION, ...",
      says: "run several operations and checks as one transaction",
      details: [
        "Separate the operations with commas. An operation is put, del, add, check, write, rm, mv or cp.",
        "--id is an idempotency key: a repeated id is not executed again, and returns the original outcome.",
      ],
      examples: [
        "tx put a 1, put b 2, check c absent",
        "tx --id order-7 add stock -1, put order/7 paid --ttl 1d",
        "tx put order/7 paid, write invoices/7.pdf invoice.pdf",
      ],
      options: TXN_OPTIONS,
      parse: (input, language) => ({ kind: "tx", options: optionsIn(input), steps: stepsIn(input, language) }),
    },
    start: {
      usage: "start ID 2pc|3pc [--deadline MS] OPERATION, OPERATION, ...",
      says: "run a transaction like `tx`, in the syntax used in courses",
      details: [
        "SET means `put`. Commas between operations are optional.",
        "To start a cluster, run `ayes up` in a shell.",
      ],
      examples: ["start TX1 2PC SET balance 1000", "start TX2 3PC SET x 5 SET y 9"],
      options: { "--deadline": "MS" },
      parse: startIn,
    },
    race: {
      usage: "race OPERATION, OPERATION, ...",
      says: "send each operation as its own transaction, all at once",
      details: [
        "This provokes a conflict. The first transaction to arrive locks its key until it is decided.",
        "Another transaction that arrives meanwhile aborts, and its answer names the winner.",
        "Additions do not conflict: their order does not change the sum, so they wait for each other.",
      ],
      examples: ["race put seat Ann, put seat Bob"],
      promptOnly: true,
      parse: (input, language) => ({ kind: "race", steps: stepsIn(input, language) }),
    },
    outcome: {
      usage: "outcome ID",
      says: "show whether a transaction committed or aborted",
      examples: ["outcome 01JDXK7C9P3QZ5T0V8W4Y6A2BE"],
      names: "transaction",
      parse: (input) => ({ kind: "outcome", txn: input.text("the transaction id") }),
    },
  },
  handlers: {
    step: ({ step }, session) => session.take([step]),
    steps: ({ steps }, session) => session.take(steps),
    begin: async ({ options }, session) => session.begin(options),
    commit: (_, session) => session.commit(),
    rollback: async (_, session) => session.rollback(),
    tx: async ({ steps, options }, session) => {
      session.requireNone();
      const reply = await session.transact(steps, options);
      const { result } = reply;
      if (result.outcome === "committed" || !result.txn) return reply;
      if (!reply.repeated && result.why.code !== "repeated" && result.why.code !== "abandoned") return reply;
      const cluster = await session.cluster();
      const forced = await forcedFor(cluster, result.txn);
      return forced.length > 0 ? { kind: "outcome", answer: await cluster.outcome(result.txn), forced } : reply;
    },
    race: async ({ steps }, session) => {
      session.requireNone();
      await session.cluster();
      const answers = await Promise.all(steps.map((step) => session.run({ kind: "tx", steps: [step], options: {} })));
      const keys = steps.map((step) => JSON.stringify("key" in step && step.key));
      const hasAddition = steps.some(({ kind }, at) => kind === "add" && keys.filter((key) => key === keys[at])[1]);
      return { kind: "race", answers, hasAddition };
    },
    outcome: async ({ txn }, session) => {
      session.remember(txn);
      const cluster = await session.cluster();
      const answer = await cluster.outcome(txn);
      const forced = await forcedFor(cluster, answer.txn);
      if (forced.length > 0) return { kind: "outcome", answer, forced };
      if (answer.outcome !== "undecided" || !session.isAtTerminal) return { kind: "outcome", answer };
      return { kind: "outcome", answer, prepared: await preparedAt(cluster, txn).catch(() => []) };
    },
  },
  outputs: {
    // The answers of a reply are printed after the reply itself.
    race: { text: raceText, json: () => [] },
    result: {
      text: (view, { result, ...about }) => endingText(view, result, about),
      json: ({ result, account }) => [{ ...result, ...account }],
      exit: ({ result }) => OUTCOMES[result.outcome].exit,
    },
    outcome: {
      text: (view, { answer, prepared, forced }) => {
        if (forced) return forcedText(view, answer, forced);
        return isOpen(answer) ? openText(view, answer, prepared) : endingText(view, withIdAdvice(answer));
      },
      json: ({ answer, forced }) => [{ ...answer, ...(forced && { forced }) }],
      exit: ({ answer }) => OUTCOMES[answer.outcome].exit,
    },
  },
} satisfies Family<TransactionStatement, TransactionReply>;

/** Reads one step for each of the words that follow. */
export function several(input: Arguments, step: (input: Arguments) => Step): TransactionStatement {
  const first = step(input);
  const steps = [first];
  while (input.hasMore) steps.push(step(input));
  return steps.length > 1 ? { kind: "steps", steps } : { kind: "step", step: first };
}

function optionsIn(input: Arguments): TxnOptions {
  return {
    ...input.optional("id", "--id", textOf),
    ...input.optional("protocol", "--protocol", (token, what) => choiceOf(token, what, PROTOCOLS)),
    ...deadline(input),
  };
}

/** SQL allows the word TRANSACTION or WORK after BEGIN, COMMIT and ROLLBACK. */
function withSqlNoise(input: Arguments, statement: TransactionStatement): TransactionStatement {
  if (!input.takeKeyword("transaction")) input.takeKeyword("work");
  return statement;
}

function startIn(input: Arguments, language: Language): TransactionStatement {
  const id = input.text("the transaction id");
  if (id.toLowerCase() === "transaction" && !input.hasMore) return { kind: "begin", options: deadline(input) };
  const protocol = input.choice("the protocol", PROTOCOLS);
  const options = { id, protocol, ...deadline(input) };
  return { kind: "tx", options, steps: stepsIn(input, language, (list) => isWhole(list, input, language)) };
}

/** The operations of a list, cut at its commas, and before an operation where `isOver` says so of the words so far. */
function stepsIn(input: Arguments, language: Language, isOver = (_: readonly Token[]) => false): Step[] {
  const lists: Token[][] = [[]];
  for (const token of input.rest()) {
    const list = lists.at(-1) ?? [];
    if (token.kind === "comma") lists.push([]);
    else if (token.bare && language.isStep(token) && isOver(list)) lists.push([token]);
    else list.push(token);
  }
  return lists.map((tokens) => language.step(tokens, input));
}

/** Whether the words are an operation already. `put a put` is one: it sets the text `put`. */
function isWhole(tokens: readonly Token[], input: Arguments, language: Language): boolean {
  return tryOr(false, () => language.step(tokens, input) !== undefined);
}

/** A race without a loser would otherwise look like a fault. */
function raceText(view: View, { answers, hasAddition }: Extract<TransactionReply, { kind: "race" }>): Shown {
  const isWon = (answer: Reply) => answer.kind === "result" && answer.result.outcome === "committed";
  if (!view.terminal || answers.length < 2 || !answers.every(isWon)) return {};
  const why = hasAddition
    ? "the order of additions does not change their sum, so writes wait behind an addition instead of aborting"
    : "the transactions wrote different keys, or each was decided before the next one arrived";
  return { remark: `  no conflict: ${why}` };
}

/** Says the cause, whether anything was written, and what to do. It leaves out what the line above it has said. */
function reasonText(view: View, { outcome, txn }: Ending | OutcomeAnswer, why: Why): string {
  const { code, node, winner, detail, next } = why;
  if (outcome === "unknown") {
    const cause = code === "timeout" && node && !detail ? `${node} sent no decision in time` : causeOf(why);
    const lookUp = `before you retry, run: ${view.prefix}outcome ${txn}`;
    return sentences(cause, "the transaction may have committed", next, lookUp);
  }
  if (outcome !== "aborted" || code === "declined") return explain(why);
  const subject = JSON.stringify(why.key ?? why.file);
  if (code === "conflict" && subject && winner && !detail)
    return `${sentences(`${subject} was locked by transaction ${winner}`, "nothing was written", nextAfter(why))}.`;
  if (code === "vetoed" && node && detail) return vetoText(why, subject);
  return AyesError.ofResult({ outcome, why, ...(txn !== undefined && { txn }) }).message;
}

function vetoText(why: Why, subject: string | undefined): string {
  const reason = why.detail === "no-next" ? "it was told to do so once" : why.detail;
  const refusal = subject ? `its validator refused ${subject} (${reason})` : reason;
  const cause = refusal?.endsWith(`${why.node} voted no`) ? refusal : `${why.node} voted no: ${refusal}`;
  // The usual advice is to change the data or the validator, which the cause implies.
  const advice = nextAfter(why).replace(ERRORS.vetoed.next, "").replace(/^\. /, "");
  return `${sentences(cause, "nothing was written", advice)}.`;
}

function isOpen({ outcome }: Ending | OutcomeAnswer): boolean {
  return outcome === "unknown" || outcome === "undecided";
}

async function preparedAt(cluster: ReturningCluster, txn: string): Promise<string[]> {
  const { phases = {} } = (await cluster.status()).inDoubt.find((doubt) => doubt.txn === transactionOf(txn)) ?? {};
  return Object.keys(phases).filter((node) => phases[node] === "prepared" || phases[node] === "precommitted");
}

/** The status has a heuristic decision until it is confirmed or forgotten, and the trace has it afterwards. Only a cluster has either. */
async function forcedFor(cluster: ReturningCluster, txn: string): Promise<readonly ForcedOutcome[]> {
  const [status, traces] = await Promise.allSettled([
    Promise.try(() => cluster.status()),
    Promise.try(() => cluster.tracing.traces({ id: txn })),
  ]);
  const open =
    status.status === "fulfilled" ? status.value.forced?.filter((one) => one.txn === transactionOf(txn)) : undefined;
  if (open?.length) return open;
  return (traces.status === "fulfilled" && traces.value.find((one) => one.txn === transactionOf(txn))?.forced) || [];
}

/** The usual text would say that nothing was written, and advise a retry. */
function forcedText(view: View, answer: OutcomeAnswer, forced: readonly ForcedOutcome[]): Shown {
  const word = contradicted(forced, answer.outcome) ? "heuristic-mismatch" : "heuristic";
  const result = [paint(view, "yellow", answer.outcome), harmless(answer.txn), word].join(view.terminal ? "  " : " ");
  return { result, remark: harmless(`  ${heuristicsText(forced, answer.outcome)}`) };
}

/** The usual advice for an open outcome is to ask for it, which this user has just done. */
function openText(view: View, answer: OutcomeAnswer, prepared: readonly string[] = []): Shown {
  if (prepared.length > 0) {
    const waiting = `${listed(prepared)} ${prepared.length > 1 ? "are prepared, and wait" : "is prepared, and waits"}`;
    const remark = `  ${waiting} for the decision. See what each log proves with: ${view.prefix}doubt`;
    return { result: `${paint(view, "yellow", "in doubt")}  ${harmless(answer.txn)}`, remark: harmless(remark) };
  }
  const cause = "why" in answer && answer.why ? causeOf(answer.why) : "the outcome is not known yet";
  const remark = `  ${cause}. See what it waits for with: ${view.prefix}status`;
  return { ...endingText(view, answer), remark: harmless(remark) };
}

/** A line of fixed fields; for people also the reason, and what to type next. */
function endingText(
  view: View,
  answer: Ending | OutcomeAnswer,
  {
    account,
    files = [],
    changedBy,
    repeated,
  }: Omit<Extract<TransactionReply, { kind: "result" }>, "kind" | "result"> = {},
): Shown {
  const { outcome, txn = "-" } = answer;
  const why = "why" in answer ? answer.why : undefined;
  const gap = view.terminal ? "  " : " ";
  const fields = [paint(view, OUTCOMES[outcome].style, outcome), harmless(txn), ...(why ? [why.code] : [])];
  const remark = [
    outcome === "not-found" &&
      view.terminal &&
      "the cluster has no record of this id. Check the id and your data. If nothing was written, retry with the same --id",
    repeated && `this id had already ${outcome}, so nothing ran now. To run it again, use a new id`,
    ...(repeated?.armed ?? []).map((id) => `${id} is still set to crash. To cancel, run: ${view.prefix}restart ${id}`),
    changedBy === undefined
      ? why && reasonText(view, answer, why)
      : `conflict: transaction ${changedBy} wrote ${JSON.stringify(why?.key ?? why?.file)} after you read it, and committed first. Nothing was written. Begin again${why?.next ? " with a new id" : ""} to retry.`,
    ...files.map((path) => `a file with this name still exists. Delete it with: ${view.prefix}rm ${path}`),
    ...(account && view.terminal ? accountLines(account, answer as Ending) : []),
  ].flatMap((line) => (line ? [`  ${line}`] : []));
  return { result: fields.join(gap), ...(remark.length > 0 && { remark: harmless(remark.join("\n")) }) };
}
