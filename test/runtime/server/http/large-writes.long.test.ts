/** Large writes wait for their turn, in front of the server and in front of the replicas, and so fit into a small machine. */

import { readFileSync } from "node:fs";
import { until } from "../../../../cli/terminal/polling.js";
import { takeIntakeTurn } from "../../../../runtime/server/http/protocol/intake.js";
import { startAyes } from "../../../cli/ayes.js";
import { connect, GENEROUS, open, serve } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

const VALUE = "x".repeat(1_000_000);
const SMALL_MACHINE = { NODE_OPTIONS: "--max-old-space-size=256 --max-semi-space-size=4" };

/** Returns the status of the response. */
async function putOverHttp(url: string, key: string): Promise<number> {
  const request = { method: "PUT", headers: { "content-type": "application/json" }, body: JSON.stringify(VALUE) };
  const response = await fetch(`${url}/v1/keys/${key}?deadlineMs=${GENEROUS.deadlineMs}`, request);
  await response.text();
  return response.status;
}

function privateMb(pid: number): number {
  const [, kib] = /RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8")) ?? [];
  return Number(kib) / 1024;
}

t.test("a large request is not read while another one has the turn", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  const app = await connect(serving.url);
  t.teardown(async () => {
    await app.close();
    await serving.close();
    await cluster.close();
  });
  const takenAt = performance.now();
  const turn = takeIntakeTurn(2 ** 30, GENEROUS.deadlineMs);
  t.teardown(turn.end);
  const waitedMs = (call: Promise<unknown>): Promise<number> => call.then(() => performance.now() - takenAt);
  const calls = [putOverHttp(serving.url, "http"), app.put("link", VALUE)];
  const [http = 0, link = 0] = await Promise.all(calls.map(waitedMs));
  // A turn that never ends is lost after two seconds.
  t.ok(http >= 2000, `the body has waited for ${http} ms`);
  t.ok(link >= 2000, `the frame has waited for ${link} ms`);
  t.same(await cluster.keys(""), ["http", "link"]);
});

const skip = process.platform !== "linux" && "reads /proc";

t.test("64 clients with values of 1 MB keep a server below 512 MB", { skip }, async (t) => {
  const server = await startAyes(temporaryFolder(t), ["up", "--port", "0"], SMALL_MACHINE);
  const [url = ""] = /http:\/\/[\d.:]+/.exec(server.ready) ?? [];
  const apps = await Promise.all(Array.from({ length: 32 }, () => connect(url)));
  let peakMb = 0;
  const sampling = setInterval(() => (peakMb = Math.max(peakMb, privateMb(server.pid))), 20);
  // A busy machine refuses some requests after their longest wait, and can then close their connections.
  const twice = async (put: () => Promise<boolean>): Promise<void> => {
    for (const _ of [1, 2]) await until("a large put commits", put);
  };
  try {
    await Promise.all(
      apps.flatMap((app, n) => [
        twice(async () => (await putOverHttp(url, `http-${n}`).catch(() => 0)) === 200),
        twice(() =>
          app.put(`link-${n}`, VALUE).then(
            ({ outcome }) => outcome === "committed",
            () => false,
          ),
        ),
      ]),
    );
    t.ok(peakMb > 0 && peakMb < 512, `the peak is ${Math.round(peakMb)} MB`);
  } finally {
    clearInterval(sampling);
    await Promise.all(apps.map((app) => app.close()));
    await server.stop();
  }
});

t.test("transactions of 10 MB keep a server well below 512 MB", { skip }, async (t) => {
  const server = await startAyes(temporaryFolder(t), ["up", "--port", "0"], SMALL_MACHINE);
  t.teardown(() => server.stop());
  const [url = ""] = /http:\/\/[\d.:]+/.exec(server.ready) ?? [];
  await using app = await connect(url);
  const value = "x".repeat(100_000);
  const operations = Array.from({ length: 100 }, (_, n) => ({ op: "put" as const, key: `row/${n}`, value }));
  const body = JSON.stringify({ operations, ...GENEROUS });
  const request = { method: "POST", headers: { "content-type": "application/json" }, body };
  let peakMb = 0;
  using _sampling = setInterval(() => (peakMb = Math.max(peakMb, privateMb(server.pid))), 20);
  // One transaction at a time, because the speed of the machine decides how many concurrent ones the server admits.
  for (let round = 0; round < 6; round += 1) {
    t.match(await app.transact(operations), { outcome: "committed" });
    t.match(await (await fetch(`${url}/v1/transactions`, request)).json(), { outcome: "committed" });
  }
  t.ok(peakMb > 0 && peakMb < 420, `the peak is ${Math.round(peakMb)} MB`);
});
