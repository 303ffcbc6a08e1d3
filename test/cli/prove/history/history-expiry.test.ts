/** The history checker judges puts with a time to live, and a real cluster passes it while a replica is down. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { checkHistory } from "../../../../cli/prove/history/check.js";
import { HistoryRecorder } from "../../../../cli/prove/history/history.js";
import { parseLine } from "../../../../cli/prove/history/lines.js";
import { open } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { type Span, timeline } from "./histories.js";

/** Its value expires between 100 and 150. */
const PUT: Span = { process: 0, begin: 0, end: 50, request: { f: "put", key: "k", value: 1, ttlMs: 100 } };
const get = (begin: number, read: unknown): Span => ({
  process: 1,
  begin,
  end: begin + 1,
  request: { f: "get", key: "k" },
  read,
});
const anomaliesOf = (...spans: Span[]): string[] =>
  checkHistory(timeline([PUT, ...spans])).anomalies.map(({ name }) => name);

t.test("a value may expire at any instant that its put allows", async (t) => {
  t.same(anomaliesOf(get(60, 1), get(110, null), get(200, null)), []);
  t.same(anomaliesOf(get(140, 1), get(145, null)), []);
});

t.test("wrong expiries are anomalies", async (t) => {
  t.same(anomaliesOf(get(60, null), get(200, null)), ["stale read"], "too early");
  t.same(anomaliesOf(get(160, 1)), ["expired read"], "too late");
  t.same(anomaliesOf(get(110, null), get(120, 1)), ["stale read"], "it comes back");
  const replaced: Span = { process: 0, begin: 60, end: 70, request: { f: "put", key: "k", value: 2 } };
  t.same(anomaliesOf(replaced, get(200, null)), ["stale read"], "the expiry of a replaced value");
  const steps = [
    ["r", "k", 1],
    ["w", "k", 2],
  ] as const;
  const extension: Span = {
    process: 2,
    begin: 90,
    end: 140,
    request: { f: "txn", value: steps.map((step) => [...step]) },
  };
  t.same(anomaliesOf(extension, get(200, 2)), []);
  t.equal(
    checkHistory(timeline([PUT, extension, get(110, null), get(200, 2)])).valid,
    false,
    "an extension after a read found it expired",
  );
  const line = '{"process":0,"type":"invoke","f":"put","key":"k","value":1,"ttlMs":"1","time":0}';
  t.throws(() => parseLine(line, 3), { message: /line 3: "ttlMs" must be a positive number/ });
});

for (const membership of ["all", "up-set"] as const) {
  t.test(`membership ${membership}: keys expire while a replica is down`, async (t) => {
    await using cluster = await open({ temporary: true, replicas: 3, membership, chaos: true });
    const file = join(temporaryFolder(t), "history.jsonl");
    const recorder = new HistoryRecorder(file);
    const keys = ["a", "b", "c"];
    let value = 0;
    const put = async (key: string, ttlMs: number): Promise<void> => {
      value += 1;
      const process = value;
      recorder.invoke(process, { f: "put", key, value, ttlMs });
      const { outcome } = await cluster.put(key, value, { ttlMs, deadlineMs: 60_000 });
      recorder[({ committed: "ok", aborted: "fail", unknown: "info" } as const)[outcome]](process);
    };
    const readAll = async (): Promise<number> => {
      let found = 0;
      for (const key of keys) {
        for (const replica of ["n1", "n2"]) {
          recorder.invoke(0, { f: "get", key });
          const result = await cluster.get(key, { replica, deadlineMs: 60_000 });
          recorder.ok(0, result.value);
          found += Number(result.value !== undefined);
        }
      }
      return found;
    };
    for (const ttlMs of [3_600_000, 1, 300]) {
      for (const [index, key] of keys.entries()) await put(key, ttlMs * (index + 1));
      await readAll();
    }
    await cluster.crash("n3", { restart: false });
    if (membership === "up-set") await put("a", 200);
    for (let looks = 0; looks < 100 && (await readAll()) > 0; looks += 1) await sleep(20);
    t.equal(await readAll(), 0);
    recorder.close();
    const events = readFileSync(file, "utf8")
      .trimEnd()
      .split("\n")
      .map((text, index) => parseLine(text, index + 1));
    t.match(checkHistory(events), { valid: true, exact: true, anomalies: [] });
  });
}
