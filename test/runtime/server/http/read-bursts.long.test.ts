/** A burst of reads costs a server bounded memory and work, and keeps neither writes nor health checks out. */

import { setImmediate } from "node:timers/promises";
import { poll, until } from "../../../../cli/terminal/polling.js";
import type { Status } from "../../../../runtime/api/cluster/status.js";
import { asAyesError } from "../../../../runtime/api/errors.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { SharedRuns } from "../../../../runtime/async/shared-runs.js";
import { EVERYTHING } from "../../../../runtime/engines/calls/roles.js";
import { ReadPacer } from "../../../../runtime/server/access/read-pacer.js";
import { restricted } from "../../../../runtime/server/access/restricted.js";
import { readinessOf } from "../../../../runtime/server/http/health.js";
import { startAyes } from "../../../cli/ayes.js";
import { defaultDeadlines, GENEROUS } from "../../../fixture.js";
import { sample } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

function codeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => "answered",
    (error: unknown) => asAyesError(error).code,
  );
}

t.test("reads start in their order, a few in each turn of the event loop", async (t) => {
  const pacer = new ReadPacer();
  const started: number[] = [];
  const read = (number: number) => async () => {
    started.push(number);
    for (const end = performance.now() + 4; performance.now() < end;);
  };
  const reads = Array.from({ length: 30 }, (_, number) => pacer.run(read(number), 600_000));
  const late = codeOf(pacer.run(read(-1), 1));
  t.ok(started.length <= 3);
  await setImmediate();
  t.ok(started.length <= 6);
  await Promise.all(reads);
  t.equal(await late, "overloaded");
  t.same(started, [...reads.keys()]);
});

t.test("a crowd shares the runs of a report, and none of it gets a result from before its call", async (t) => {
  let runs = 0;
  const report = new SharedRuns(() => setImmediate(++runs));
  const results = await Promise.all(Array.from({ length: 10_000 }, () => report.run()));
  t.same([...new Set(results)], [1]);
  t.equal(await report.run(), 2);
  const cluster = await defaultDeadlines.open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  const view = restricted(cluster, { grant: EVERYTHING, chaos: false });
  t.equal(new Set(await Promise.all(Array.from({ length: 1000 }, () => view.status()))).size, 1);
});

t.test("the readiness probe does not wait for busy nodes, and does not pile up requests for them", async (t) => {
  const answer = deferred<Status>();
  let asked = 0;
  const status = (): Promise<Status> => {
    asked += 1;
    return answer.promise;
  };
  const isReady = readinessOf({ status });
  for (let probe = 0; probe < 3; probe += 1) t.equal(await isReady(), undefined);
  t.equal(asked, 1);
});

for (const hosts of sample(["threads", "processes"])) {
  t.test(`a server with nodes in ${hosts} and a heap of 256 MB survives 2 GB of scans`, async (t) => {
    const words = ["up", "--port", "0", "--replicas", "1", "--hosts", hosts];
    const server = await startAyes(temporaryFolder(t), words, { NODE_OPTIONS: "--max-old-space-size=256" });
    const [url = ""] = /http:\/\/[\d.:]+/.exec(server.ready) ?? [];
    const app = await defaultDeadlines.connect(url, { aborts: "throw" });
    try {
      for (let n = 0; n < 10; n += 1) await app.put(`doc/${n}`, "x".repeat(200_000), GENEROUS);
      const scans = Array.from({ length: 1000 }, () => codeOf(app.scan({ prefix: "doc/" }, { deadlineMs: 1500 })));
      await Promise.all(scans);
      t.equal((await fetch(`${url}/healthz`)).status, 200);
      // The server disconnects a client that reads too slowly, as this one may on a busy machine.
      await until("a put commits", async () => (await codeOf(app.put("next", 1, GENEROUS))) === "answered");
      const status = await poll(() => app.status().catch(() => undefined), Boolean);
      t.match(status?.nodes, [{ restarts: 0 }, { restarts: 0 }]);
    } finally {
      await app.close();
      await server.stop();
    }
  });
}
