/** Concurrent callers share one run, and a run that has ended is forgotten. */

import { deferred } from "../../../runtime/async/deferred.js";
import { SingleFlight } from "../../../runtime/async/single-flight.js";
import { t } from "../../tap.js";

t.test("callers share the run in progress, and a later caller starts a new one", async (t) => {
  const flight = new SingleFlight<string>();
  const first = deferred<string>();
  const calls = [flight.run(() => first.promise), flight.run(async () => "second")];
  t.equal(flight.running, calls[0]);
  first.resolve("first");
  t.same(await Promise.all(calls), ["first", "first"]);
  t.equal(await flight.run(async () => "third"), "third");
});

t.test("a failure is not kept", async (t) => {
  const flight = new SingleFlight<string>();
  const first = deferred<string>();
  const call = flight.run(() => first.promise);
  first.reject(new Error("failed"));
  await t.rejects(call, { message: "failed" });
  t.equal(await flight.run(async () => "second"), "second");
});
