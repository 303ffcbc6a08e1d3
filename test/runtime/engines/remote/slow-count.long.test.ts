/** A count over a connection may take longer than the default deadline of a read. */

import { deferred } from "../../../../runtime/async/deferred.js";
import { defaultDeadlines, open, serve } from "../../../fixture.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { t } from "../../../tap.js";

t.test("only a count with a deadline of its own times out early", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  await cluster.put("a", 1);
  const serving = await serve(cluster);
  t.teardown(() => serving.close());
  const proxy = await FaultProxy.to(Number(new URL(serving.url).port));
  t.teardown(() => proxy.close());
  let held: Promise<void> = Promise.resolve();
  proxy.rule = () => ({ response: (chunk, forward) => held.then(() => forward(chunk)) });
  await using app = await defaultDeadlines.connect(proxy.url);
  const release = deferred();
  held = release.promise;
  const patient = app.count();
  await t.rejects(app.count("", { deadlineMs: 5000 }), { code: "timeout" });
  release.resolve();
  t.equal(await patient, 1);
});
