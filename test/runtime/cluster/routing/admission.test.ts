/** A burst waits in front of the nodes, and what cannot be served in time costs them nothing. */

import { setImmediate } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import { Admission } from "../../../../runtime/async/admission.js";
import { Deadline } from "../../../../runtime/async/deadline.js";
import { type Deferred, deferred } from "../../../../runtime/async/deferred.js";
import { open } from "../../../fixture.js";
import { type Test, t } from "../../../tap.js";

/** Each request ends when the test resolves its entry in `sent`, with whether it was served. */
function burstOf(t: Test, count: number, slots: number, slotsOfEach = 1) {
  const admission = new Admission(slots);
  t.teardown(() => admission.close());
  const sent = new Map<number, Deferred<boolean>>();
  const results = Array.from({ length: count }, (_, number) =>
    admission.run<boolean | "refused">(new Deadline(600_000), {
      send: () => sent.set(number, deferred<boolean>()).get(number)?.promise as Promise<boolean>,
      refuse: async () => "refused",
      isServed: (answer) => answer === true,
      slots: slotsOfEach,
    }),
  );
  return { admission, sent, results };
}

t.test("requests are sent in their order, and one that has been overtaken keeps no slot", async (t) => {
  const { sent } = burstOf(t, 10, 3);
  t.same([...sent.keys()], [0, 1, 2]);
  sent.get(1)?.resolve(false);
  for (let tick = 0; tick < 10; tick += 1) await undefined;
  t.same([...sent.keys()], [0, 1, 2, 3], "a refusal does not show that the nodes have seen the earlier requests");
  sent.get(3)?.resolve(true);
  for (let tick = 0; tick < 10; tick += 1) await undefined;
  t.same([...sent.keys()], [0, 1, 2, 3, 4, 5, 6]);
});

t.test("a request can take several slots, and more than there are", async (t) => {
  t.same([...burstOf(t, 3, 10, 50).sent.keys()], [0]);
  const { sent } = burstOf(t, 10, 10, 4);
  t.same([...sent.keys()], [0, 1, 2]);
  sent.get(1)?.resolve(true);
  for (let tick = 0; tick < 10; tick += 1) await undefined;
  t.same([...sent.keys()], [0, 1, 2, 3, 4]);
});

t.test("requests that are stuck do not keep the others out", async (t) => {
  const { sent } = burstOf(t, 4, 2);
  await until("all have been sent", () => sent.size === 4);
  t.equal(sent.size, 4);
});

t.test("a request beyond the limit is refused at once, and closing refuses those that wait", async (t) => {
  const { admission, sent, results } = burstOf(t, 10_001, 2);
  t.equal(await Promise.race([results[10_000], setImmediate("waits")]), "refused");
  admission.close();
  t.same(new Set(await Promise.all(results.slice(sent.size))), new Set(["refused"]));
});

t.test("of 9,000 puts that are too late, the nodes see only the first, and the next put commits", async (t) => {
  const seen = new Set<string>();
  const cluster = await open({
    temporary: true,
    journal({ inputs }) {
      for (const event of inputs) if (event.kind === "message" && "txn" in event.body) seen.add(String(event.body.txn));
    },
  });
  t.teardown(() => cluster.close());
  const puts = Array.from({ length: 9000 }, (_, n) => cluster.put(`key/${n}`, n, { deadlineMs: 1 }));
  const refused = (await Promise.all(puts)).filter(
    (result) => result.outcome === "aborted" && result.why.code === "overloaded",
  );
  t.match(await cluster.put("next", 1, { deadlineMs: 60_000 }), { outcome: "committed" });
  t.ok(refused.length > 7500, `${refused.length} were refused`);
  t.ok(seen.size < 1500, `the nodes saw ${seen.size} transactions`);
});
