/** Each transaction is a span below that of its caller, with its phases below it: in this program, and over HTTP. */

import { context, trace } from "@opentelemetry/api";
import { until } from "../../../../cli/terminal/polling.js";
import { open, serve } from "../../../fixture.js";
import { t } from "../../../tap.js";
import { COMMITTED } from "../validators/ruled-cluster.js";
import { type KeptSpan, keepSpans } from "./span-keeper.js";

/** One that keeps spans is there before the cluster is opened. */
const kept = keepSpans();
const PHASES = ["ayes.vote", "ayes.decision", "ayes.acknowledgement"];
const TRACE = "0af7651916cd43dd8448eb211c80319c";
const CALLER = "b7ad6b7169203331";

t.test("spans", async (t) => {
  const cluster = await open({ temporary: true, replicas: 2 });
  t.teardown(() => cluster.close());

  await t.test("a commit in this program", async (t) => {
    const caller = trace.getTracer("test").startSpan("caller");
    const put = () => cluster.put("a", 1, { id: "one" });
    t.match(await context.with(trace.setSpan(context.active(), caller), put), COMMITTED);
    const [span, phases] = await spansOf("one");
    const { traceId, spanId } = caller.spanContext();
    t.match(span, { name: "ayes.transaction", traceId, parent: spanId, failed: false });
    t.match(span?.attributes, {
      "ayes.transaction.outcome": "committed",
      "ayes.transaction.protocol": "2pc",
      "ayes.replicas": ["n1", "n2"],
    });
    t.same(
      phases.map(({ name }) => name),
      PHASES,
    );
    let last = span?.beganAt ?? 0;
    for (const { name, traceId: of, parent, beganAt, endedAt = 0 } of phases) {
      t.same({ of, parent }, { of: traceId, parent: span?.spanId }, `${name} is a part of it`);
      // Clocks of two threads agree within a millisecond.
      t.ok(beganAt >= last - 1 && endedAt >= beganAt, `${name} has its time behind what came before`);
      last = endedAt;
    }
  });

  await t.test("a write whose votes the client counts has one phase, as it has without an SDK", async (t) => {
    const [span, phases] = await spansOf((await cluster.put("counted", 1)).txn, 1);
    t.match(phases, [{ name: "ayes.vote", parent: span?.spanId, attributes: { "ayes.node": "client" } }]);
  });

  await t.test("each write of a batch has a span in its caller's trace, which links to the batch", async (t) => {
    const callers = ["x", "y", "z"].map((key) => ({ key, span: trace.getTracer("test").startSpan("caller") }));
    const [first] = await Promise.all(
      callers.map(({ key, span }) => context.with(trace.setSpan(context.active(), span), () => cluster.put(key, 1))),
    );
    const [batch, others] = await spansOf(first?.txn ?? "", 4);
    t.match(batch, { name: "ayes.batch", parent: undefined });
    t.same(
      others.map(({ name, parent, links, attributes }) => [
        name,
        parent,
        links,
        attributes["ayes.transaction.outcome"],
      ]),
      [
        ...callers.map(({ span }) => ["ayes.transaction", span.spanContext().spanId, [batch?.spanId], "committed"]),
        ["ayes.vote", batch?.spanId, [], undefined],
      ],
    );
  });

  await t.test("so has each update that shares a commit", async (t) => {
    const callers = [0, 1, 2].map(() => trace.getTracer("test").startSpan("caller"));
    const update = () => cluster.update<number>("counter", (count = 0) => count + 1);
    await Promise.all(callers.map((span) => context.with(trace.setSpan(context.active(), span), update)));
    const childrenOf = (span: (typeof callers)[0]) => kept.filter(({ parent }) => parent === span.spanContext().spanId);
    t.same(
      callers.map((span) => childrenOf(span).length > 0),
      [true, true, true],
    );
  });

  await t.test("an abort says why, and is no failure", async (t) => {
    t.match(await cluster.put("a", 2, { id: "two", checks: [{ key: "a", is: "absent" }] }), { outcome: "aborted" });
    const [span] = await spansOf("two", 1);
    t.match(span, { failed: false, parent: undefined });
    t.match(span?.attributes, {
      "ayes.transaction.outcome": "aborted",
      "ayes.transaction.reason": "check-failed",
    });
  });

  await t.test("a request over HTTP stands below its caller's span", async (t) => {
    const served = await serve(cluster);
    t.teardown(() => served.close());
    const headers = { "content-type": "application/json", traceparent: `00-${TRACE}-${CALLER}-01` };
    const answer = await fetch(`${served.url}/v1/keys/b?id=three`, { method: "PUT", headers, body: '{"value":1}' });
    t.equal(answer.status, 200);
    const [span] = await spansOf("three");
    t.match(span, { traceId: TRACE, parent: CALLER });
  });
});

/** The span of a transaction and those of its phases, once they have all been heard of. */
async function spansOf(txn: string, phases = PHASES.length): Promise<[KeptSpan | undefined, KeptSpan[]]> {
  const found = () => kept.filter(({ attributes }) => attributes["ayes.transaction.id"] === txn);
  await until(`${txn} has ${phases} phases`, () => found().length > phases);
  const [span, ...others] = found();
  return [span, others];
}
