/** Runs the cases of `queue()` in every engine, and checks what does not depend on the engine. */

import { z } from "zod";
import { deferred } from "../../../../runtime/async/deferred.js";
import type { Job, LogEntry, Queue } from "../../../../runtime/client.js";
import { open } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { DATABASES } from "./joined.js";
import { QUEUE_CASES } from "./queue-cases.js";
import { everywhere, type Shared } from "./shops.js";
import { takeWarning } from "./warnings.js";

let queues = 0;

const allCases: Shared = async (t, [app, other], share) => {
  // The cases mostly wait, and each has a queue of its own.
  t.jobs = 4;
  const running = share(Object.entries(QUEUE_CASES)).map(([title, run]) => {
    queues += 1;
    const name = `queue-${queues}.`;
    return t.test(title, (t) => run(t, { app, other, name, queue: app.queue(name), remote: other.queue(name) }));
  });
  await Promise.all(running);
};

everywhere(t, "queues", allCases, DATABASES);

t.test("failed attempts go to the log", async (t) => {
  const entries: LogEntry[] = [];
  await using app = await open({ temporary: true, replicas: 1, log: (entry) => void entries.push(entry) });
  await app.send("mails", 1, { id: "a" });
  await app.queue("mails").drain(() => Promise.reject(new Error("no such address")));
  await app.queue("mails").runAll();
  await app.queue("mails").drain((job) => job.fail("giving up"));
  t.match(
    entries.filter(({ event }) => event.startsWith("job")),
    [
      {
        level: "warn",
        event: "job-failed",
        queue: "mails",
        job: "a",
        attempt: 1,
        outcome: "retry",
        says: /will be retried.*no such address/,
      },
      { event: "job-failed", outcome: "dead-letter" },
    ],
  );
  t.match(await takeWarning("job a of queue mails"), /no such address/);
});

t.test("the store's close has a deadline too, and ends the wait for results", async (t) => {
  const data = temporaryFolder(t);
  const app = await open({ data, replicas: 1, aborts: "throw" });
  const started = deferred();
  const id = await app.queue("mails").send(1);
  const refusal = t.rejects(app.queue("mails").result(id), { code: "closed" });
  app.work("mails", () => new Promise(() => started.resolve()));
  await started.promise;
  const unlimited = app.close("SIGTERM" as never);
  await Promise.all([app.close({ deadlineMs: 0 }), unlimited]);
  await refusal;
  await using again = await open({ data });
  t.match(await again.queue("mails").get(id), { state: "waiting", attempt: 0 });
});

t.test("types and mistakes", async (t) => {
  await using app = await open({ temporary: true, replicas: 1, aborts: "throw" });
  const mails = app.queue<{ order: number }>("mails");
  const anyStore: Queue<{ order: number }> = mails;
  const handler = (job: Job<{ order: number }>) => job.data.order;
  const id: string = await mails.send({ order: 7 });
  await anyStore.drain(handler);
  t.equal(await mails.result<number>(id), 7);
  // @ts-expect-error: the data must have the type of the queue.
  await app.transaction((t) => t.send(mails, { order: "7" }));

  const slow = app.queue(
    "slow",
    z.number().refine(async (number) => number > 0),
  );
  await t.rejects(slow.send(-1), { code: "invalid" });
  await t.rejects(
    app.transaction((t) => t.send(slow, -1)),
    { code: "invalid" },
  );
  t.match(await slow.counts(), { waiting: 0 });

  const data = { order: 7 };
  const refused: [() => unknown, RegExp][] = [
    [() => app.queue("a b"), /name of a queue/],
    [() => app.queue("a", {} as never), /Standard Schema/],
    [() => app.queue("a", z.string().optional()).send(undefined), /received null/],
    [() => mails.send(data, { replace: true }), /requires the option id/],
    [() => mails.send(data, { priority: 0.5 }), /priority/],
    [() => mails.send(data, { transaction: {} }), /join/],
    [() => app.transaction((t) => t.send(mails, data, { transaction: {} } as never)), /does not take the option/],
    [() => app.transaction(() => mails.cancel(id)), /cannot be nested/],
    [() => mails.drain(handler, { rateLimit: { max: 1 } as never }), /rateLimit.perMs/],
    [() => mails.drain(handler, { leaseMs: 1 }), /leaseMs/],
    [() => mails.list({ state: "gone" as never }), /state/],
    [() => mails.list({ offset: 1 }), /requires the option state/],
    [() => mails.unschedule("eu" as never), /must be an object/],
    [() => app.close({ deadlineMs: -1 }), /deadlineMs/],
  ];
  for (const [call, message] of refused)
    await t.rejects(async () => call(), { code: "invalid", message }, String(message));
});

t.test("a list without a limit is never cut off", async (t) => {
  const app = await open({ temporary: true, replicas: 1, aborts: "throw" });
  t.teardown(() => app.close());
  const queue = app.queue("many");
  const refusal = { code: "too-large", message: /more than 10,000 jobs of queue many/ };
  for (const _ of Array(10)) await queue.sendMany(Array.from({ length: 1000 }, () => ({ data: null })));
  t.equal((await queue.list()).length, 10_000);
  const id = await queue.send(null);
  await t.rejects(queue.list(), refusal);
  await queue.cancel(id);
  await t.rejects(queue.list(), refusal, "the limit holds for all states together");
});
