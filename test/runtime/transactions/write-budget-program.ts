/** Starts more writes than its heap can hold, and reports how they have ended and whether a later write commits. */

import { report } from "../../crash/kill-loop.js";
import { open } from "../../fixture.js";

await using app = await open({ temporary: true, replicas: 1 });
const value = { text: "x".repeat(500_000) };
const slow = app.collection("slow", {
  "~standard": { version: 1, vendor: "test", validate: async (value) => ({ value }) },
});
const small = (key: string) => Array.from({ length: 500 }, (_, at) => ({ op: "del", key: `${key}/${at}` }) as const);
const CALLS: Record<string, number> = { update: 30_000, operations: 2000 };
const KINDS = {
  slow: (key: string) => slow.put(key, value),
  update: (key: string) => app.update(key, () => 1),
  operations: (key: string) => app.transact([...small(key), { op: "put", key, value: 1 }]),
  put: (key: string) => app.put(key, value),
  named: (key: string) => app.put(key, value, { id: key }),
  function: (key: string) => app.transaction((t) => t.put(key, value), { maxAttempts: 2 }),
  send: () => app.send("jobs", value),
  "t.send": () => app.transaction((t) => t.send("jobs", value), { maxAttempts: 1 }),
};
for (const [kind, write] of Object.entries(KINDS)) {
  const results = await Promise.all(
    Array.from({ length: CALLS[kind] ?? 400 }, (_, index) => write(`${kind}/${index}`)),
  );
  const ends = results.map((result) => ("why" in result ? `${result.outcome} ${result.why.code}` : result.outcome));
  const committed = ends.filter((end) => end === "committed").length;
  const stored = kind.endsWith("send") ? committed : await app.count(`${kind}/`);
  const later = await Promise.all(Array.from({ length: 20 }, (_, index) => write(`later/${kind}/${index}`)));
  report({ kind, ends: [...new Set(ends)].sort(), committed, stored, later: later.every((one) => !("why" in one)) });
}
