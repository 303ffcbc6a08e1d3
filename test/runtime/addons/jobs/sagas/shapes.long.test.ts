/** What one retry reopens, for each shape of a handler whose saga has begun by the old rules. These cases do not depend on the engine. */

import { setImmediate } from "node:timers/promises";
import type { Job } from "../../../../../runtime/client.js";
import { open } from "../../../../fixture.js";
import { gateSample } from "../../../../sample.js";
import { t } from "../../../../tap.js";
import "../warnings.js";
import { byOldRules } from "./old-rules.js";
import { Scene } from "./scene.js";

/** `part` sends a child. During the outage, the children whose names end with "!" fail. They end in the order of their names. */
type Tools = { job: Job; part(name: string): Promise<unknown>; step(name: string): Promise<unknown> };
type Handler = (tools: Tools) => Promise<unknown>;

const FILES = ["a!", "b", "c!", "d"];
const app = await open({ temporary: true, replicas: 1 });
t.teardown(() => app.close());

class Outage extends Scene {
  isDown = true;
  /** The steps and children that have succeeded since the end of the outage. */
  readonly repeated: string[] = [];
  readonly #handler: Handler;

  constructor(handler: Handler) {
    super([app, app]);
    this.#handler = handler;
  }

  handle(job: Job): Promise<unknown> {
    const part = (name: string) => job.child(name, this.parts, name, { priority: -name.charCodeAt(0) });
    return this.#handler({ job, part, step: (name) => job.call(name, () => this.#act(name)) });
  }

  async settle(): Promise<void> {
    do
      await this.queue.drain(
        byOldRules((job) => this.handle(job)),
        { maxAttempts: 1 },
      );
    while (await this.runParts());
  }

  async runParts(): Promise<boolean> {
    const run = ({ data }: Job) => this.#act(String(data));
    const { done, failed } = await this.parts.drain(run, { concurrency: 1, maxAttempts: 1 });
    return done + failed > 0;
  }

  async #act(name: string): Promise<string> {
    if (this.isDown && name.endsWith("!")) throw new Error("status 503");
    if (!this.isDown) this.repeated.push(name);
    // Children that end in the same millisecond would have no certain order.
    for (const now = Date.now(); Date.now() <= now + 1;) await setImmediate();
    return name;
  }
}

async function failed(handler: Handler): Promise<Outage> {
  const s = new Outage(handler);
  await s.queue.send(FILES, { id: "a" });
  await s.settle();
  s.isDown = false;
  return s;
}

function repairs(title: string, repeated: string[], handler: Handler, reopen: string[] = []): void {
  t.test(title, async (t) => {
    const s = await failed(handler);
    t.equal(await s.queue.retry("a", { reopen }), true);
    await s.settle();
    t.same([(await s.get()).state, s.repeated.sort()], ["done", repeated]);
  });
}

async function cleanUp({ step }: Tools): Promise<void> {
  await step("mark");
  await step("tell");
}

async function convertAll({ part, step }: Tools, names: string[] = FILES): Promise<unknown[]> {
  const ends = await Promise.allSettled(names.map((name) => part(name).then(() => step(`save ${name}`))));
  return ends.flatMap((end) => (end.status === "rejected" ? [end.reason] : []));
}

const ENDINGS: Record<string, (error: unknown, job: Job) => unknown> = {
  rethrown: (error) => Promise.reject(error),
  "wrapped twice": (cause) => Promise.reject(new Error("outer", { cause: new Error("inner", { cause }) })),
  "given to job.fail": (error, job) => job.fail(error),
};
for (const [how, end] of gateSample(Object.entries(ENDINGS))) {
  t.test(`clean-up handles no failure, if the error is ${how}`, async (t) => {
    const s = await failed((tools) =>
      Promise.all(["a!", "b!", "c!"].map(tools.part)).catch((error) =>
        cleanUp(tools).then(() => end(error, tools.job)),
      ),
    );
    t.equal(await s.parts.retryAll(), 3);
    await s.queue.retry("a");
    await s.settle();
    t.same([(await s.get()).state, s.repeated], ["done", ["a!", "b!", "c!"]]);
  });
}

repairs(
  "reopen repairs failures that the steps of other branches have followed",
  ["a!", "c!", "save a!", "save c!"],
  async (tools) => {
    const failures = await convertAll(tools);
    if (failures.length > 0) tools.job.fail(`${failures.length} files have failed`);
  },
  ["a!", "c!"],
);

repairs(
  "an aggregate that is thrown after clean-up needs no reopen",
  ["a!", "c!", "save a!", "save c!"],
  async (tools) => {
    const failures = await convertAll(tools);
    await cleanUp(tools);
    if (failures.length > 0) throw new AggregateError(failures);
  },
);

repairs(
  "a failure that surfaces after the retry is reopened too",
  ["a!", "c!", "save a!", "save c!"],
  async (tools) => {
    const failures = await convertAll(tools);
    await cleanUp(tools);
    if (failures.length > 0) throw failures[0];
  },
);

repairs("a fallback that other work delays keeps its failure", ["c!", "save c!"], async (tools) => {
  const card = tools.part("a!").catch(() => setImmediate().then(() => tools.step("wallet")));
  const [failures] = await Promise.all([convertAll(tools, ["c!", "d"]), card]);
  if (failures.length > 0) throw new AggregateError(failures);
});

repairs("so does a fallback that learns of the failure through a variable", ["c!"], async ({ job, part, step }) => {
  let isPaid = true;
  await Promise.all([part("a!").catch(() => (isPaid = false)), part("b")]);
  if (!isPaid) await step("wallet");
  await part("c!").catch(() => job.fail("not shipped"));
});

repairs("so does a fallback that runs during the clean-up of another failure", ["a!"], async (tools) => {
  let wallet: Promise<unknown> | undefined;
  const card = Promise.allSettled([tools.part("b!"), tools.part("c")]).then(([{ status }]) => {
    wallet = status === "rejected" ? tools.step("wallet") : undefined;
  });
  await tools.part("a!").finally(() => card.then(() => wallet));
});

repairs("so does the loser of a race", ["c!"], async ({ job, part, step }) => {
  await step(`book ${await Promise.any([part("a!"), part("b")])}`);
  await part("c!").catch(() => job.fail("not shipped"));
});

repairs("so does a failure that is only reported with a later one", ["b!"], async ({ part, step }) => {
  const errors: unknown[] = [];
  await part("a!").catch((error) => errors.push(error) && step("wallet"));
  await part("b!").catch((error) => Promise.reject(new AggregateError([...errors, error])));
});

for (const names of [FILES, ["a!", "b", "c!"]]) {
  repairs(`a loop over ${names} that throws its errors at the end is repaired`, ["a!", "c!"], async ({ part }) => {
    const errors: unknown[] = [];
    for (const name of names) await part(name).catch((error) => errors.push(error));
    if (errors.length > 0) throw new AggregateError(errors);
  });
}

t.test("one retry reopens each step once, if the outage lasts", async (t) => {
  const s = await failed(async (tools) => {
    const errors: unknown[] = [];
    await Promise.all(["a!", "b!"].map((name) => tools.part(name).catch((error) => errors.push(error))));
    await cleanUp(tools);
    throw errors[0];
  });
  s.isDown = true;
  await s.queue.retry("a");
  await s.settle();
  const failures = (await s.parts.list({ state: "failed" })).map(({ errors }) => errors?.length);
  t.same([(await s.get()).state, failures], ["failed", [2, 2]]);
});

t.test("a fallback keeps its failure, although a later attempt ends just before it", async (t) => {
  let round = 0;
  const s = await failed(async ({ job, part, step }) => {
    await part("a!").catch(async () => {
      if (round === 1) await Promise.allSettled([(async () => job.fail("closed today"))()]);
      await step("wallet");
    });
    if (round === 0) job.fail("out of stock");
  });
  for (round of [1, 2]) {
    await s.queue.retry("a");
    await s.settle();
  }
  t.same([(await s.get()).state, s.repeated], ["done", []]);
});

t.test("a retry that has changed nothing is not repeated", async (t) => {
  const s = await failed(async (tools) => {
    const failures = await convertAll(tools);
    await tools.step("summary");
    if (failures.length > 0) tools.job.fail(`${failures.length} files have failed`);
  });
  t.equal(await s.queue.retry("a"), true);
  await s.settle();
  await t.rejects(s.queue.retry("a"), { code: "invalid", message: /reopen: \["a!","c!"\]/ });
  t.same([(await s.get()).state, s.repeated], ["failed", []]);
});
