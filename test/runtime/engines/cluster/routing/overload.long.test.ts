/** Too much at once is refused at once: by the router as a whole, and for a node that takes nothing any more. */

import { until } from "../../../../../cli/terminal/polling.js";
import { asAyesError } from "../../../../../runtime/api/errors.js";
import { defaultDeadlines } from "../../../../fixture.js";
import { t } from "../../../../tap.js";

const cluster = await defaultDeadlines.open({ temporary: true, replicas: 2, chaos: true, hosts: "processes" });
t.teardown(() => cluster.close());

const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => "answered",
    (error) => asAyesError(error).code,
  );

t.test("more questions than may be under way", async (t) => {
  await cluster.put("a", 1);
  const asked = Array.from({ length: 10_500 }, () => codeOf(cluster.get("a", { deadlineMs: 60_000 })));
  const written = await cluster.put("a", 2, { deadlineMs: 60_000 });
  t.match(written, { outcome: "aborted", why: { code: "overloaded" } }, "nothing of it will ever happen");
  const codes = await Promise.all(asked);
  const refused = codes.filter((code) => code === "overloaded").length;
  t.ok(refused >= 500 && refused < 510, `${refused}: the cluster itself may ask something too`);
  t.equal(codes.filter((code) => code === "answered").length, codes.length - refused);
  t.match(await cluster.get("a"), { value: 1 });
});

t.test("a node that takes nothing is not sent ever more", async (t) => {
  await cluster.pause("n1");
  const ask = (times: number) =>
    Promise.all(Array.from({ length: times }, () => codeOf(cluster.get("a", { replica: "n1", deadlineMs: 1 }))));
  const first = ask(1500);
  // What it had said before it was paused may come only now, and then the count begins anew: it is asked on and on.
  await until("it is taken for deaf", async () => (await ask(300)).includes("overloaded"));
  const later = await ask(1500);
  t.equal(later.filter((code) => code === "overloaded").length, 1500);
  await t.rejects(cluster.get("a", { replica: "n1" }), /n1 is not responding/);
  t.equal(await codeOf(cluster.get("a", { replica: "n2" })), "answered", "others are asked");
  t.same(new Set(await first), new Set(["timeout"]));
  await cluster.resume("n1");
  await until("it is asked again", async () => (await codeOf(cluster.get("a", { replica: "n1" }))) === "answered");
});
