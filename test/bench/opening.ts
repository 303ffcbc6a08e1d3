/** How long `open` takes until the first answer, for stores of different sizes in turn. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Operation, open } from "../../runtime/client.js";
import type { Row } from "./applications.js";
import { median } from "./median.js";

const SIZES = [10_000, 100_000, 1_000_000];
const AT_ONCE = 1000;
const MOST_MS = 1000;
const VALUE = "v".repeat(98);

export async function openingRows(rounds: number): Promise<Row[]> {
  const home = mkdtempSync(join(tmpdir(), "ayes-opening-"));
  try {
    const stores = SIZES.map((keys) => ({ keys, data: join(home, String(keys)), took: [] as number[] }));
    for (const { data, keys } of stores) await fill(data, keys);
    for (let round = 0; round < rounds; round += 1) {
      for (const { data, took } of stores) took.push(await openingMs(data));
    }
    return stores.map(({ keys, took }) => {
      const [name, value] = [`opening ${keys.toLocaleString("en")} keys, ms`, median(took)];
      return { name, value, bound: `<= ${MOST_MS}`, holds: value <= MOST_MS, of: "" };
    });
  } finally {
    rmSync(home, { recursive: true });
  }
}

async function fill(data: string, keys: number): Promise<void> {
  await using cluster = await open({ data, aborts: "throw" });
  for (let first = 0; first < keys; first += AT_ONCE) {
    const put = (_: unknown, index: number): Operation => ({ op: "put", key: `key/${first + index}`, value: VALUE });
    await cluster.transact(Array.from({ length: AT_ONCE }, put));
  }
}

async function openingMs(data: string): Promise<number> {
  const start = performance.now();
  await using cluster = await open({ data });
  await cluster.get("key/0");
  return performance.now() - start;
}
