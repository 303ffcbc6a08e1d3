/** Commits by votes at the limits of memory. */

import type { Message } from "../../actors/message.js";
import { Node } from "../../actors/node.js";
import { findInHistory } from "../../actors/outcomes/search.js";
import type { TurnOutput } from "../../actors/protocol.js";
import type { ChangesFound } from "../../actors/transaction.js";
import { decisionOf, jointOf, requestOf } from "../../actors/two-phase/variants/vote-count.js";
import { misfit } from "../../runtime/validation/json-schema.js";
import { t } from "../tap.js";

const SETTINGS = { resendAfterMs: 500, inquireAfterMs: 500, retainedOutcomes: 1000 };
const FORGOTTEN = ordered(1);

function ordered(index: number): string {
  return String(index).padStart(26, "0");
}

/** A node after a restart that has forgotten all ids up to the 500th. */
function restarted(self: string): Node {
  const node = new Node({ self, nodes: ["c1", "n1", "n2"], replicas: ["n1", "n2"], epoch: 2, settings: SETTINGS });
  const role = self === "c1" ? "coordinator" : "participant";
  node.replay({ kind: "forgotten", role, txns: [], horizon: { ordered: ordered(500), other: false } });
  return node;
}

function hear(node: Node, source: string, body: Message, found: ChangesFound = { begin: 0 }): TurnOutput {
  const room = () => Number.POSITIVE_INFINITY;
  const store = { read: () => undefined, scan: () => [], changes: () => found, room, spare: room, holds: () => false };
  return node.turn([{ kind: "message", source, body }], { now: 1, misfit, ...store });
}

t.test("a replica that may have forgotten the outcome looks among its changes", async (t) => {
  const search = { kind: "search", txn: FORGOTTEN, attempt: 0, from: 3 } as const;
  const answer = (found: ChangesFound) => hear(restarted("n1"), "n2", search, found).messages[0]?.body;
  const changes = [{ position: 5, txn: FORGOTTEN, writes: [] }];
  t.match(answer({ changes, upTo: 9 }), { kind: "found", position: 5 });
  t.match(answer({ changes: [], upTo: 9 }), { kind: "found", position: 0 });
});

t.test("the search for a forgotten commit reads every page of the changes", async (t) => {
  const changes = ({ since }: { since: number }) => ({
    changes: since < 9 ? [{ position: since + 1, txn: ordered(since + 1), writes: [] }] : [],
    upTo: since + 1,
  });
  t.same(
    [3, 9, 10].map((id) => findInHistory(ordered(id), 2, { changes }).position),
    [3, 9, 0],
  );
});

t.test("several that commit as one are found by the id of the whole, too", async (t) => {
  const [id, one, other] = [2, 3, 4].map(ordered) as [string, string, string];
  const add = (txn: string) => ({ txn, operations: [{ op: "add" as const, key: "a", delta: 1 }], checks: [] });
  const node = new Node({ self: "n1", nodes: ["c1", "n1"], replicas: ["n1"], epoch: 1, settings: SETTINGS });
  hear(node, "client", requestOf(jointOf(id, [add(one), add(other)], 1000), ["n1"], "c1", 1));
  const { writes } = hear(node, "client", decisionOf({ txn: id, silent: [], yes: [], position: 9 }));
  t.same(
    writes.map(({ version, value, position }) => [version, value, position]),
    [
      [one, "1", 7],
      [other, "2", 8],
      [id, undefined, 9],
    ],
  );
});

t.test("a coordinator that may have forgotten an abort does not take all promises for a commit", async (t) => {
  for (const [txn, outcome] of [
    [FORGOTTEN, undefined],
    [ordered(600), "committed"],
  ] as const) {
    const coordinator = restarted("c1");
    const doubt = { txn, attempt: 0, role: "coordinator", position: 3 } as const;
    const { messages } = hear(coordinator, "n1", { kind: "inquire", ...doubt });
    t.same(
      messages.map(({ target, body }) => [target, body.kind, "position" in body && body.position]),
      [
        ["n1", "claim", 3],
        ["n2", "claim", 3],
      ],
    );
    const promise = { kind: "vote", protocol: "2pc", txn, attempt: 0, vote: "yes", position: 3 } as const;
    hear(coordinator, "n1", promise);
    const { records, isForced } = hear(coordinator, "n2", promise);
    t.same(
      records.map(({ record }) => "outcome" in record && record.outcome),
      outcome ? [outcome] : [],
    );
    t.equal(isForced, outcome !== undefined);
  }
});
