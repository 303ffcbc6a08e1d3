/** The budget for requests counts what their values take in the heap, and counts them until their transactions have ended. */

import { request } from "node:http";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { until } from "../../../../cli/terminal/polling.js";
import { heapBytesOf } from "../../../../runtime/server/http/protocol/costly-json.js";
import { MEMORY_BYTES, requireMemory, Share } from "../../../../runtime/server/http/protocol/memory.js";
import { connect, GENEROUS, NO_RESENDS, open, serve } from "../../../fixture.js";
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

t.test("the estimate is close to what V8 takes", async (t) => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const used = (): number => {
    collect();
    return getHeapStatistics().used_heap_size;
  };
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
