/** `doubt`: transactions in doubt, what each log proves about them, and what a person forces. */

import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { Doubt, ForcedOutcome, Order } from "../../../runtime/api/in-doubt.js";
import { EXIT } from "../../terminal/exit.js";
import { Problem } from "../../terminal/problem.js";
import { harmlessTable } from "../../terminal/table.js";
import { harmless, paint, type Shown, type View } from "../../terminal/view.js";
import { jsonLine } from "../json.js";
import { type Arguments, numberOf, textOf } from "../parsing/arguments.js";
import type { Reply } from "../reply.js";
import type { Family } from "../statement-family.js";

export type DoubtStatement = { kind: "doubt" } & (
  | { asked: "list"; olderThanMs: number }
  | { asked: "resolve"; txn: string; order: Order; reason: string; nodes?: string[] }
  | { asked: "forget"; txn: string; removed?: string[] }
);

export type DoubtReply = { kind: "doubts"; doubts: Doubt[] };

export const DOUBT = {
  commands: {
    doubt: {
      usage:
        "doubt [--older-than SECONDS] | doubt resolve TXN commit|abort --reason TEXT [--node NODE,...] | doubt forget TXN [--removed NAME,...]",
      says: "list in-doubt transactions, or resolve one by hand",
      details: [
        "A transaction is in doubt while a participant has prepared it and cannot learn the outcome.",
        "For each one, `doubt` shows its age, what each node has logged, what it is waiting for, and the keys it locks.",
        "",
        "resolve   force the waiting participants to commit or abort (a heuristic decision), and log the reason",
        "forget    clear a heuristic mismatch after you have repaired the data, or stop waiting for a removed database",
        "",
        "`resolve` is refused if the log of a reachable node contradicts it.",
        "If the real outcome turns out to be different, `doubt`, `status` and `log` report a mismatch until you `forget` it.",
        "When you `forget` a removed database, a transaction that is still prepared there is rolled back.",
        "Without a cluster, name that database with --removed.",
        "",
        "The exit code is 1 if a transaction is in doubt (for at least --older-than) or there is a mismatch, and 0 otherwise.",
      ],
      examples: [
        "doubt",
        "doubt --older-than 30",
        'doubt resolve 01JDXK7C9P3Q abort --reason "the disk of c1 is lost"',
        "doubt forget 01JDXK7C9P3Q",
      ],
      options: { "--older-than": "SECONDS", "--reason": "TEXT", "--node": "NODE,...", "--removed": "NAME,..." },
      choices: ["resolve", "forget", "commit", "abort"],
      parse: parseDoubt,
    },
  },
  handlers: {
    doubt: async (statement, session) => answer(await session.cluster(), statement),
  },
  outputs: {
    doubts: {
      text: (view, { doubts }) => doubtsText(view, doubts),
      json: ({ doubts }) => doubts,
      exit: ({ doubts }) => (doubts.length > 0 ? EXIT.refused : EXIT.done),
    },
  },
} satisfies Family<DoubtStatement, DoubtReply>;

function parseDoubt(input: Arguments): DoubtStatement {
  const asked = input.takeAny();
  const older = input.option("--older-than");
  if (asked === undefined)
    return { kind: "doubt", asked: "list", olderThanMs: older ? numberOf(older, "the age in seconds") * 1000 : 0 };
  if (asked.text !== "resolve" && asked.text !== "forget") {
    throw new Problem("expected `resolve`, `forget` or nothing after `doubt`", asked.start);
  }
  const txn = input.text("the transaction id");
  if (asked.text === "forget") {
    const removed = input.option("--removed")?.text.split(",");
    return { kind: "doubt", asked: "forget", txn, ...(removed && { removed }) };
  }
  const order = input.choice("the outcome", ["commit", "abort"]);
  const reason = input.option("--reason");
  if (!reason)
    throw new Problem('a heuristic decision needs --reason "...", which is recorded in the logs', asked.start);
  const nodes = input.option("--node")?.text.split(",");
  return { kind: "doubt", asked: "resolve", txn, order, reason: textOf(reason, "the reason"), ...(nodes && { nodes }) };
}

async function answer({ doubt }: ReturningCluster, statement: DoubtStatement): Promise<Reply> {
  if (statement.asked === "list") {
    const { olderThanMs } = statement;
    const doubts = await doubt.list();
    return {
      kind: "doubts",
      doubts: doubts.filter(({ ageMs, state }) => state === "mismatch" || ageMs >= olderThanMs),
    };
  }
  const { txn } = statement;
  if (statement.asked === "forget") {
    const { removed } = statement;
    const { nodes } = await (removed ? doubt.forget(txn, { removed }) : doubt.forget(txn));
    const text = removed ? `no longer waiting for ${nodes.join(", ")}` : `cleared at ${nodes.join(", ")}`;
    return { kind: "done", text: `${txn}: ${text}`, facts: { txn, nodes } };
  }
  const { order, reason, nodes } = statement;
  const after = await doubt.resolve(txn, order, { reason, ...(nodes && { nodes }) });
  const forced = after.forced.map(({ node }) => node).join(", ");
  if (forced === "") return { kind: "done", text: `${txn}: decided to ${order}`, facts: after };
  const text = `${txn}: forced ${forced} to ${order}. \`doubt\` will report a mismatch if the real outcome differs`;
  return { kind: "done", text, facts: after };
}

export function doubtsText(view: View, doubts: readonly Doubt[]): Shown {
  if (doubts.length === 0) return view.terminal ? { remark: "no transaction is in doubt" } : {};
  if (!view.terminal) {
    const result = harmlessTable(view, ["transaction", "state", "seconds", "waits for", "keys"], doubts.map(row));
    const remark = `if a transaction is waiting for a database that was permanently removed, run: ${view.prefix}doubt forget TXN --removed NAME`;
    return doubts.some(waitsForMissingStore) ? { result, remark } : { result };
  }
  return { result: doubts.map((doubt) => paragraph(view, doubt)).join("\n\n") };
}

function waitsForMissingStore({ state, logs }: Doubt): boolean {
  return state === "ending" && logs.some(({ isUp }) => !isUp);
}

function row({ txn, state, ageMs, waitingFor, keys }: Doubt): string[] {
  return [txn, state, String(Math.round(ageMs / 1000)), waitingFor.join(","), keys.map(jsonLine).join(",")];
}

function paragraph(view: View, doubt: Doubt): string {
  const { txn, state, ageMs, waitingFor, logs, forced, readers } = doubt;
  const names = Object.entries(readers).map(([node, count]) => `${count} at ${node}`);
  const painted = paint(view, state === "mismatch" ? "red" : "yellow", state === "undecided" ? "in doubt" : state);
  const lines = [
    ...(waitingFor.length > 0 ? [`waiting for ${waitingFor.join(", ")}`] : []),
    ...logs.map(({ node, proves }) => `${node}: ${proves}`),
    ...locksIn(doubt),
    ...(names.length > 0 ? [`blocked readers: ${names.join(", ")}`] : []),
    ...forced.map(forcedText),
    ...whatToDo(view, doubt),
  ];
  const head = `${paint(view, "bold", harmless(txn))}  ${painted}  for ${Math.round(ageMs / 1000)} s`;
  return [head, ...lines.map((line) => `  ${harmless(line)}`)].join("\n");
}

function locksIn({ keys, files = [] }: Doubt): string[] {
  const locked = [...keys.map(jsonLine), ...files.map((path) => `file ${jsonLine(path)}`)];
  return locked.length > 0 ? [`locked: ${locked.join(" ")}`] : [];
}

/** An outcome that a person forced, and the real one if it is another. */
export function forcedText({ node, outcome, by, at, reason, real }: ForcedOutcome): string {
  const said = `${node}: ${outcome} by a heuristic decision of ${by} at ${new Date(at).toISOString()}: ${reason}`;
  return real === undefined ? said : `HEURISTIC MISMATCH ${said}. The real outcome is ${real}`;
}

function whatToDo({ prefix }: View, { txn, state, objections }: Doubt): string[] {
  if (state === "mismatch") return [`repair the data on these nodes, then run: ${prefix}doubt forget ${txn}`];
  if (state === "forced") return ["the real outcome is not known yet"];
  const { commit, abort } = objections;
  if (commit !== undefined && commit === abort) return [`cannot be resolved by hand: ${commit}`];
  const orders = (["commit", "abort"] as const).filter((order) => objections[order] === undefined);
  const reasons = [commit && `cannot be committed: ${commit}`, abort && `cannot be aborted: ${abort}`].filter(
    (text) => text !== undefined,
  );
  return [`to force an outcome: ${prefix}doubt resolve ${txn} ${orders.join("|")} --reason "..."`, ...reasons];
}
