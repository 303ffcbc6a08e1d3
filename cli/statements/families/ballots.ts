/** `ballots` and `vote`: a person votes instead of a node. */

import type { Ballot } from "../../../runtime/api/cluster/ballots.js";
import { ballotBody } from "../../../runtime/server/http/protocol/answers.js";
import { harmlessTable } from "../../terminal/table.js";
import type { Shown, View } from "../../terminal/view.js";
import { checkText, operationText } from "../operations.js";
import { textOf } from "../parsing/arguments.js";
import type { Family } from "../statement-family.js";

export type BallotStatement =
  | { kind: "ballots"; node: string | undefined }
  | { kind: "vote"; node: string; txn: string; yes: boolean; reason: string | undefined };

export type BallotReply = { kind: "ballots"; ballots: Ballot[] };

export const BALLOTS = {
  commands: {
    ballots: {
      usage: "ballots [NODE]",
      says: "list the transactions that are waiting for a manual vote",
      details: [
        "After `validator NODE person`, a node waits for you to vote on each transaction with `vote`.",
        "A ballot that is not answered in time counts as a no.",
      ],
      examples: ["ballots", "ballots n2", "watch 1 ballots n2"],
      names: "node",
      parse: (input) => {
        const node = input.takeAny();
        return { kind: "ballots", node: node && textOf(node, "the node") };
      },
    },
    vote: {
      usage: "vote NODE TXN commit|abort [REASON]",
      says: "cast a node's vote on a transaction by hand",
      details: [
        "`ballots` lists the transactions that are waiting for a vote.",
        "The client receives REASON with the abort. Quote a reason that contains spaces.",
      ],
      examples: ["vote n2 01JDXK7C9P3Q commit", 'vote n2 01JDXK7C9P3Q abort "too expensive"'],
      choices: ["commit", "abort"],
      names: "node",
      parse: (input) => {
        const node = input.text("the node");
        const txn = input.text("the transaction id");
        const yes = input.choice("the vote", ["commit", "abort"]) === "commit";
        const reason = input.takeAny();
        return { kind: "vote", node, txn, yes, reason: reason && textOf(reason, "the reason") };
      },
    },
  },
  handlers: {
    ballots: async ({ node }, session) => ({ kind: "ballots", ballots: await (await session.cluster()).ballots(node) }),
    vote: async ({ txn, node, yes, reason }, session) => {
      const cast = await (await session.cluster()).castVote(txn, node, yes, reason);
      return { kind: "done", text: `${node} voted ${cast.vote} on ${txn}`, facts: cast };
    },
  },
  outputs: {
    ballots: {
      text: (view, { ballots }) => ballotsText(view, ballots),
      json: ({ ballots }) => ballots.map(ballotBody),
    },
  },
} satisfies Family<BallotStatement, BallotReply>;

export function ballotsText(view: View, ballots: readonly Ballot[]): Shown {
  if (ballots.length === 0) return view.terminal ? { remark: "no transaction is waiting for a manual vote" } : {};
  const rows = ballots.map(({ node, txn, leftMs, operations, checks }) => {
    const asked = [...operations.map(operationText), ...checks.map((check) => `check ${checkText(check)}`)];
    return [node, txn, `${Math.ceil(leftMs / 1000)} s`, asked.join(", ").replaceAll(/[\t\n]/g, " ")];
  });
  return { result: harmlessTable(view, ["node", "transaction", "left", "what"], rows) };
}
