/** Tracing under a burst: its work grows linearly, it stops before the nodes are flooded, and its memory has a bound. */

import type { Event } from "../../../../actors/protocol.js";
import type { JournalLine } from "../../../../runtime/api/cluster/journal.js";
import { TraceBook } from "../../../../runtime/cluster/tracing/trace-book.js";
import { Tracer } from "../../../../runtime/cluster/tracing/tracer.js";
import { partOf, splitByTransaction } from "../../../../runtime/nodes/instrumentation/trace-filter.js";
import { withoutBatches } from "../../../../runtime/transactions/public-store.js";
import { answeredStatus, open } from "../../../fixture.js";
import { t } from "../../../tap.js";

const OPTIONS = { folder: undefined, nodes: () => ["c1", "n1"], records: async () => [], unfinished: () => 0 };

function lineWith(inputs: Event[], messages: JournalLine["messages"] = []): JournalLine {
  return { node: "c1", epoch: 1, turn: 1, at: 1, inputs, records: [], keys: [], messages, flushed: true };
}

function ack(txn: string): Event {
  return { kind: "message", source: "n1", body: { kind: "ack", txn } };
}

t.test("a turn is read a fixed number of times, however many transactions it has", async (t) => {
  let reads = 0;
  const counted = (event: Event): Event =>
    new Proxy(event, {
      get(target, name) {
        reads += 1;
        return Reflect.get(target, name);
      },
    });
  const inputs = Array.from({ length: 500 }, (_, n) => counted(ack(`t${n}`)));
  t.equal(new TraceBook(OPTIONS).take(lineWith(inputs)).length, 500);
  t.ok(reads <= 20 * 500, `${reads} reads`);
});

t.test("each transaction gets its own part of a turn, with the crashes in their place", async (t) => {
  const peer = (up: boolean): Event => ({ kind: "peer", node: "n2", up, epoch: 1 });
  const answer = { target: "n1", body: { kind: "ack", txn: "c" } } as const;
  const line = lineWith([ack("a"), peer(false), ack("b"), peer(true), { kind: "alarm" }, ack("a")], [answer]);
  t.same(
    [...splitByTransaction(line)],
    ["a", "b", "c"].map((txn) => [txn, partOf(line, (subject) => subject === txn)]),
  );
});

t.test("large transactions displace older traces", async (t) => {
  const book = new TraceBook(OPTIONS);
  const operations = Array.from({ length: 1000 }, (_, n) => ({ op: "del", key: `${n}`.padEnd(1000) }) as const);
  for (let n = 0; n < 100; n += 1) {
    const request = { txn: `t${n}`, request: n, operations, checks: [], deadlineMs: 1 };
    book.take(lineWith([{ kind: "message", source: "client", body: { kind: "begin", protocol: "2pc", ...request } }]));
  }
  const kept = await book.traces();
  t.equal(kept[0]?.txn, "t99");
  t.ok(kept.length > 5 && kept.length < 9, `${kept.length} traces of 1 MB each`);
});

t.test("tracing stops when the nodes report on a backlog, although no transaction begins", async (t) => {
  const heading = () => t.fail("nothing is recorded") as never;
  const listen = (): void => undefined;
  const tracer = new Tracer({ ...OPTIONS, always: true, whole: undefined, record: undefined, heading, listen });
  t.teardown(() => tracer.close());
  tracer.begin();
  for (let turn = 0; turn < 20; turn += 1)
    tracer.hear(lineWith(Array.from({ length: 500 }, (_, n) => ack(`t${turn}-${n}`))));
  t.equal(tracer.isOn, false);
  t.ok((await tracer.traces({ limit: 5000 })).length <= 2000);
});

t.test("an observer does not make a burst of additions commit one by one", async (t) => {
  const cluster = await open({ temporary: true, replicas: 2, trace: true });
  t.teardown(() => cluster.close());
  cluster.tracing.observe(() => undefined);
  const add = () => cluster.transact([{ op: "add", key: "sum", delta: 1 }], { deadlineMs: 120_000 });
  await Promise.all(Array.from({ length: 500 }, add));
  t.equal((await cluster.get("sum")).value, 500);
  const flushes = (await answeredStatus(cluster)).nodes.at(-1)?.details?.flushes ?? Number.NaN;
  t.ok(flushes < 500, `${flushes} flushes for 500 additions`);
});

t.test("the share falls before a burst is sent to the nodes", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1, trace: true });
  t.teardown(() => cluster.close());
  let share = 1;
  cluster.tracing.observe((event) => {
    if (event.kind === "share") share = event.share;
  });
  withoutBatches(cluster);
  const puts = Array.from({ length: 1000 }, (_, n) => cluster.put(`key/${n}`, n));
  // No message of a node can arrive while only microtasks run.
  for (let tick = 0; tick < 100; tick += 1) await undefined;
  t.ok(share < 1, `the share is ${share}`);
  t.same(new Set((await Promise.all(puts)).map(({ outcome }) => outcome)), new Set(["committed"]));
});

t.test("a part of a batch is found if the report on the batch arrives while the logs are read", async (t) => {
  const parts = [{ txn: "part", operations: 0, checks: 0, fingerprint: 1 }];
  const request = { txn: "batch", attempt: 1, participants: ["n1"], operations: [], checks: [], deadlineMs: 1, parts };
  const report = lineWith([
    { kind: "message", source: "client", body: { kind: "prepare", protocol: "2pc", ...request } },
  ]);
  const records = async () => {
    tracer.hear(report);
    return [];
  };
  const heading = () => t.fail("nothing is recorded") as never;
  const unrecorded = { whole: undefined, record: undefined, heading, listen: () => undefined };
  const tracer: Tracer = new Tracer({ ...OPTIONS, ...unrecorded, nodes: () => ["n1"], always: true, records });
  t.teardown(() => tracer.close());
  tracer.begin();
  t.match(await tracer.trace("part"), {
    txn: "part",
    source: "journal",
    steps: [{ inputs: [{ body: { txn: "batch" } }] }],
  });
  await t.rejects(tracer.trace("other"), { code: "not-found" });
});

t.test(
  "a report that arrives while the logs are read is preferred to their records, which have no times",
  async (t) => {
    const request = { txn: "put", attempt: 1, participants: ["n1"], operations: [], checks: [], deadlineMs: 1 };
    const report = lineWith([
      { kind: "message", source: "client", body: { kind: "prepare", protocol: "2pc", ...request } },
    ]);
    const records = async (_node: string, txn: string) => {
      if (txn === "put") tracer.hear(report);
      return [{ kind: "concluded", txn, attempt: 1, outcome: "committed", position: 1 } as const];
    };
    const heading = () => t.fail("nothing is recorded") as never;
    const unrecorded = { whole: undefined, record: undefined, heading, listen: () => undefined };
    const tracer: Tracer = new Tracer({ ...OPTIONS, ...unrecorded, nodes: () => ["n1"], always: true, records });
    t.teardown(() => tracer.close());
    tracer.begin();
    t.match(await tracer.trace("put"), { source: "journal", steps: [{ at: report.at }] });
    t.match(await tracer.trace("unreported"), { source: "logs", steps: [{ node: "n1", at: 0 }] });
  },
);
