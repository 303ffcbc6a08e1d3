/** A program that ends by `process.exit` while its cluster, in threads, writes as much as it can. */

import type { Operation } from "../../../runtime/api/operations.js";
import { defaultDeadlines } from "../../fixture.js";

const [data = ""] = process.argv.slice(2);
if (data === "") process.exit(0); // Started by somebody who takes it for a test.

const [KEYS, WRITERS] = [1000, 8];

const cluster = await defaultDeadlines.open({ data, replicas: 3 });
const temporary = await defaultDeadlines.open({ temporary: true, replicas: 1 });
process.stdout.write(`${(await temporary.status()).data}\n`);
await cluster.put("before", 1);

async function write(writer: number): Promise<void> {
  for (let value = 0; ; value += 1) {
    const operations = Array.from({ length: KEYS }, (_, key): Operation => {
      return { op: "put", key: `${writer}/${key}`, value };
    });
    await cluster.transact(operations);
  }
}
for (let writer = 0; writer < WRITERS; writer += 1) void write(writer);
setTimeout(() => process.exit(7), 300 + Math.random() * 300);
