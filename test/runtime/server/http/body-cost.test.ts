/** The budget for requests counts what their values take in the heap, and counts them until their transactions have ended. */

import { request } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { until } from "../../../../cli/terminal/polling.js";
import { heapBytesOf } from "../../../../runtime/server/http/protocol/costly-json.js";
import { MEMORY_BYTES, requireMemory, Share } from "../../../../runtime/server/http/protocol/memory.js";
import { connect, GENEROUS, NO_RESENDS, open, serve, settled } from "../../../fixture.js";
import { t } from "../../../tap.js";

const SIZE = 120_000;
const listOf = (item: (index: number) => string, length: number): string =>
  `[${Array.from({ length }, (_, index) => item(index)).join(",")}]`;
const TEXTS = {
  ascii: JSON.stringify("x".repeat(SIZE)),
  "one curly quote": JSON.stringify(`’${"x".repeat(SIZE)}`),
  "an escaped curly quote": `"\\u2019${"x".repeat(SIZE)}"`,
  "empty objects": listOf(() => "{}", SIZE / 3),
  rows: listOf((index) => `{"id":${index},"name":"user number ${index}","tags":["a"]}`, SIZE / 50),
};

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as () => void;

function used(): number {
  collect();
  return getHeapStatistics().used_heap_size;
}

t.test("the estimate is close to what V8 takes", async (t) => {
  const measure = (text: string): number => {
    const before = used();
    const values = Array.from({ length: 20 }, () => JSON.parse(text));
    const encoded = values.map((value) => JSON.stringify(value));
    return (used() - before) / Math.max(values.length, encoded.length);
  };
  for (const [name, text] of Object.entries(TEXTS)) {
    const ratio = heapBytesOf(text) / measure(text);
    t.ok(ratio > 0.7 && ratio < 3, `${name}: the estimate is ${ratio.toFixed(2)} times the real size`);
  }
});

t.test("in a server", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1, hosts: "processes", chaos: true, settings: NO_RESENDS });
  const serving = await serve(cluster);
  const link = await connect(serving.url);
  t.teardown(async () => {
    await link.close();
    await serving.close();
    await cluster.close();
  });
  const url = `${serving.url}/v1/keys/a?deadlineMs=${GENEROUS.deadlineMs}`;
  const how = { method: "PUT", headers: { "content-type": "application/json" } };
  const statusOf = async (body: string): Promise<number> => (await fetch(url, { ...how, body })).status;
  const isLeft = (bytes: number): boolean => {
    try {
      requireMemory(bytes);
      return true;
    } catch {
      return false;
    }
  };

  await t.test("bodies of the same size are refused by what they become", async (t) => {
    const others = new Share();
    t.teardown(() => others.end());
    others.hold(MEMORY_BYTES - 4 * SIZE);
    t.equal(await statusOf(TEXTS.ascii), 200);
    t.equal(await statusOf(TEXTS["one curly quote"]), 503);
    t.equal(await statusOf(TEXTS["empty objects"]), 503);
    others.hold(MEMORY_BYTES - 6 * SIZE);
    t.match(await link.put("a", JSON.parse(TEXTS.ascii)), { outcome: "committed" });
    await t.rejects(link.put("a", JSON.parse(TEXTS["empty objects"])), { code: "overloaded" });
  });

  await t.test("no route holds much more than it has counted", async (t) => {
    const count = 10;
    const ask = (method: string, path: string, body: string): Promise<unknown> =>
      new Promise((resolve, reject) => {
        const sending = request(`${serving.url}/v1/${path}`, { ...how, method }, (answer) => resolve(json(answer)));
        sending.on("error", reject).end(Buffer.from(body));
      });
    const counted = (): number => {
      let bytes = 0;
      while (!isLeft(MEMORY_BYTES - bytes)) bytes += SIZE;
      return bytes;
    };
    for (const value of [TEXTS["one curly quote"], TEXTS.rows]) {
      await cluster.queue("claimed").sendMany(Array.from({ length: count }, () => ({ data: 0 })));
      const { jobs } = (await ask("POST", "tickets", `{"queue":"claimed","limit":${count}}`)) as {
        jobs: { id: string; ticket: string }[];
      };
      const routes: Record<string, (job: (typeof jobs)[number]) => Promise<unknown>> = {
        key: ({ id }) => ask("PUT", `keys/${id}`, value),
        transaction: ({ id }) =>
          ask("POST", "transactions", `{"operations":[{"op":"put","key":"${id}","value":${value}}]}`),
        job: () => ask("POST", "jobs/mails", `{"data":${value}}`),
        "job with an id": ({ id }) => ask("POST", "jobs/mails", `{"id":"job-${id}","data":${value}}`),
        event: ({ id }) => ask("POST", "events", `{"queue":"claimed","id":"${id}","name":"paid","value":${value}}`),
        schedule: ({ id }) => ask("PUT", `schedules/q${id}`, `{"pattern":"0 0 1 1 *","data":${value}}`),
        result: ({ ticket }) => ask("POST", `tickets/${ticket}`, `{"result":${value}}`),
      };
      for (const [name, send] of Object.entries(routes)) {
        await settled(cluster);
        await cluster.pause("c1");
        const before = used();
        let isAnswered = false;
        const answers = Promise.all(jobs.map((job) => send(job).finally(() => (isAnswered = true))));
        await until("all requests count", () => isAnswered || !isLeft(MEMORY_BYTES - jobs.length * heapBytesOf(value)));
        // On a slow machine the requests have made fewer copies by then, or have timed out. Neither fails the test.
        await sleep(200);
        const ratio = (used() - before) / counted();
        t.ok(isAnswered || ratio < 1.8, `${name}: ${ratio.toFixed(2)} times as much`);
        await cluster.resume("c1");
        t.notMatch(JSON.stringify(await answers), /"invalid"/);
      }
    }
  });

  await t.test("the write of a client that has hung up still counts", async (t) => {
    await cluster.pause("n1");
    const leaving = await connect(serving.url);
    const put = request(url, how).on("error", () => undefined);
    put.end(TEXTS.ascii);
    const lost = leaving.put("b", JSON.parse(TEXTS.ascii)).catch(() => undefined);
    await until("both count", () => !isLeft(MEMORY_BYTES - 7 * SIZE));
    put.destroy();
    await Promise.all([leaving.close(), lost]);
    // The server notices the closed connections while it answers these requests.
    for (let round = 0; round < 3; round += 1) await (await fetch(`${serving.url}/v1/nothing`)).text();
    t.notOk(isLeft(MEMORY_BYTES - 7 * SIZE));
    await cluster.resume("n1");
    await until("all memory is free again", () => isLeft(MEMORY_BYTES));
  });
});
