/** How the message of an error is composed from its facts, its outcome and its advice. */

import { rmSync } from "node:fs";
import { createPool } from "mysql2/promise";
import { Client, Pool } from "pg";
import { ERRORS, type ErrorCode } from "../../../runtime/api/error-codes.js";
import { AyesError, because, completeMessage, explain, type Why, withoutAdvice } from "../../../runtime/api/errors.js";
import { mysql, postgres } from "../../../runtime/client.js";
import { connect, join, open } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

const aborted = (why: Why) => AyesError.ofResult({ outcome: "aborted", txn: "T1", why }).message;
const unknown = (why: Why) => AyesError.ofResult({ outcome: "unknown", txn: "T1", why }).message;

t.test("an aborted transaction says what happened, that nothing was written, and what to do", async (t) => {
  t.equal(
    aborted({ code: "store-away", detail: 'database "orders" did not respond within 5000 ms' }),
    'database "orders" did not respond within 5000 ms. Nothing was written. Check that it is reachable at the configured address, and that its pool has a free connection.',
  );
  t.equal(
    aborted({ code: "conflict", key: "a", node: "n1", winner: "T2" }),
    'the transaction conflicted with another transaction (key "a", at n1, held by transaction T2). Nothing was written. Try again.',
  );
  t.match(
    aborted({ code: "vetoed", detail: "Too late." }),
    /^a validator rejected the transaction: Too late\. Nothing/,
  );
  t.match(
    aborted({ code: "abandoned", next: "t.join() it first" }),
    /\. Nothing was written\. t\.join\(\) it first\.$/,
  );
  t.equal(aborted({ code: "declined", detail: "sold out" }), "sold out");
});

t.test("a message does not deny a write that may have happened, and explains a requested no vote", async (t) => {
  const slipped = aborted({
    code: "abandoned",
    detail: "earlier statements may have been committed",
    ...because("ended-early"),
  });
  t.match(slipped, /^earlier statements may have been committed\. The rest was rolled back\./);
  t.match(aborted({ code: "vetoed", detail: "no-next", node: "n2" }), /told to vote no once.*is not affected\.$/);
});

t.test("a beginner's mistake is answered with what to write instead", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  await t.rejects(cluster.put("a", 1, { ttl: 5 } as never), { message: /"ttl" in the options\. Did you mean ttlMs\?/ });
  await t.rejects(cluster.put("a", { at: new Date() } as never), {
    message: /^value\.at is an instance of Date.*toISOString/,
  });
  await t.rejects(join(postgres(new Pool()) as never), {
    message: /needs a name.*\{ db: postgres\(pool\) \}/,
  });
  t.throws(() => postgres(new Client() as never), { message: /takes a pg Pool.*, not an instance of Client$/ });
  t.throws(() => postgres("postgres://a:secret@h" as never), { message: /, not a string$/ });
});

t.test("the status of a replica whose folder is missing advises putting it back before a repair", async (t) => {
  const data = temporaryFolder(t);
  await (await open({ data, replicas: 2 })).close();
  rmSync(`${data}/nodes/n2`, { recursive: true });
  await using cluster = await open({ data });
  const { nodes } = await cluster.status();
  t.match(
    nodes.find(({ id }) => id === "n2"),
    { state: "gave-up", next: /^put the folder of n2 back if you have it\. Otherwise run `ayes repair n2`/ },
  );
});

t.test("a database whose socket file is missing is unavailable, not misconfigured", async (t) => {
  const socket = temporaryFolder(t);
  const pools = [new Pool({ host: socket }), createPool({ socketPath: `${socket}/none` })] as const;
  t.teardown(() => Promise.all(pools.map((pool) => pool.end())));
  for (const db of [postgres(pools[0]), mysql(pools[1])]) {
    await t.rejects(join({ db }), { code: "store-away", message: /^database "db" .*ENOENT/ });
  }
});

t.test("the advice fits the outcome, whichever outcome the code usually has", async (t) => {
  t.equal(
    unknown({ code: "store-away", detail: "the connection was lost" }),
    "the connection was lost. The outcome of transaction T1 is unknown. Look up the outcome by the transaction id before you retry.",
  );
  t.equal(
    aborted({ code: "cancelled" }),
    "the call was cancelled by its AbortSignal. Nothing was written. It is safe to try again.",
  );
});

t.test("an error that is wrapped again repeats nothing", async (t) => {
  for (const code of Object.keys(ERRORS) as ErrorCode[]) {
    for (const about of [{}, { key: "a", node: "n1" }, { next: "do this" }]) {
      const first = new AyesError(code, "it failed", about);
      completeMessage(first);
      const second = new AyesError(code, first.message, about);
      completeMessage(second);
      completeMessage(second);
      t.equal(second.message, first.message, code);
      t.equal(explain(second.why), explain(first.why), code);
    }
  }
});

t.test("an error that reaches the application has advice, in its message and in its stack", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  await t.rejects(cluster.get(""), { message: /^the key must not be empty$/ }, "bad input needs none");
  await cluster.close();
  const error = (await cluster.get("a").catch((error: unknown) => error)) as AyesError;
  t.equal(error.message, "the cluster or connection is closed. Open, connect or join again");
  t.ok(error.stack?.startsWith(`AyesError: ${error.message}\n`));
  t.equal(withoutAdvice(error), "the cluster or connection is closed");
  await t.rejects(connect("no URL"), { code: "invalid" });
});

t.test("an application that has frozen its error still gets it back", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  const frozen = Object.freeze(new AyesError("not-found"));
  const work = () => Promise.reject(frozen);
  t.equal(await cluster.transaction(work).catch((error: unknown) => error), frozen);
});
