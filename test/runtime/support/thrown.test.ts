/** Any thrown value becomes a text that has its reason, and the conversion itself never throws. */

import { asAyesError } from "../../../runtime/api/errors.js";
import { messageOf, reportOf, truncate } from "../../../runtime/support/thrown-values.js";
import { open } from "../../fixture.js";
import { contains, t } from "../../tap.js";
import { takeWarning, warningsWith } from "../addons/jobs/warnings.js";
import { ODD_VALUES } from "../api/odd-values.js";

t.test("odd values become text", async (t) => {
  for (const [name, { make, shows }] of Object.entries(ODD_VALUES)) {
    t.match(reportOf(make()), shows, name);
    t.match(messageOf(make()), shows, name);
    t.match(asAyesError(make()).message, shows, name);
  }
});

t.test("a report has causes, errors and fields before the stack frames", async (t) => {
  const plain = new RangeError("too far");
  t.equal(reportOf(plain), plain.stack, "an ordinary error is reported as its stack");
  const refused = Object.assign(new Error("connect ECONNREFUSED"), { port: 25 });
  const [line, frame] = reportOf(new TypeError("fetch failed", { cause: new AggregateError([refused]) })).split("\n");
  t.equal(
    line,
    "TypeError: fetch failed (caused by: AggregateError (caused by: Error: connect ECONNREFUSED { port: 25 }))",
  );
  t.match(frame, /^\s+at /);
  const long = new Error("x".repeat(5000), { cause: "the disk is full" });
  t.match(truncate(reportOf(long), 2000), /the disk is full/, "a long message does not displace its cause");
  t.equal(messageOf(new Error("cannot pay: no funds", { cause: new Error("no funds") })), "cannot pay: no funds");
});

t.test("a report leaves out the credentials that clients attach to errors", async (t) => {
  const attached = {
    status: 401,
    config: { url: "hunter2" },
    response: { headers: { a: "hunter2" }, data: "expired" },
  };
  const report = reportOf(Object.assign(new Error("refused"), attached, { apiKey: "hunter2" }));
  t.match(report, contains('refused { status: 401, response: { data: "expired" } }'));
  t.notMatch(report, contains("hunter2"));
});

t.test("a truncated text is well formed", async (t) => {
  t.same(
    [3, 4].map((limit) => truncate("🎈🎈🎈", limit)),
    ["🎈", "🎈🎈"],
  );
  t.equal(truncate("a\ud83cb", 10), "a\ufffdb");
});

t.test("callbacks of the application can throw anything", async (t) => {
  const log = (): Promise<void> => Promise.reject(new Error("the log is full"));
  const cluster = await open({ temporary: true, replicas: 1, log });
  t.teardown(() => cluster.close());
  for (const [name, { make, shows }] of Object.entries(ODD_VALUES)) {
    const throwIt = (): never => {
      throw make();
    };
    t.match(await cluster.transaction((t) => t.afterCommit(throwIt)), { outcome: "committed" }, name);
    t.match(await takeWarning("afterCommit callback failed"), shows, `${name}, after a commit`);
    await cluster.validate("n1", throwIt);
    t.match(await cluster.put("a", 1), { why: { code: "vetoed", detail: shows } }, `${name}, in a validator`);
  }
  t.equal(warningsWith("the log is full").length, 1, "a log function that fails is reported once");
  await cluster.close();
});
