/** What a node promises on a full disk: only what frees space, and in one turn no more than fits together. */

import { costAtMost } from "../../actors/disk-space.js";
import type { Message } from "../../actors/message.js";
import { Node } from "../../actors/node.js";
import type { Event } from "../../actors/protocol.js";
import type { ClientOperation } from "../../actors/transaction.js";
import { misfit } from "../../runtime/validation/json-schema.js";
import { t } from "../tap.js";

const SETTINGS = { resendAfterMs: 500, inquireAfterMs: 500, retainedOutcomes: 10 };
const COST = costAtMost([{ key: "k1", value: undefined, version: "t1" }]);

function prepare(txn: string, operation: ClientOperation): Message {
  const common = { protocol: "2pc", attempt: 1, deadlineMs: 1000 } as const;
  return { kind: "prepare", txn, participants: ["n1"], operations: [operation], checks: [], ...common };
}

/** The votes of a node with a full disk on transactions that come in one turn. */
function votesOn(operations: readonly ClientOperation[], spare: number): string[] {
  const node = new Node({ self: "n1", nodes: ["c1", "n1"], replicas: ["n1"], epoch: 1, settings: SETTINGS });
  const bodies = operations.map((operation, index) => prepare(`t${index}`, operation));
  const events = bodies.map((body): Event => ({ kind: "message", source: "c1", body }));
  const { messages } = node.turn(events, {
    now: 0,
    read: (key) => (key.startsWith("k") ? { value: "1", version: "t" } : undefined),
    scan: () => [],
    changes: () => ({ begin: 0 }),
    room: () => 0,
    spare: () => spare,
    misfit,
    holds: () => false,
  });
  return messages.flatMap(({ body }) => (body.kind === "vote" ? (body.why?.code ?? body.vote) : []));
}

const del = (key: string): ClientOperation => ({ op: "del", key });

t.test("the promises of a turn have to fit together, since they become one row of the log", async (t) => {
  const deletes = [del("k1"), del("k2"), del("k3")];
  t.same(votesOn(deletes, 3 * COST), ["yes", "yes", "yes"]);
  t.same(votesOn(deletes, 2 * COST), ["yes", "yes", "disk-full"]);
});

t.test("only what frees space may use the reserve", async (t) => {
  const larger: ClientOperation = { op: "put", key: "k1", value: "12" };
  t.same(votesOn([larger, del("k2")], 2 * COST), ["disk-full", "yes"]);
});
