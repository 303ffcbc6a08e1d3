/** `node` and `repair`: replicas are added, removed, replaced, or given a new store. */

import { validatorText } from "../../../actors/data/validator.js";
import type { Added, Removed } from "../../../runtime/api/cluster/nodes.js";
import type { Repaired } from "../../../runtime/api/cluster/repair.js";
import { counted } from "../../terminal/amounts.js";
import { Problem } from "../../terminal/problem.js";
import { textOf } from "../parsing/arguments.js";
import type { Family } from "../statement-family.js";

const ACTIONS = ["add", "remove", "replace"] as const;

export type MemberStatement =
  | { kind: "node"; action: "add"; node: string | undefined; at?: string }
  | { kind: "node"; action: "remove"; node: string }
  | { kind: "node"; action: "replace"; node: string; at?: string }
  | { kind: "repair"; node: string; force: boolean };

export const MEMBERS = {
  commands: {
    node: {
      usage: "node add [NODE] [--at HOST:PORT] | node remove NODE | node replace NODE [--at HOST:PORT]",
      says: "add, remove or replace a replica while the cluster runs",
      details: [
        "add       add a replica by copying a running one. NODE defaults to a free name",
        "remove    remove a replica, also one that is down or hangs. Its data folder is kept",
        "replace   give a replica whose disk was lost new storage under the same name. Any old data is kept",
        "",
        "If replicas run on separate machines, start `ayes participant` on an empty folder first and give its address with --at.",
        "Transactions pause briefly, and none is lost. On separate machines, they pause for the whole copy.",
        "`status` shows the progress of the copy.",
        "Coordinators cannot be added, removed or replaced, because each has the only copy of its log.",
      ],
      examples: ["node add", "node add n4", "node remove n2", "node replace n3", "node add D --at 10.0.0.4:8001"],
      options: { "--at": "HOST:PORT" },
      choices: ACTIONS,
      parse: (input) => {
        const action = input.choice("the action", ACTIONS);
        const at = input.optional("at", "--at", textOf);
        if (action === "remove" && at.at !== undefined)
          throw new Problem("--at can only be used with `node add` and `node replace`");
        if (action === "add") return { kind: "node", action, node: input.takeAny()?.text, ...at };
        const node = input.text("the node");
        return action === "remove" ? { kind: "node", action, node } : { kind: "node", action, node, ...at };
      },
    },
    repair: {
      usage: "repair NODE [force]",
      says: "rebuild a damaged node from the healthy nodes",
      details: [
        "The other nodes keep serving reads during the repair. Writes wait for the replica.",
        "The node's old data folder is kept, and the reply says where.",
        "A running replica without damaged rows is left alone unless you add `force`.",
        "A coordinator that has lost its log gets a new one.",
        "You must decide the outcomes that only the lost log recorded: `force` commits those that involve no database.",
      ],
      examples: ["repair n2", "repair n2 force", "repair c1"],
      choices: ["force"],
      names: "node",
      parse: (input) => ({ kind: "repair", node: input.text("the node"), force: input.takeKeyword("force") }),
    },
  },
  handlers: {
    node: async (statement, session) => {
      const { nodes } = await session.cluster();
      if (statement.action === "remove") {
        const removed = await nodes.remove(statement.node);
        return { kind: "done", text: removedText(removed), facts: removed };
      }
      const added = await (statement.action === "add"
        ? nodes.add(statement.node, { at: statement.at })
        : nodes.replace(statement.node, { at: statement.at }));
      return { kind: "done", text: addedText(added), facts: added };
    },
    repair: async ({ node, force }, session) => {
      const repaired = await (await session.cluster()).repair(node, { force });
      return { kind: "done", text: repairedText(repaired), facts: repaired };
    },
  },
} satisfies Family<MemberStatement>;

function addedText({ node, source, keys, contents, kept, waitedMs, lost = [] }: Added): string {
  return [
    `${node} is now a voting replica: ${counted(keys, "key")} copied from ${source}`,
    ...(contents === 0 ? [] : [`Copied ${contentsText(contents)}`]),
    waitedText(waitedMs),
    ...(kept === undefined ? [] : [`The previous data folder was moved to ${kept}`]),
    ...lostText(lost),
  ].join(". ");
}

function removedText({ node, kept, waitedMs, lost = [], validator }: Removed): string {
  const folder =
    kept === undefined || lost.length > 0 ? lostText(lost) : [`Its data folder is no longer needed: ${kept}`];
  const rule = validator
    ? [`Its validator (${validatorText(validator)}) no longer applies. To keep the rule, set it on another replica`]
    : [];
  return [`${node} was removed from the cluster`, ...rule, waitedText(waitedMs), ...folder].join(". ");
}

function repairedText({ node, source, keys, logRecords, contents, kept, lost = [] }: Repaired): string {
  const files = contentsText(contents);
  const mended =
    logRecords === 0 ? `${files} repaired` : `its new log has the outcomes of ${counted(logRecords, "transaction")}`;
  const store = `${counted(keys, "key")} and ${counted(logRecords, "log record")} copied from ${source}`;
  return [
    `${node} is up: ${source === undefined ? mended : store}`,
    ...(source === undefined || contents === 0 ? [] : [`Copied ${files}`]),
    ...(kept === undefined ? [] : [`Its old data folder was moved to ${kept}`]),
    ...lostText(lost),
  ].join(". ");
}

function contentsText(contents: number): string {
  return contents === 1 ? "the content of 1 file" : `the contents of ${contents} files`;
}

function lostText(paths: readonly string[]): string[] {
  return paths.length === 0
    ? []
    : [`No replica has the content of ${paths.map((path) => JSON.stringify(path)).join(", ")}`];
}

function waitedText(waitedMs: number): string {
  return `Transactions were paused for ${waitedMs} ms`;
}
