/** Fills a data folder with 100,000 keys and goes on writing, until it is killed: `node hard-end.js CLIENT FOLDER`. */

import { pathToFileURL } from "node:url";
import type * as Client from "../../runtime/client.js";

const [, , client = "", folder = ""] = process.argv;
const KEYS = 100_000;
const AT_ONCE = 200;

// Without its parent, nobody would kill this process, and its writes would slow down every later measurement.
process.on("disconnect", () => process.exit(1));

const { open }: typeof Client = await import(pathToFileURL(client).href);
const cluster = await open({ data: folder });
const value = "v".repeat(98);
for (let first = 0; first < KEYS; first += AT_ONCE) {
  await cluster.transact(
    Array.from({ length: AT_ONCE }, (_, index) => ({ op: "put", key: `key/${first + index}`, value })),
  );
}
let count = 0;
const writer = async () => {
  for (;;) {
    count += 1;
    if (count === 5000) process.send?.("busy");
    await cluster.put(`key/${(count * 7919) % KEYS}`, value);
  }
};
await Promise.all(Array.from({ length: 64 }, writer));
