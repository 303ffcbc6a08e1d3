/** `doubt`: transactions in doubt, what each log proves about them, and what a person forces. */

import type { Cluster } from "../../runtime/api/api.js";
import type { Doubt, ForcedOutcome, Order } from "../../runtime/api/doubt-api.js";
import { EXIT } from "../terminal/exit.js";
import { Problem } from "../terminal/problem.js";
import { harmlessTable } from "../terminal/table.js";
import { harmless, paint, type Shown, type View } from "../terminal/view.js";
import { type Arguments, numberOf, textOf } from "./arguments.js";
import { jsonLine } from "./json.js";
import type { Reply } from "./reply.js";
import type { Family } from "./statement-family.js";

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
      says: "show transactions in doubt and what may be done about them, or force an outcome",
      details: [
        "Each with its age, what each node's log proves, for whom it waits, which keys are locked, and who waits for them.",
        "resolve   forces an outcome upon participants that wait, if no log that can be read contradicts it; the reason",
        "          stays in their logs. Who knows the real outcome tells it later: if it is another one, `doubt`, `status`",
        "          and `log` say so until somebody has seen it",
        "forget    a person has seen that it was wrong, and to the data; or the database that it waits for was removed.",
        "          A part that is still prepared there is then rolled back. Without a cluster, --removed must name that database",
        "Exit code 0: nothing is in doubt (or nothing for so long). 1: something is, or what was forced was wrong.",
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
    throw new Problem("after doubt comes resolve or forget, or nothing", asked.start);
  }
  const txn = input.text("the id of the transaction");
  if (asked.text === "forget") {
    const removed = input.option("--removed")?.text.split(",");
    return { kind: "doubt", asked: "forget", txn, ...(removed && { removed }) };
  }
  const order = input.choice("what to force", ["commit", "abort"]);
  const reason = input.option("--reason");
  if (!reason) throw new Problem('a forced outcome needs --reason "...", which stays in the logs', asked.start);
  const nodes = input.option("--node")?.text.split(",");
  return { kind: "doubt", asked: "resolve", txn, order, reason: textOf(reason, "the reason"), ...(nodes && { nodes }) };
}

async function answer({ doubt }: Cluster, statement: DoubtStatement): Promise<Reply> {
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
    const text = removed ? `no longer waits for ${nodes.join(", ")}` : `seen; ${nodes.join(", ")} took note`;
    return { kind: "done", text: `${txn}: ${text}`, facts: { txn, nodes } };
  }
  const { order, reason, nodes } = statement;
  const after = await doubt.resolve(txn, order, { reason, ...(nodes && { nodes }) });
  const forced = after.forced.map(({ node }) => node).join(", ");
  const text = `${txn}: ${forced} ${order === "commit" ? "committed" : "aborted"} by force; \`doubt\` tells if it was wrong`;
  return { kind: "done", text, facts: after };
}

export function doubtsText(view: View, doubts: readonly Doubt[]): Shown {
  if (doubts.length === 0) return view.terminal ? { remark: "nothing is in doubt" } : {};
  if (!view.terminal) {
    const result = harmlessTable(view, ["transaction", "state", "seconds", "waits for", "keys"], doubts.map(row));
    const remark = `if a database that a transaction waits for was removed for good, end the wait with: ${view.prefix}doubt forget TXN --removed NAME`;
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
  const painted = paint(view, state === "mismatch" ? "red" : "yellow", state);
  const lines = [
    ...(waitingFor.length > 0 ? [`waits for ${waitingFor.join(", ")}`] : []),
    ...logs.map(({ node, proves }) => `${node}: ${proves}`),
    ...locksIn(doubt),
    ...(names.length > 0 ? [`readers that wait: ${names.join(", ")}`] : []),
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
  const said = `${node}: ${outcome} by force of ${by} at ${new Date(at).toISOString()}: ${reason}`;
  return real === undefined ? said : `HEURISTIC MISMATCH ${said}; it really is ${real}`;
}

function whatToDo({ prefix }: View, { txn, state, objections }: Doubt): string[] {
  if (state === "mismatch") return [`see to the data of these nodes, then: ${prefix}doubt forget ${txn}`];
  if (state === "forced") return ["who knows the real outcome has not said yet"];
  const { commit, abort } = objections;
  if (commit !== undefined && commit === abort) return [`cannot be forced: ${commit}`];
  const orders = (["commit", "abort"] as const).filter((order) => objections[order] === undefined);
  const reasons = [commit && `not to commit: ${commit}`, abort && `not to abort: ${abort}`].filter(
    (text) => text !== undefined,
  );
  return [`may be forced: ${prefix}doubt resolve ${txn} ${orders.join("|")} --reason "..."`, ...reasons];
}
