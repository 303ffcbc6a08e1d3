/** FORGET3. A coordinator refuses writes only while it has too many outcomes and no replica lets it forget them. */

import type { Message } from "../../actors/message.js";
import { Node } from "../../actors/node.js";
import { BACKLOG } from "../../actors/outcomes/retention.js";
import type { Event } from "../../actors/protocol.js";
import { misfit } from "../../runtime/validation/json-schema.js";
import { t } from "../tap.js";

const REPLICAS = ["n1", "n2"];
const WORLD = {
  now: 1,
  read: () => undefined,
  scan: () => [],
  changes: () => ({ begin: 0 }),
  room: () => Number.POSITIVE_INFINITY,
  spare: () => Number.POSITIVE_INFINITY,
  misfit,
  holds: () => false,
};
const REPLICAS_START = REPLICAS.map((node): Event => ({ kind: "peer", node, up: true, epoch: 1 }));

/** A coordinator whose replicas are down, so it aborts every write. */
function coordinator(retainedOutcomes: number): Node {
  const settings = { resendAfterMs: 500, inquireAfterMs: 500, retainedOutcomes };
  return new Node({ self: "c1", nodes: ["c1", ...REPLICAS], replicas: REPLICAS, epoch: 1, settings });
}

function writes(name: string, length: number): Event[] {
  const operations = [{ op: "put" as const, key: "a", value: "1" }];
  const begin = { kind: "begin" as const, protocol: "2pc" as const, operations, checks: [], deadlineMs: 1000 };
  return Array.from({ length }, (_, request) => ({
    kind: "message",
    source: "client",
    body: { ...begin, request, txn: `${name}-${request}` },
  }));
}

function sent(node: Node, events: Event[], lean = false): Message[] {
  return node.turn(events, { ...WORLD, lean }).messages.map(({ body }) => body);
}

function preparesWrite(node: Node, name: string): boolean {
  return sent(node, writes(name, 1)).some(({ kind }) => kind === "prepare");
}

t.test("a coordinator logs a bounded number of aborts until a replica answers", async (t) => {
  const node = coordinator(10);
  sent(node, writes("first", 20));
  sent(node, writes("more", BACKLOG + 1000));
  t.equal(node.sizes().outcomes, 20 + BACKLOG + 1);
  const [request] = sent(node, REPLICAS_START);
  if (request?.kind !== "forget-request") throw new Error("the coordinator has not asked the replicas again");
  sent(node, [{ kind: "message", source: "n1", body: { ...request, kind: "forget-reply", open: [] } }]);
  t.ok(preparesWrite(node, "after"), "the next write begins");
});

t.test("a request that was lost on a full disk causes no refusals after the disk has room again", async (t) => {
  const node = coordinator(50_000);
  t.ok(sent(node, writes("full", 2000), true).some(({ kind }) => kind === "forget-request"));
  sent(node, [{ kind: "alarm" }]);
  sent(node, writes("later", BACKLOG + 1));
  sent(node, REPLICAS_START);
  t.ok(preparesWrite(node, "after"), "the coordinator has fewer outcomes than it retains, so a write begins");
});
