/** A transaction function that conflicts with its own write through the store is retried, and a warning and its error name that write. */

import { AsyncResource } from "node:async_hooks";
import type { Transaction } from "../../../../runtime/client.js";
import { open } from "../../../fixture.js";
import { contains, t } from "../../../tap.js";

const warnings: string[] = [];
const app = await open({
  temporary: true,
  replicas: 1,
  log: ({ event, says }) => event === "outer-write" && warnings.push(says),
});
t.teardown(() => app.close());

let count = 0;
const rival = AsyncResource.bind((key: string) => app.put(key, ++count));

function run(read: (t: Transaction) => Promise<unknown>, write: () => Promise<unknown>) {
  const work = async (t: Transaction): Promise<void> => {
    await read(t);
    await write();
    t.put("order", "paid");
  };
  return app.transaction(work, { maxAttempts: 3 });
}

t.test("a key, a range and a file are named", async (t) => {
  await app.files.write("report", "first");
  const cases: [subject: string, ...Parameters<typeof run>][] = [
    ['key "balance"', (t) => t.get("balance"), () => app.put("balance", ++count)],
    ['key ["logs",1]', (t) => t.scan({ prefix: ["logs"] }), () => app.collection(["logs"]).put(1, ++count)],
    ['file "report"', (t) => t.files.stat("report"), () => app.files.write("report", String(++count))],
  ];
  for (const [subject, read, write] of cases) {
    const detail = contains(`its own write to the ${subject}`);
    t.match(await run(read, write), { outcome: "aborted", attempts: 3, why: { code: "check-failed", detail } });
    t.match(warnings.splice(0), [detail]);
  }
});

t.test("a conflict with another client is not blamed on a write to another key", async (t) => {
  const write = () => Promise.all([app.put("audit", ++count), rival("balance")]);
  const result = await run((t) => t.get("balance"), write);
  t.match(result, { outcome: "aborted", why: { code: "check-failed" } });
  t.notMatch(JSON.stringify(result), /own write/);
  t.same(warnings, []);
});
