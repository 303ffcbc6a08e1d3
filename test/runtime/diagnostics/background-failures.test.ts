/** A cluster logs a background task that keeps failing, and an option that is empty by mistake. */

import { until } from "../../../cli/terminal/polling.js";
import type { LogEntry } from "../../../runtime/client.js";
import { open } from "../../fixture.js";
import { contains, t } from "../../tap.js";

t.test("expired keys that cannot be removed are logged", async (t) => {
  const entries: LogEntry[] = [];
  const cluster = await open({ temporary: true, replicas: 1, chaos: true, log: (entry) => void entries.push(entry) });
  t.teardown(() => cluster.close());
  // A key that expires soon keeps the loop running. If it is removed before the crash, the next key takes its place.
  const operations = Array.from(
    { length: 60 },
    (_, index) => ({ op: "put", key: `session-${index}`, value: 1, ttlMs: 1000 * (index + 1) }) as const,
  );
  await cluster.transact(operations);
  await cluster.crash("n1", { restart: false });
  const failures = (): LogEntry[] => entries.filter(({ event }) => event === "background-failed");
  await until("the failure is logged", () => failures().length > 0);
  t.match(failures(), [{ level: "warn", says: /^expired keys cannot be removed: / }]);
  t.notMatch(failures()[0]?.says, contains("session-"), "the log contains no keys");
});
