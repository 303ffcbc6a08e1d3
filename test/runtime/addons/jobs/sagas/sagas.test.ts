/** Runs the cases of sagas in every engine, and checks what does not depend on the engine. */

import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { failTicket, finishTicket, takeTickets } from "../../../../../runtime/addons/jobs/tickets.js";
import { LIMITS } from "../../../../../runtime/api/limits.js";
import type { Job } from "../../../../../runtime/client.js";
import { open } from "../../../../fixture.js";
import { t } from "../../../../tap.js";
import { DATABASES } from "../joined.js";
import { everywhere, type Shared } from "../shops.js";
import { takeWarning } from "../warnings.js";
import { Scene } from "./scene.js";
import { STEP_CASES } from "./step-cases.js";
import { UNDO_CASES } from "./undo-cases.js";
import { WAIT_CASES } from "./wait-cases.js";

const allCases: Shared = async (t, programs, share) => {
  t.jobs = 3;
  const cases = share(Object.entries({ ...STEP_CASES, ...UNDO_CASES, ...WAIT_CASES }));
  await Promise.all(cases.map(([title, run]) => t.test(title, (t) => run(t, new Scene(programs)))));
};

everywhere(t, "sagas", allCases, DATABASES);

t.test("mistakes and limits", async (t) => {
  await using app = await open({ temporary: true, replicas: 1, aborts: "throw" });
  const queue = app.queue("sagas");
  const typed = app.queue("typed", z.number());
  const none = () => undefined;
  await queue.send(null, { id: "a" });
  await queue.drain(
    async (job) => {
      const refused: [Promise<unknown>, RegExp][] = [
        [job.step("", none), /name of a step/],
        [job.step("a", 1 as never), /must be a function/],
        [job.step("b", none, { id: "x" } as never), /id/],
        [job.step("c", none, { undo: none as never }), /not a function/],
        [job.step("d", none, { undo: { queue: typed, data: "7" } }), /queue typed/],
        [job.call("e", none, { deadlineMs: 0 }), /deadlineMs/],
        [job.sleep("f", "1h" as never), /duration/],
        [job.waitFor("g", { timeout: 1 } as never), /timeoutMs/],
        [job.call("i", none, { retry: { maxAttempts: 0 } }), /maxAttempts/],
        [job.step("j", none, { pivot: 1 as never }), /pivot/],
        [job.child("k", queue, null, { id: "x" } as never), /option id/],
        [job.child("l", typed, "7" as never), /queue typed/],
        [queue.notify("a", ""), /name of an event/],
        [queue.notify("a", "h", 1, { transaction: {} }), /join/],
      ];
      await Promise.all(
        refused.map(([call, message]) => t.rejects(call, { code: "invalid", message }, String(message))),
      );
      await job.call("changes", none);
      throw new Error("deploy");
    },
    { maxAttempts: 1 },
  );
  await queue.retry("a");
  await queue.drain((job) => t.rejects(job.sleep("changes", 1), { message: /stored as a call.*new name/ }));

  await queue.notify("full", "one", "x".repeat(600_000));
  await t.rejects(queue.notify("full", "two", "x".repeat(600_000)), {
    code: "too-large",
    message: /has not taken yet/,
  });

  await queue.send(null, { id: "unawaited" });
  await queue.drain((job) => {
    void job.call("lost", () => Promise.reject(new Error("nobody awaits this")));
    return sleep(100);
  });
  t.match(await takeWarning("job unawaited of queue sagas"), /nobody awaits this/);

  await queue.send(null, { id: "many", priority: 1 });
  const many = async (job: Job) => {
    const names = Array.from({ length: LIMITS.steps }, (_, index) => `${index}`);
    await Promise.all(names.map((name, index) => (index % 10 === 0 ? job.call(name, none) : job.step(name, none))));
    await t.rejects(job.step("more", none), { code: "too-large", message: /limit of 1000 steps/ });
  };
  await queue.cancel("unawaited");
  await queue.drain(many);
  t.equal((await queue.get("many"))?.steps?.length, LIMITS.steps);
});

t.test("a worker in another language can run compensations", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });
  const s = new Scene([app, app]);
  await s.queue.send(null, { id: "a" });
  await s.queue.drain(async (job) => {
    for (const name of ["first", "second"]) await job.step(name, () => name, s.undo());
    job.fail("no");
  });
  const claim = () => takeTickets(app, { queue: s.undos.name, limit: 5 }, new AbortController().signal);
  const second = await claim();
  t.match(second, { length: 1, 0: { undoing: { step: "second", result: "second" } } });
  await finishTicket(app, second[0]?.ticket ?? "");
  await failTicket(app, (await claim())[0]?.ticket ?? "", "down", false);
  t.match(await s.get(), {
    compensation: "blocked",
    steps: [{ undo: { state: "failed" } }, { undo: { state: "done" } }],
  });
});
