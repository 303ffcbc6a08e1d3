/** A time with a fraction of a millisecond is rounded up in every option. */

import { tokenOf } from "../../../cli/commands/jobs/subcommand.js";
import { durationOf } from "../../../cli/statements/parsing/arguments.js";
import { checkTransaction } from "../../../runtime/validation/transactions.js";
import { open } from "../../fixture.js";
import { t } from "../../tap.js";

const MS = 300_000.25;
const app = await open({ temporary: true, replicas: 1, aborts: "throw" });
t.teardown(() => app.close());

t.test("it is rounded up", async (t) => {
  const puts = [{ ttlMs: 0.25 }, { expiresAt: 1000.25 }].map((life, key) => ({
    op: "put",
    key: [key],
    value: 1,
    ...life,
  }));
  t.match(checkTransaction(puts, { deadlineMs: MS }), {
    operations: [{ ttlMs: 1 }, { expiresAt: 1001 }],
    deadline: { withinMs: 300_001 },
  });
  t.same(
    ["1.5h", "200.25"].map((text) => durationOf(tokenOf(text), "the time")),
    [5_400_000, 201],
  );
});

t.test("keys take it, and their writes keep their order", async (t) => {
  await Promise.all([1, 2, 3, 4, 5].map((value) => app.put("a", value, { ttlMs: MS, deadlineMs: MS })));
  t.equal((await app.get("a", { deadlineMs: MS })).value, 5);
  await app.transaction((t) => t.put("b", 1, { ttlMs: MS }), { id: "b", keepMs: 1000 * MS + 0.5, deadlineMs: MS });
  const request = new Request(`http://127.0.0.1/v1/keys/c?ttlMs=${MS}&deadlineMs=${MS}`, { method: "PUT", body: "1" });
  t.equal((await app.dashboard({ authorize: () => true })(request)).status, 200);
  t.same(await app.keys(), ["a", "b", "c"]);
});

t.test("jobs take it", async (t) => {
  const queue = app.queue<number>("mails");
  await queue.send(1, { id: "mail", deduplicateMs: MS });
  const times = { deadlineMs: MS, leaseMs: MS, keepMs: MS, keepFailedMs: MS, backoffMs: MS };
  const worker = queue.work((job) => job.call("post", () => "sent", { deadlineMs: MS }), {
    ...times,
    rateLimit: { max: 10, perMs: MS },
  });
  t.equal(await queue.result("mail", { deadlineMs: MS }), "sent");
  await worker.close({ deadlineMs: MS });
});
