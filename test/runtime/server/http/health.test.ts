/** A server is healthy from its first moment on, ready while its cluster serves, and tells Prometheus who asks for what. */

import { once } from "node:events";
import { request } from "node:http";
import { until } from "../../../../cli/terminal/polling.js";
import { JOB_METRICS } from "../../../../runtime/addons/jobs/metrics.js";
import { ATTEMPT_METRICS } from "../../../../runtime/addons/jobs/observability/attempt-meter.js";
import type { LogEntry } from "../../../../runtime/api/log.js";
import { connectLink } from "../../../../runtime/connect-link.js";
import { STORE_METRICS } from "../../../../runtime/participants/recovery/metrics.js";
import { listenFirst } from "../../../../runtime/server/http/server.js";
import { textOf } from "../../../documents/pages.js";
import { open } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { readExposition, sumOf } from "../../cluster/exposed.js";

t.test("from before there is a cluster until after it", async (t) => {
  const data = temporaryFolder(t);
  const told: LogEntry[] = [];
  const log = (entry: LogEntry) => void told.push(entry);
  const entrance = await listenFirst({ port: 0, chaos: true, log }, data, () => "n1 reads its log");
  t.teardown(() => entrance.close());
  const ask = async (path: string) => {
    const answer = await fetch(entrance.url + path, { headers: { accept: "application/json" } });
    return { status: answer.status, again: answer.headers.get("retry-after"), text: await answer.text() };
  };

  await t.test("without a cluster: healthy, not ready, and all else may come again", async (t) => {
    t.match(await ask("/healthz"), { status: 200 });
    t.match(await ask("/readyz"), { status: 503, again: "1", text: /n1 reads its log/ });
    t.match(await ask("/v1/keys/a"), { status: 503, again: "1", text: /"unavailable".*n1 reads its log/ });
    await t.rejects(connectLink(entrance.url, {}, 1), { code: "unavailable", message: /n1 reads its log/ });
  });

  await t.test("a browser that opens the dashboard too early is told to reload it", async (t) => {
    const answer = await fetch(entrance.url, { headers: { accept: "text/html" } });
    t.match([answer.status, answer.headers.get("refresh"), await answer.text()], [503, "1", /n1 reads its log/]);
  });

  const early = connectLink(entrance.url, {}, 600_000);

  const cluster = await open({ data, chaos: true });
  t.teardown(() => cluster.close());
  await entrance.open(cluster);

  await t.test("with one: ready as long as a replica serves", async (t) => {
    await (await early).close();
    t.match(await ask("/readyz"), { status: 200 });
    t.match(await ask("/v1/keys/a"), { status: 404 });
    for (const node of ["n1", "n2", "n3"]) await cluster.crash(node, { restart: false });
    const isReady = async () => (await ask("/readyz")).status === 200;
    await until("it is not ready", async () => !(await isReady()));
    t.match(await ask("/readyz"), { status: 503, text: /no replica is up/ });
    t.match(await ask("/healthz"), { status: 200 });
    await cluster.restart("n1");
    await until("it is ready again", isReady);
  });

  await t.test("requests are counted by the pattern of their route", async (t) => {
    await Promise.all([ask("/v1/keys/b"), ask("/v1/keys/c"), ask("/nowhere")]);
    const watching = new AbortController();
    await fetch(`${entrance.url}/v1/watch`, { signal: watching.signal });
    const link = await connectLink(entrance.url);
    const exposed = readExposition((await ask("/metrics")).text);
    t.equal(sumOf(exposed, "ayes_http_requests_total", 'route="/v1/keys/{key}"', 'status="404"'), 3);
    t.equal(sumOf(exposed, "ayes_http_requests_total", 'route="other"', 'status="404"'), 1);
    t.equal(sumOf(exposed, "ayes_live_streams"), 1);
    t.equal(sumOf(exposed, "ayes_links"), 1);
    t.ok(sumOf(exposed, "ayes_connections") >= 3);
    t.ok(sumOf(exposed, "process_cpu_seconds_total") > 0);
    watching.abort();
    await link.close();
  });

  await t.test("the dashboard, the alerts and the documents speak of what is exported", async (t) => {
    const { types } = readExposition((await ask("/metrics")).text);
    const exported = new Set([
      ...types.keys(),
      ...[...STORE_METRICS, ...JOB_METRICS, ...ATTEMPT_METRICS].map(({ name }) => name),
    ]);
    const isKnown = (name: string) => exported.has(name) || exported.has(name.replace(/_(bucket|sum|count)$/, ""));
    for (const file of [".grafana/dashboard.json", ".grafana/alerts.yml", "docs/reference/metrics.md"]) {
      const named = textOf(file).match(/\b(ayes|process|nodejs)_[a-z_]+[a-z]\b/g) ?? [];
      t.ok(named.length > 10, `${file} names ${named.length}`);
      t.same(
        [...new Set(named)].filter((name) => !isKnown(name)),
        [],
        file,
      );
    }
    const page = textOf("docs/reference/metrics.md");
    const own = [...exported].filter((name) => name.startsWith("ayes_"));
    t.same(
      own.filter((name) => !page.includes(`\`${name}\``)),
      [],
      "each is explained",
    );
    const alerts = textOf(".grafana/alerts.yml").split("- alert: ").slice(1);
    t.ok(alerts.length > 10, `${alerts.length} alerts`);
    t.same(
      alerts.filter((rule) => !/summary: \S/.test(rule)),
      [],
      "and so is each alert",
    );
    t.match(textOf(".grafana/alerts.yml"), /ayes jobs retry.*saga.*cannot be retried.*ayes jobs cancel/s);
  });

  await t.test("who is turned away stands in the log, once for many", async (t) => {
    const headers = { origin: "http://elsewhere.example" };
    for (let tries = 0; tries < 3; tries += 1) {
      t.equal((await fetch(`${entrance.url}/v1/status`, { method: "POST", headers })).status, 403);
    }
    const refused = told.filter(({ event }) => event === "request-refused");
    t.match(refused, [{ level: "warn", address: "127.0.0.1", status: 403 }]);
    t.equal(refused.length, 1);
    const exposed = readExposition((await ask("/metrics")).text);
    t.equal(sumOf(exposed, "ayes_http_requests_total", 'route="/v1/status"', 'status="403"'), 3, "and in the metrics");
  });

  await t.test("while it drains: what is under way is answered, others are told to come again", async (t) => {
    const { port } = new URL(entrance.url);
    const headers = { "content-type": "application/json", expect: "100-continue" };
    const slow = request({ port, method: "PUT", path: "/v1/keys/slow", headers });
    const answered = new Promise<number | undefined>((resolve) =>
      slow.once("response", (got) => resolve(got.statusCode)),
    );
    const invited = once(slow, "continue");
    slow.flushHeaders();
    await invited;
    const closing = entrance.close();
    t.match(await ask("/readyz"), { status: 503, text: /the server is shutting down/ });
    slow.end('{"value":1}');
    t.ok([200, 503].includes((await answered) ?? 0), "two replicas are down, so it may be refused, but it is answered");
    await closing;
    await t.rejects(ask("/healthz"), /fetch failed/, "now nobody listens");
  });
});
