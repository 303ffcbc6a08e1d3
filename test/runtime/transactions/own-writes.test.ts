/** Pages of scans in a transaction function that has written in their range, compared with a plain list. */

import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { Json } from "../../../runtime/api/operations.js";
import type { ScanPage, ScanQuery } from "../../../runtime/api/reads.js";
import type { Transaction } from "../../../runtime/api/transactions.js";
import { connect, open, serve } from "../../fixture.js";
import { nextRandom } from "../../random.js";
import { sample } from "../../sample.js";
import { t } from "../../tap.js";

const ROUNDS = 40;

const cluster = await open({ temporary: true, replicas: 1 });
const serving = await serve(cluster);
const link = await connect(serving.url);
t.teardown(async () => {
  await link.close();
  await serving.close();
  await cluster.close();
});

const upTo = (most: number) => Math.floor(nextRandom() * most);
const someKey = () => `job/${String(upTo(40)).padStart(2, "0")}`;

/** The same in the transaction and in the list. */
function write(t: Transaction, list: Map<string, number>): void {
  const key = someKey();
  const chosen = upTo(3);
  if (chosen === 0) {
    t.put(key, 100);
    list.set(key, 100);
  } else if (chosen === 1) {
    t.del(key);
    list.delete(key);
  } else {
    t.add(key, 7);
    list.set(key, (list.get(key) ?? 0) + 7);
  }
}

function someScan(): ScanQuery {
  const how = { limit: 1 + upTo(7), reverse: upTo(2) === 1 };
  if (upTo(2) === 0) return { prefix: "job/", ...how };
  const [start, end] = [someKey(), someKey()].sort();
  return { start, end, ...how };
}

async function pagesOf(t: Transaction, query: ScanQuery): Promise<[string, Json][][]> {
  const pages: [string, Json][][] = [];
  for (let rest: ScanQuery | undefined = query; rest;) {
    const page: ScanPage = await t.scan(rest);
    pages.push(page.entries.map(({ key, value }) => [String(key), value as Json]));
    rest = page.next;
  }
  return pages;
}

function expected(list: Map<string, number>, { start = "job/", end = "job0", reverse }: ScanQuery): [string, number][] {
  const found = [...list].filter(([key]) => key >= String(start) && key < String(end)).sort();
  return reverse ? found.reverse() : found;
}

async function play(client: ReturningCluster): Promise<string[]> {
  const stored = new Map(Array.from({ length: upTo(30) }, (_, value) => [someKey(), value] as const));
  await cluster.transaction(async (t) => {
    for await (const { key } of t.scanAll({ prefix: "job/" })) t.del(key);
    for (const [key, value] of stored) t.put(key, value);
  });
  const wrong: string[] = [];
  await client.transaction(async (t) => {
    const list = new Map(stored);
    for (let step = 0; step < 4; step += 1) {
      for (let count = upTo(12); count > 0; count -= 1) write(t, list);
      const query = someScan();
      const pages = await pagesOf(t, query);
      const [seen, right] = [JSON.stringify(pages.flat()), JSON.stringify(expected(list, query))];
      if (seen !== right) wrong.push(`${JSON.stringify(query)}: ${seen}, right: ${right}`);
      if (pages.some((page) => page.length > Number(query.limit))) wrong.push(`${JSON.stringify(query)}: a long page`);
      if (pages.slice(0, -1).some((page) => page.length === 0)) wrong.push(`${JSON.stringify(query)}: an empty page`);
    }
  });
  return wrong;
}

for (const [way, client] of sample(Object.entries({ embedded: cluster, linked: link }), { first: 1 })) {
  t.test(`${way}: pages are as long as was asked for at most, and together they are all there is`, async (t) => {
    for (let round = 0; round < ROUNDS; round += 1) {
      const wrong = await play(client);
      if (wrong.length > 0) t.same(wrong, []);
    }
    t.pass(`${ROUNDS} rounds`);
  });
}

t.test("values of a scan have the type that was asked for", async (t) => {
  await cluster.transact([1, 2, 3].map((value) => ({ op: "put", key: `typed/${value}`, value })));
  let sum = 0;
  for await (const { value } of cluster.scanAll<number>({ prefix: "typed/" })) sum += value;
  await link.transaction(async (t) => {
    for await (const { value } of t.scanAll<number>({ prefix: "typed/" })) sum += value;
  });
  t.equal(sum, 12);
});
