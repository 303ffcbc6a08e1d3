/** Questions that people vote on: texts that are put together with the name of their author, and how each one went. */

import type { Operation as CoreOperation } from "../../../actors/transaction.js";
import type { Trace, TraceSummary } from "../../../runtime/api/cluster/tracing.js";
import { UNANSWERED } from "../../../runtime/api/errors.js";
import { type Diagram, diagramOf } from "../../diagram/diagram.js";
import { ask, part } from "./ask.js";

/** Prefixes of the keys for texts and for their authors. */
export const TEXTS = "proposals/";
const AUTHORS = "proposers/";

/** A text as it was put to the vote. */
export type Question = { text: string; key: string; by?: string };
/** `missed`: the person did not answer in time, which counts as a no. */
export type Vote = { node: string; said: "yes" | "no" | "missed" | "nothing"; reason?: string };
export type Answered = {
  txn: string;
  askedAt: number;
  question: Question | undefined;
  votes: Vote[];
  end: Diagram["end"];
};

type Entry = { op?: string | undefined; key?: unknown; value?: unknown };

/** Operations that put a question to the vote. */
export function operationsFor({ text, name, by }: { text: string; name: string; by: string }): object[] {
  const author = by ? [{ op: "put", key: `${AUTHORS}${name}`, value: by }] : [];
  return [{ op: "put", key: `${TEXTS}${name}`, value: text }, ...author];
}

/** The question that a transaction asks, if it puts one text and nothing else but its author. */
export function questionIn(operations: readonly Entry[]): Question | undefined {
  const puts = operations.filter(
    ({ op, key, value }) => op === "put" && typeof key === "string" && typeof value === "string",
  );
  const isAuthor = ({ key }: Entry) => String(key).startsWith(AUTHORS);
  const [text, ...others] = puts.filter((entry) => !isAuthor(entry));
  if (!text || others.length > 0 || puts.length < operations.length) return undefined;
  const key = String(text.key);
  const name = key.startsWith(TEXTS) ? key.slice(TEXTS.length) : key;
  const by = puts.find((entry) => isAuthor(entry) && entry.key === `${AUTHORS}${name}`)?.value;
  return { text: String(text.value), key, ...(by !== undefined && { by: String(by) }) };
}

const LISTED = "10";
/** Votes may still arrive this long after the question, though the outcome is known. */
const AFTERMATH_MS = 600_000;

/** The latest questions, and whatever else the person of a node has missed; newest first. */
export async function readAnswered(node: string | undefined): Promise<Answered[]> {
  const queries = [{ key: TEXTS }, ...(node === undefined ? [] : [{ reason: "vetoed" }])];
  const lists = await Promise.all(
    queries.map((query) => ask<{ traces: TraceSummary[] }>("v1/traces", { ...query, limit: LISTED })),
  );
  const found = new Map(lists.flatMap(({ traces }) => traces).map((trace) => [trace.txn, trace]));
  const newest = [...found.values()].sort((one, other) => other.startedAt - one.startedAt).slice(0, Number(LISTED));
  const answered = await Promise.all(newest.map(({ txn }) => readOne(txn)));
  const isMissed = ({ votes }: Answered) => votes.some((vote) => vote.node === node && vote.said === "missed");
  return answered.filter((one) => one.question !== undefined || isMissed(one));
}

/** Those that are over, which nothing changes any more. */
const over = new Map<string, Answered>();

async function readOne(txn: string): Promise<Answered> {
  const known = over.get(txn);
  if (known) return known;
  const diagram = diagramOf(await ask<Trace>(`v1/traces/${part(txn)}`));
  const begin = diagram.arrows.find(({ body }) => body.kind === "begin")?.body;
  const operations = begin?.kind === "begin" ? begin.operations.map(shown) : [];
  const { startedAt, end } = diagram;
  const answered = { txn, askedAt: startedAt, question: questionIn(operations), votes: votesIn(diagram), end };
  if (end.outcome !== "undecided" && Date.now() - startedAt > AFTERMATH_MS) over.set(txn, answered);
  return answered;
}

/** Nodes have values as JSON. */
function shown(operation: CoreOperation): Entry {
  if (operation.op !== "put" || typeof operation.value !== "string") return { op: operation.op, key: operation.key };
  try {
    return { ...operation, value: JSON.parse(operation.value) as unknown };
  } catch {
    return operation;
  }
}

function votesIn({ arrows, participants }: Diagram): Vote[] {
  return participants.map((node): Vote => {
    const vote = arrows.find(({ body, source }) => body.kind === "vote" && source === node)?.body;
    if (vote?.kind !== "vote") return { node, said: "nothing" };
    const reason = vote.why?.detail;
    const said = vote.vote !== "no" ? "yes" : reason?.endsWith(UNANSWERED) ? "missed" : "no";
    return { node, said, ...(reason !== undefined && { reason }) };
  });
}
