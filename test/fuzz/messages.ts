/** One message of each kind, as a node or a client sends it. */

import type { Message } from "../../actors/message.js";
import type { Why } from "../../actors/transaction.js";

type OneOfEach = { readonly [K in Message["kind"]]: Extract<Message, { kind: K }> };

const of = { txn: "t1", attempt: 1 };
const demand = {
  operations: [
    { op: "put" as const, key: "k", value: '"v"', ttlMs: 9000 },
    { op: "add" as const, key: "n", delta: 1 },
    { op: "copy" as const, key: "c", source: "k" },
  ],
  checks: [
    { key: "a", is: "absent" as const },
    { range: { start: "x" }, is: "rangeUnchanged" as const, version: "" },
  ],
  deadlineMs: 1000,
};
const why: Why = { code: "conflict", node: "n2", key: "k", winner: "t0" };
const stored = { value: '"v"', version: "t0" };

export const MESSAGES: OneOfEach = {
  begin: { kind: "begin", request: 1, txn: "t1", protocol: "2pc", ...demand },
  ask: { kind: "ask", request: 1, txn: "t1", protocol: "2pc", settle: true },
  outcome: { kind: "outcome", request: 1, txn: "t1", standing: { state: "aborted", why } },
  read: {
    kind: "read",
    request: 1,
    keys: ["k", "a"],
    ranges: [{ range: { start: "a" }, limit: 5, reverse: false }],
    held: [{ key: "a", is: "absent" }],
    consistency: "linearizable",
    deadlineMs: 100,
  },
  values: { kind: "values", request: 1, values: [stored, undefined], waited: false, position: 1 },
  follow: { kind: "follow", request: 1, since: 0, limit: 10, prefix: "k", deadlineMs: 100 },
  changes: { kind: "changes", request: 1, changes: [{ position: 1, txn: "t1", writes: [] }], upTo: 1 },
  prepare: { kind: "prepare", ...of, protocol: "2pc", participants: ["n1", "n2"], ...demand },
  vote: { kind: "vote", ...of, protocol: "2pc", vote: "yes", position: 1 },
  claim: { kind: "claim", ...of, outcome: "committed", position: 1, coordinator: "c1", role: "coordinator" },
  decide: { kind: "decide", ...of, outcome: "committed", position: 1 },
  undecided: { kind: "undecided", txn: "t1", round: 1 },
  ack: { kind: "ack", txn: "t1" },
  inquire: { kind: "inquire", ...of, role: "participant" },
  precommit: { kind: "precommit", ...of, round: 1, position: 1 },
  "precommit-ack": { kind: "precommit-ack", ...of, round: 1 },
  "state-request": { kind: "state-request", ...of, group: [{ node: "n2", epoch: 1 }], round: 1 },
  "state-report": { kind: "state-report", ...of, round: 1, group: ["n1"], precommitted: true, position: 1 },
  consult: { kind: "consult", ...of, round: 1, recovering: true },
  recovering: { kind: "recovering", ...of, group: ["n1"], round: 1 },
  join: { kind: "join", since: 0, number: 1, up: ["n1"] },
  offer: {
    kind: "offer",
    step: 1,
    versions: [
      ["k", "t0"],
      ["a", null],
    ],
    exact: false,
    start: "a",
  },
  want: { kind: "want", step: 1, keys: ["k"] },
  rows: { kind: "rows", step: 1, entries: [{ key: "k", stored }] },
  past: {
    kind: "past",
    step: 1,
    since: 0,
    upTo: 1,
    changes: [{ position: 1, txn: "t1", writes: [{ key: "k", value: "1" }] }],
  },
  ends: { kind: "ends", step: 1, records: [{ kind: "concluded", ...of, outcome: "aborted", why }] },
  "forget-request": { kind: "forget-request", role: "coordinator", txns: ["t1"], upTo: "" },
  "forget-reply": { kind: "forget-reply", role: "coordinator", txns: ["t1"], upTo: "", open: ["t2"] },
  search: { kind: "search", txn: "t1", attempt: 1, from: 1, probe: { key: "a", version: "t1" } },
  found: { kind: "found", txn: "t1", attempt: 1, clock: 2, begin: 2, isApplied: true },
  "vouch-request": { kind: "vouch-request", epoch: 2, request: 1, clock: 1, open: ["t1"] },
  vouch: { kind: "vouch", epoch: 2, request: 1, testimony: { above: { txn: "t1", position: 2 }, inDoubt: [of] } },
  outlive: { kind: "outlive", nodes: ["n2"] },
  consider: { kind: "consider", ...of, coordinator: "c1", ...demand },
  verdict: { kind: "verdict", ...of, yes: true, detail: "" },
  lapsed: { kind: "lapsed" },
  force: { kind: "force", ...of, outcome: "aborted", position: 0, reason: "r", by: "somebody" },
  forget: { kind: "forget", txn: "t1" },
  enroll: { kind: "enroll", nodes: ["c1", "n1"], replicas: ["n1"] },
};
