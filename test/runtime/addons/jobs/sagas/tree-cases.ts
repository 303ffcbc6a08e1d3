/** A saga and its children end as one: the children stop with their parent, end before it is undone, and are compensated once. */

import { until } from "../../../../../cli/terminal/polling.js";
import { retry } from "../../../../../runtime/addons/jobs/inspection.js";
import { jobsIn } from "../../../../../runtime/addons/jobs/jobs.js";
import { headKey, teardownKey } from "../../../../../runtime/addons/jobs/sagas/layout.js";
import { takeTickets } from "../../../../../runtime/addons/jobs/tickets.js";
import { deferred } from "../../../../../runtime/async/deferred.js";
import type { Job } from "../../../../../runtime/client.js";
import { byOldRules } from "./old-rules.js";
import { type Cases, HOUR_MS, type Scene, SKIP } from "./scene.js";

type Handler = (job: Job) => unknown;

/** Runs `children` until the job gets the event "stop", whose value says how its handler ends. */
function stoppable(children: Handler): Handler {
  const stop = async (job: Job) => ((await job.waitFor("stop")) === "fail" ? job.fail("no") : job.cancel("no"));
  return (job) => Promise.race([children(job), stop(job)]);
}

function waysToEnd(s: Scene, handler: Handler): Record<string, (id: string) => Promise<unknown>> {
  const fromInside = (how: string) => (id: string) =>
    s.remote.notify(id, "stop", how).then(() => s.queue.drain(handler));
  return {
    fail: fromInside("fail"),
    "job.cancel": fromInside("cancel"),
    cancel: (id) => s.remote.cancel(id),
    "t.cancel": (id) => s.other.transaction((t) => t.cancel(s.name, id)),
    cancelAll: () => s.remote.cancelAll({ state: "waiting" }),
    remove: (id) => s.remote.remove(id),
    replace: (id) => s.remote.send(null, { id, replace: true, delayMs: HOUR_MS }),
  };
}

/** Delays the next call of a method that has `argument` among its arguments, until `meanwhile` has ended. */
function stall(owner: object, name: string, argument: string, meanwhile: () => Promise<unknown>): void {
  const methods = owner as Record<string, (...args: unknown[]) => unknown>;
  const method = methods[name] as (...args: unknown[]) => unknown;
  methods[name] = async (...args) => {
    if (args.flat().includes(argument)) {
      methods[name] = method;
      await meanwhile();
    }
    return method.apply(owner, args);
  };
}

export const TREE_CASES: Cases = {
  async "no descendant starts or commits after any end of its root"(t, s) {
    const root = stoppable((job) => job.child("middle", s.parts, null));
    for (const [id, end] of Object.entries(waysToEnd(s, root))) {
      await s.queue.send(null, { id });
      await s.queue.drain(root);
      await s.parts.drain((job) => Promise.all([1, 2, 3].map((n) => job.child(`leaf ${n}`, s.leaves, n))));
      const [entered, ended, started] = [[deferred(), deferred()], deferred(), [] as unknown[]];
      const leaf = async (job: Job) => {
        const index = started.push(job.data) - 1;
        // The transaction has not joined the database yet, so it holds no lock while it waits.
        const work: Parameters<Job["step"]>[1] = async (t) => {
          entered[index]?.resolve();
          await ended.promise;
          t.put([s.name, id, index], 1);
        };
        await (index === 0
          ? job.step("act", work, { deadlineMs: 60_000 })
          : job.transaction(work, { deadlineMs: 60_000 }));
      };
      const draining = s.leaves.drain(leaf, { concurrency: 2 });
      await Promise.all(entered.map(({ promise }) => promise));
      await end(id);
      ended.resolve();
      await draining;
      const written = await s.app.read([0, 1, 2].map((index) => [s.name, id, index]));
      t.same([started.length, written.filter(({ value }) => value)], [2, []], id);
      await until(
        "all are cancelled",
        async () => (await s.leaves.counts()).waiting + (await s.parts.counts()).waiting === 0,
      );
    }
    t.match([await s.parts.counts(), await s.leaves.counts()], [{ cancelled: 7 }, { cancelled: 21, done: 0 }]);
  },

  async "children are cancelled although no queue has a worker"(t, s) {
    const root = (job: Job) => job.child("part", s.parts, null, { delayMs: HOUR_MS });
    const { replace, "t.cancel": cancel } = waysToEnd(s, root);
    for (const id of ["a", "b"]) await s.queue.send(null, { id });
    await s.queue.drain(root);
    await s.queue.pause();
    await Promise.all([replace?.("a"), cancel?.("b")]);
    await until("both are cancelled", async () => (await s.parts.counts()).cancelled === 2);
    t.match(await s.get("b"), { steps: [{ state: "failed", error: /cancelled with its parent/ }] });
  },

  async "a claimed descendant does not start if the teardown of its root overtakes its check"(t, s) {
    const middle = (job: Job) => job.child("leaf", s.leaves, null);
    const trees = { child: middle, grandchild: (job: Job) => job.child("middle", s.parts, null) };
    for (const [depth, children] of Object.entries(trees)) {
      const root = stoppable(children);
      const ways = waysToEnd(s, root);
      const laterWays: typeof ways = {
        async "fail, and succeed in a retry"(id) {
          await ways.fail?.(id);
          await s.queue.retry(id);
          await s.queue.drain(() => undefined);
        },
        async "replace and remove"(id) {
          await ways.replace?.(id);
          await ways.remove?.(id);
        },
      };
      for (const [way, end] of Object.entries({ ...ways, ...laterWays })) {
        const id = `${depth} ${way}`;
        let hasEnded = false;
        await s.queue.send(null, { id });
        await s.queue.drain(root);
        await s.parts.drain(middle);
        const overtake = async () => {
          await end(id);
          for (const app of [s.other, s.app]) await jobsIn(app).sagas.catchUp();
          hasEnded = true;
        };
        // A replacement leaves the head as it is, so only the root's job shows that end.
        if (way === "replace and remove") stall(jobsIn(s.app).store.reader, "locate", id, overtake);
        else stall(jobsIn(s.app).keys, "read", headKey({ queue: s.name, id }), overtake);
        // A worker in this process may hear of the cancellation in time, but an HTTP worker depends on the check alone.
        const tickets = await takeTickets(s.app, { queue: s.leaves.name }, new AbortController().signal);
        t.same([hasEnded, tickets], [true, []], id);
      }
    }
  },

  async "any worker finishes a teardown that its process has left, and HTTP workers get no stopped child"(t, s) {
    const root = (job: Job) => Promise.all([job.child("now", s.parts, 1), job.child("later", s.leaves, 2)]);
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(root);
    const { steps = [], sentAt } = await s.get();
    const run = steps[0]?.child?.id.split("-")[2] ?? "";
    const left = { queue: s.name, id: "a", run, sentAt, stops: "all", outcome: "open" };
    await jobsIn(s.app).keys.transaction((t) => t.put(teardownKey(run), left));
    t.same(await takeTickets(s.app, { queue: s.parts.name }, new AbortController().signal), []);
    await s.undone();
    t.match([await s.parts.counts(), await s.leaves.counts()], [{ cancelled: 1 }, { cancelled: 1 }]);
  },

  async "a dead-lettered child can be retried only as long as its root can"(t, s) {
    // A strict root could still begin a fallback, so it would refuse the first retry too.
    const root = byOldRules(async (job: Job) => {
      await job.step("charge", () => 1, s.undo());
      await job.child("middle", s.parts, null);
    });
    const middle = (job: Job) => job.child("leaf", s.leaves, null);
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(root);
    await s.parts.drain(middle);
    const fail = () => s.leaves.drain((job) => job.fail("down"));
    await fail();
    await s.parts.drain(middle);
    t.same([await s.leaves.retryAll(), await fail()], [1, { done: 0, failed: 1 }]);
    await s.queue.drain(root);
    t.same([await s.leaves.retryAll(), await s.parts.retryAll(), await s.undoneSteps()], [0, 0, ["charge"]]);
    const id = (await s.leaves.list())[0]?.id;
    await t.rejects(retry(s.app, s.leaves.name, id), { code: "invalid", message: /its parent has ended/ });
    await s.queue.remove("a");
    t.match([await s.parts.counts(), await s.leaves.counts()], Array(2).fill({ failed: 0, cancelled: 1 }));
  },

  async "a compensation waits for the handlers and the compensations of all descendants"(t, s) {
    const root = async (job: Job) => {
      await job.step("root", () => 1, s.undo());
      await job.child("middle", s.parts, null);
    };
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(root);
    await s.parts.drain((job) => job.child("leaf", s.leaves, null));
    const [started, mayEnd] = [deferred(), deferred()];
    const draining = s.leaves.drain(async (job) => {
      await job.step("leaf", () => 1, s.undo());
      started.resolve();
      await mayEnd.promise;
    });
    await started.promise;
    await s.remote.cancel("a");
    await s.undos.drain((job) => job.fail("down"));
    mayEnd.resolve();
    await draining;
    t.same([await s.undone(), (await s.get()).compensation], [[], "running"], "a dead letter holds up the root");
    await s.undos.retryAll();
    t.same([await s.undoneSteps(), (await s.get()).compensation], [["leaf", "root"], "done"]);
  },

  async "the undo of a child waits for its handler, or for the end of its lease"(t, s) {
    const root = (job: Job) => job.child("part", s.parts, null, s.undo(job.id));
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(root);
    const [started, mayEnd] = [deferred(), deferred()];
    const draining = s.parts.drain(() => started.resolve() ?? mayEnd.promise);
    await started.promise;
    await s.remote.cancel("a");
    t.same(await s.undone(), []);
    mayEnd.resolve();
    await draining;
    t.match(await s.undone(), [{ data: "a" }]);

    await s.queue.send(null, { id: "b" });
    await s.queue.drain(root);
    await takeTickets(s.app, { queue: s.parts.name, deadlineMs: 1 }, new AbortController().signal);
    await s.remote.cancel("b");
    await using _ = s.undos.work(() => undefined);
    await until("it is undone", async () => (await s.get("b")).compensation === "done", 120_000);
  },

  async "the undo of a child runs only if the child has started, and has not undone itself"(t, s) {
    const kinds = ["done", "failed", "suspended", "unstarted", "removed", "undone", "pivot", "nested"];
    const root = (job: Job) =>
      Promise.allSettled(
        kinds.map((kind) =>
          job.child(kind, s.parts, kind, { ...s.undo(kind), delayMs: /unstarted|removed/.test(kind) ? HOUR_MS : 0 }),
        ),
      );
    const part = async (job: Job) => {
      if (job.data === "done") return;
      if (job.data === "failed") job.fail("no");
      if (job.data === "nested") await job.child("inner", s.parts, "undone", s.undo("inner"));
      if (job.data === "pivot") await job.step("ship", () => 1, { pivot: true });
      if (job.data !== "suspended") await job.step("own", () => 1, s.undo(`own of ${job.data}`));
      await job.waitFor("never");
    };
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(root);
    await s.parts.drain(part);
    await s.parts.remove((await s.get()).steps?.[4]?.child?.id ?? "");
    await s.remote.cancel("a");
    const undone = (await s.undone()).map(({ data }) => data);
    t.same(undone.slice(0, 3).sort(), ["own of pivot", "own of undone", "own of undone"]);
    t.same(undone.slice(3), ["pivot", "suspended", "failed", "done"]);
    t.match((await s.get()).steps?.[3], { undo: { state: "dropped" } });
  },

  async "undoIfFailed undoes a call whose failure the handler catches"(t, s) {
    const keys: string[] = [];
    const card = ({ key }: { key: string }) => Promise.reject(new Error(`no answer ${keys.push(key)}`));
    const handler = async (job: Job) => {
      await job.step("reserve", () => 1, s.undo());
      const paying = job.call("card", card, { ...s.undo(), undoIfFailed: true });
      await (job.id === "uncaught" ? paying : paying.catch(() => job.call("wallet", () => 1, s.undo())));
      await job.sleep("replay", HOUR_MS);
    };
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(handler, { ...SKIP, keepMs: 0 });
    t.match(await s.undone(), [{ step: "card", key: keys[0], id: "a" }]);
    await s.queue.send(null, { id: "uncaught" });
    await s.queue.drain(handler);
    t.match(await s.undos.counts(), { waiting: 1 }, "the compensations still run one at a time");
    t.same([await s.undoneSteps(), keys.length], [["card", "reserve"], 2]);
    t.match(await s.get("uncaught"), { compensation: "done", steps: Array(2).fill({ undo: { state: "done" } }) });
  },

  async "a success compensates the calls that have stored no value, after their deadlines"(t, s) {
    const keys: string[] = [];
    const hang = ({ key }: { key: string }) => new Promise(() => keys.push(key));
    const data = "x".repeat(5000);
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(async (job) => {
      await job
        .call("card", hang, { ...s.undo(data), deadlineMs: 100 })
        .catch(() => job.call("wallet", () => 1, s.undo()));
      await job.transaction(() => 1);
    });
    const [card, wallet] = (await s.get()).steps ?? [];
    t.match([card?.undo, wallet?.undo], [{ state: "waiting" }, { state: "dropped" }]);
    t.equal((await s.undos.get(card?.undo?.id ?? ""))?.dueAt, card?.until);
    await s.undos.runAll();
    t.match(await s.undone(), { length: 1, 0: { step: "card", key: keys[0], id: "a", data } });
  },

  async "a call that succeeds in a later attempt is not compensated"(t, s) {
    await s.queue.send(null, { id: "a" });
    const card = (job: Job) => job.call("card", () => job.attempt > 1 || Promise.reject(new Error("503")), s.undo());
    await s.queue.drain(card, { skipDelays: true });
    t.same([(await s.get()).state, await s.undone()], ["done", []]);
  },

  async "each failed call before a pivot is compensated once, however the saga ends"(t, s) {
    for (const [end, count] of [
      ["return", 15],
      ["cancel", 1],
      ["fail", 1],
      ["fail", 3],
    ] as const) {
      const names = Array.from({ length: count }, (_, n) => `card ${n}`);
      const id = `${end}-${count}`;
      await s.queue.send(null, { id });
      const order = async (job: Job): Promise<void> => {
        await Promise.allSettled(names.map((name) => job.call(name, () => Promise.reject(new Error("503")), s.undo())));
        await job.call("wallet", () => 1, s.undo());
        await job.step("ship", () => 1, { pivot: true });
        await job.step("points", () => 1, s.undo());
        if (end !== "return") job[end]("no");
      };
      const settle = async (): Promise<string[]> => {
        await s.queue.drain(order);
        return s.undoneSteps();
      };
      const undone = [...(await settle()), ...(await settle())];
      t.same(undone.sort(), [...names, ...(end === "return" ? [] : ["points"])].sort(), end);
      await s.queue.remove(id);
      t.same(await settle(), []);
    }
  },
};
