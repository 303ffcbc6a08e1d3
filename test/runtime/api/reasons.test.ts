/** Retries and messages depend on the code and the reason of an error, and never on its wording. */

import { Importer } from "../../../cli/commands/import/importer.js";
import { objectsIn } from "../../../cli/commands/import/objects.js";
import { until } from "../../../cli/terminal/polling.js";
import { LEASE_LOST } from "../../../runtime/addons/databases/jobs/job-tables.js";
import { AyesError, isTransient, type Why } from "../../../runtime/api/errors.js";
import { readOnly, STANDBY } from "../../../runtime/participants/read-only.js";
import { defaultDeadlines } from "../../fixture.js";
import { SKIP, startSqlServer } from "../../servers/sql-servers.js";
import { t } from "../../tap.js";

const OPTIONS = { deadlineMs: 120_000, maxAttempts: 3 };

t.test("a reason survives a new wording, and is absent from JSON", async (t) => {
  const reworded = (why: Why): Why => new AyesError("store-away", "other words", { ...why, next: "other advice" }).why;
  const waits = (why: Why): boolean[] => [isTransient(why, "seconds"), isTransient(why, "minutes")];
  t.same(waits(reworded(STANDBY)), [true, true]);
  t.same(waits(reworded(readOnly("for maintenance"))), [false, true]);
  const copied = JSON.parse(JSON.stringify(readOnly("for maintenance")));
  t.same(Object.keys(copied), ["code", "detail", "next"]);
  t.same(waits(copied), [true, true], "the same words without the reason");
});

t.test("a function that aborts with the words of a lost lease keeps its job", async (t) => {
  await using app = await defaultDeadlines.open({ temporary: true, replicas: 1 });
  await app.send("mails", 1);
  const outcomes: string[] = [];
  await app.queue("mails").drain(async (job) => {
    outcomes.push((await job.transaction((tx) => tx.abort(LEASE_LOST))).outcome);
    outcomes.push((await job.transaction((tx) => tx.put("sent", true))).outcome);
  });
  t.same(outcomes, ["aborted", "committed"]);
});

t.test("a transaction that a procedure has partly committed is not retried", { skip: SKIP.MariaDB }, async (t) => {
  const database = await (await startSqlServer(t, "MariaDB")).database();
  await database.query("create table sales (id serial)");
  await database.query("create procedure hasty() begin insert into sales values (); commit; end");
  await using app = await defaultDeadlines.join(
    { db: database.store({}, true) },
    { aborts: "throw", log: () => undefined },
  );
  const selling = app.transaction(async (tx) => (await tx.join("db")).query("call hasty()"), OPTIONS);
  await t.rejects(selling, { code: "abandoned", definite: false, message: /The rest was rolled back/ });
  t.same(await database.query("select id from sales"), [{ id: 1 }]);
});

t.test("an import waits for a database that restarts", { skip: SKIP.PostgreSQL }, async (t) => {
  const server = await startSqlServer(t, "PostgreSQL");
  const database = await server.database();
  await using app = await defaultDeadlines.join({ db: database.store({}, true) }, { log: () => undefined });
  // The first write creates the tables, which can exceed the default deadline on a busy machine.
  t.match(await app.put("ready", true, { deadlineMs: 120_000 }), { outcome: "committed" });
  await server.process.killAll();
  const refusals: string[] = [];
  const transact = (async (...given: Parameters<typeof app.transact>) => {
    const result = await app.transact(...given);
    if (result.outcome !== "committed") refusals.push(result.why.code);
    return result;
  }) as never;
  async function* input(): AsyncGenerator<Uint8Array> {
    yield Buffer.from('{"key":"ann","value":1}\n');
  }
  const importing = new Importer({ writesFrom: () => ({ transact }) } as never, 0)
    .run(objectsIn(input()))
    .catch(String);
  await until("the import has met the outage", () => refusals.length > 0);
  await server.process.restart();
  t.match(await importing, { keys: 1 });
  t.equal(refusals[0], "store-away");
  t.equal((await app.get("ann")).value, 1);
});
