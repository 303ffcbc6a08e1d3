/** Envelopes between threads: what arrives is what was sent, and like messages take fewer bytes. */

import { once } from "node:events";
import { serialize } from "node:v8";
import { MessageChannel } from "node:worker_threads";
import type { Begin, Envelope, Message } from "../../../actors/message.js";
import type { Check, Operation } from "../../../actors/transaction.js";
import { prepareOf, requestOf } from "../../../actors/two-phase/variants/vote-count.js";
import { hearFrom, PortSender } from "../../../runtime/nodes/transport/port.js";
import { envelope } from "../../contract/links.js";
import { t } from "../../tap.js";

const VALUES = ['"x"', "", "é\ud800", new Uint8Array([0, 255])];

const MIXED: Operation[] = [
  { op: "del", key: "a" },
  { op: "copy", key: "b", source: "a" },
  { op: "put", key: "c", value: new Uint8Array([1]) },
  { op: "expire", key: "d", at: 0 },
  { op: "put", key: "e", value: "1", expiresAt: 2 },
];
const CHECKS: Check[] = [
  { key: "a", is: "version", version: "v" },
  { range: { start: "a" }, is: "rangeUnchanged", version: "0.0" },
  { key: "b", is: "equals", value: "2" },
  { key: "c", is: "version", version: "" },
];

const begin: Begin = {
  kind: "begin",
  request: 1,
  txn: "t0",
  protocol: "2pc",
  operations: [{ op: "put", key: "k0", value: '"v"' }],
  checks: [],
  deadlineMs: 3000,
  onePhase: true,
  fresh: true,
};
// As the protocol makes them: they are packed whatever fields it gives them.
const prepare = requestOf(begin, ["n1", "n2"], "c1", 0);
const led = prepareOf(begin, ["n1", "n2"], 1, 0);

/** Messages of every kind that is packed, each with the ways in which another one can be unlike it. */
const KINDS: readonly (readonly [Message, ...object[]])[] = [
  [
    begin,
    { deadlineMs: 1 },
    { protocol: "3pc" },
    { firstPhase: true },
    { onePhase: undefined },
    { fresh: undefined },
    { checks: [{ key: "k", is: "absent" }] },
    { operations: [{ op: "del", key: "k" }] },
    { operations: [{ op: "put", key: "k", value: "1", ttlMs: 5 }] },
    { operations: [] },
    { operations: MIXED, checks: CHECKS },
  ],
  [
    prepare,
    { attempt: 2 },
    { deadlineMs: 1 },
    { participants: ["n1"] },
    { participants: ["n1", "n3"] },
    { view: "v" },
    { alone: 7 },
    { settler: undefined },
    { settler: "c2" },
    { way: "store" },
    { parts: [{ txn: "p", operations: 1, checks: 0, fingerprint: 1 }] },
    { fingerprint: undefined },
    { operations: [{ op: "add", key: "k", delta: 1 }] },
    { operations: MIXED, checks: CHECKS },
  ],
  [led, { fingerprint: 7 }, { way: "alone", alone: 7 }],
  [
    { kind: "vote", protocol: "2pc", txn: "t0", attempt: 1, vote: "yes", position: 5 },
    { vote: "no" },
    { position: undefined },
    { protocol: "3pc" },
    { why: { code: "conflict" } },
  ],
  [
    { kind: "decide", txn: "t0", attempt: 1, outcome: "committed", position: 5 },
    { attempt: 2 },
    { outcome: "aborted" },
    { position: undefined },
    { presumed: true },
  ],
  [{ kind: "ack", txn: "t0" }, { more: 1 }],
  [
    { kind: "outcome", request: 1, txn: "t0", standing: { state: "committed", position: 5 } },
    { standing: { state: "committed" } },
    { standing: { state: "aborted", why: { code: "conflict" } } },
    { refused: { code: "overloaded" } },
  ],
  [{ kind: "lapsed" }],
];

/** Resolves with all envelopes that arrive at the other end of a new port. */
async function receivedAfter(send: (sender: PortSender) => void): Promise<Envelope[]> {
  const { port1, port2 } = new MessageChannel();
  const received: Envelope[] = [];
  hearFrom(port2, (one) => received.push(one));
  const sender = new PortSender(port1);
  send(sender);
  sender.close();
  await once(port2, "close");
  return received;
}

function arrived(sent: readonly Envelope[]): Promise<Envelope[]> {
  return receivedAfter((sender) => {
    for (const one of sent) sender.send(one);
  });
}

/** The messages in one envelope, and then each in an envelope of its own. */
function togetherAndApart(bodies: Message[]): Envelope[] {
  return [bodies, ...bodies.map((body) => [body])].map((some, seq) => ({ ...envelope("c1", "n1", 3, some), seq }));
}

/** The bytes that the last of these batches takes on a port. */
function bytesOfLast(...batches: Message[][]): number {
  let last: unknown;
  const postMessage = (cells: unknown) => {
    last = cells;
  };
  const sender = new PortSender({ postMessage, close: () => undefined });
  for (const bodies of batches) sender.send(envelope("c1", "n1", 1, bodies));
  return serialize(last).length;
}

/** The `index`-th message of a kind, of which every third is unlike the plain one. */
function variantOf([plain, ...others]: (typeof KINDS)[number], index: number): Message {
  const operations = [1, 2].slice(index % 2).map((number) => {
    return { op: "put" as const, key: `k${index}/${number}`, value: VALUES[index % VALUES.length] ?? "" };
  });
  const own = { txn: `t${index}`, ...("operations" in plain && { operations }) };
  return { ...plain, ...own, ...(index % 3 === 2 && others[index % others.length]) } as Message;
}

t.test("all messages arrive as they were sent, in their order, whatever stands beside them", async (t) => {
  for (const kind of KINDS) {
    const bodies = Array.from({ length: 60 }, (_, index) => variantOf(kind, index));
    t.strictSame(await arrived(togetherAndApart(bodies)), togetherAndApart(bodies), kind[0].kind);
  }
  const mixed = Array.from({ length: 20 }, (_, round) =>
    KINDS.flatMap((kind) => [variantOf(kind, round), variantOf(kind, 3)]),
  );
  t.strictSame(await arrived(togetherAndApart(mixed.flat())), togetherAndApart(mixed.flat()));
});

t.test("each envelope keeps its own header", async (t) => {
  const plain = envelope("c1", "n1", 3, []);
  const changes = [{ source: "c2" }, { target: "n2" }, { epoch: 9 }, { seq: 9 }, { flushMs: 70 }];
  const sent = changes.flatMap((change) => [{ ...plain, ...change }, plain]);
  t.strictSame(await arrived(sent), sent);
});

t.test("an envelope that cannot be copied does not corrupt later envelopes", async (t) => {
  const [before, after] = [envelope("c1", "n1", 1, [led]), envelope("c2", "n1", 2, [prepare])];
  const uncopyable = { kind: "lapsed", callback: () => undefined } as Message;
  const received = await receivedAfter((sender) => {
    sender.send(before);
    t.throws(() => sender.send({ ...after, bodies: [prepare, uncopyable] }), { name: "DataCloneError" });
    sender.send(after);
  });
  t.strictSame(received, [before, after]);
});

t.test("two unlike messages that follow each other keep their own fields", async (t) => {
  for (const [plain, ...others] of KINDS) {
    const variants = [{}, ...others].map((other) => ({ ...plain, ...other }) as Message);
    const bodies = variants.flatMap((one) => variants.flatMap((other) => [{ kind: "lapsed" } as Message, one, other]));
    t.strictSame(await arrived(togetherAndApart(bodies)), togetherAndApart(bodies), plain.kind);
  }
});

t.test("the operations and checks of a single message are sent without the names of their fields", async (t) => {
  const keys = Array.from({ length: 50 }, (_, index) => `k${index}`);
  const operations = keys.map((key): Operation => ({ op: "del", key }));
  const checks = keys.map((key): Check => ({ key, is: "version", version: "v" }));
  for (const plain of [begin, prepare]) {
    const bodies = [{ ...plain, operations, checks }];
    t.ok(2 * bytesOfLast([], bodies) < serialize(bodies).length, plain.kind);
  }
});

t.test("like messages are sent without the names of their fields", async (t) => {
  for (const [plain] of KINDS.slice(0, -1)) {
    const bodies = Array.from({ length: 64 }, (_, index): Message => ({ ...plain, txn: `t${index}` }) as Message);
    t.ok(2 * bytesOfLast([], bodies) < serialize(bodies).length, `${plain.kind} takes less than half the bytes`);
    const whole = serialize(envelope("c1", "n1", 1, [plain])).length;
    t.ok(3 * bytesOfLast(bodies, [plain]) < whole, `so does a single ${plain.kind} in a later envelope`);
  }
});

t.test("requests that differ in the time which they have left still share a template", async (t) => {
  for (const plain of [begin, prepare]) {
    const bytesWith = (stepMs: number) =>
      bytesOfLast(Array.from({ length: 64 }, (_, index) => ({ ...plain, deadlineMs: 3000 - index * stepMs })));
    t.equal(bytesWith(1), bytesWith(0), plain.kind);
  }
});
