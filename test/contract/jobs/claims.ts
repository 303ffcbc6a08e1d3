/** The rules for sending and claiming: order, priorities, delays, ids, groups and limits. */

import { setTimeout as sleep } from "node:timers/promises";
import { poll, until } from "../../../cli/terminal/polling.js";
import type { ClaimedJob } from "../../../runtime/addons/jobs/job-store.js";
import { timeLimit } from "../../limits.js";
import type { FlatStore } from "./flat-store.js";
import { dataOf, HOUR_MS, numbers, type Rules } from "./scene.js";

export const CLAIM_RULES: Rules = {
  "jobs are claimed once, oldest first, with their data": async (t, s) => {
    const all = [
      null,
      "naïve 🍕 \u0000 \\ ' ? $1",
      { list: [1.5, true] },
      "x".repeat(200_000),
      new Uint8Array([0, 255, 1]),
    ];
    const ids: string[] = [];
    for (const data of all) ids.push(await s.send(data));
    const jobs = [...(await s.claim({ limit: 2 })), ...(await s.claim({}, s.other))];
    t.strictSame(dataOf(jobs), all);
    t.match(
      jobs,
      ids.map((id) => ({ queue: s.queue, id, attempt: 1, crashes: 0, isSuspect: false, lease: /^[\w.-]+$/ })),
    );
    const idle = await s.request();
    t.match(idle, { jobs: { length: 0 }, isWithheld: false });
    t.ok(idle.nextMs > 0);
  },

  "competing processes claim each job once": async (t, s) => {
    await Promise.all(numbers(150).map((number) => s.send(number)));
    const seen: unknown[] = [];
    const inTime = timeLimit("no job is left");
    const work = async (store: FlatStore): Promise<void> => {
      for (let isIdle = false; !isIdle && inTime();) {
        const { jobs, isWithheld } = await s.request({}, store);
        seen.push(...dataOf(jobs));
        await s.complete(...jobs);
        isIdle = jobs.length === 0 && !isWithheld;
      }
    };
    await Promise.all([s.store, s.other, s.other].map(work));
    t.strictSame(
      seen.sort((left, right) => Number(left) - Number(right)),
      numbers(150),
    );
    t.strictSame(await s.counts(), { done: 150 });
  },

  "a job exists exactly if its transaction commits": async (t, s) => {
    const absent = { key: s.queue, is: "exists" } as const;
    t.match(await s.write([s.sending("no")], (tx) => tx.check(absent)), { outcome: "aborted" });
    t.match(await s.write([s.sending("a"), s.sending("b")], (tx) => tx.put(s.queue, 1)), { outcome: "committed" });
    t.strictSame(await s.drain(), ["a", "b"]);
  },

  "higher priorities come first, also among delayed jobs that are due": async (t, s) => {
    for (const priority of [0, -(2 ** 31), 5, 2 ** 31 - 1, -1]) await s.send(priority, { priority });
    await s.send("5 again", { priority: 5 });
    await s.send("7 was due", { priority: 7, at: Date.now() - 1000 });
    await s.send("9 is not due", { priority: 9, delayMs: HOUR_MS });
    t.strictSame(await s.drain(), [2 ** 31 - 1, "7 was due", 5, "5 again", 0, -1, -(2 ** 31)]);
  },

  "a due job with a high priority is found behind others that were due earlier": async (t, s) => {
    await s.write(numbers(8).map((number) => s.sending(number, { priority: 1, at: 1000 + number })));
    const id = await s.send("urgent", { priority: 2, at: 2000 });
    t.strictSame(dataOf([await s.claimOne()]), ["urgent"]);
    t.match(await s.get(id), { state: "running", priority: 2 });
    t.strictSame(await s.drain(), numbers(8));
  },

  "the highest priority comes first behind more groups and due jobs than one claim can sort": async (t, s) => {
    for (const batch of numbers(30)) {
      await s.write(numbers(15).map((number) => s.sending(0, { priority: 1, at: 1000, group: `${batch}-${number}` })));
    }
    await s.send("urgent", { priority: 2, at: 2000, group: "last" });
    const claim = await poll(
      () => s.request({ limit: 1 }),
      ({ jobs, isWithheld, nextMs }) => jobs.length > 0 || !isWithheld || nextMs !== 0,
    );
    t.strictSame(dataOf(claim.jobs), ["urgent"]);
  },

  "jobs are claimed although new ones arrive faster than claims can sort them by priority": async (t, s) => {
    let [groups, claimed] = [0, 0];
    const sending = () => s.sending(0, { priority: 1, delayMs: 1, group: String(groups++) });
    for (let round = 0; round < 4 && claimed === 0; round += 1) {
      for (const _ of numbers(30)) await s.write(numbers(15).map(sending));
      claimed = (await s.claim({ limit: 1 })).length;
    }
    t.equal(claimed, 1);
  },

  "a burst of replacements succeeds, and leaves one job": async (t, s) => {
    await Promise.all(numbers(100).map((number) => s.send(number, { id: "product-7", replace: true })));
    t.equal((await s.drain()).length, 1);
  },

  "a delayed job waits, and the claim says how long": async (t, s) => {
    const start = performance.now();
    await s.send("soon", { delayMs: 600 });
    await s.send("later", { at: Date.now() + HOUR_MS });
    const { jobs, nextMs } = await s.request();
    if (jobs.length === 0) t.ok(nextMs <= 601, `the next claim is due in ${nextMs} ms`);
    t.strictSame(dataOf([jobs[0] ?? (await s.claimOne())]), ["soon"]);
    t.ok(performance.now() - start >= 590);
    t.strictSame(await s.claim(), []);
  },

  "an id deduplicates in every state, until its job is removed": async (t, s) => {
    const again = () => s.send("again", { id: "order-7" });
    await s.write([s.sending("first", { id: "order-7" }), s.sending("second", { id: "order-7" })]);
    await Promise.all([again(), again()]);
    const jobs = await s.claim();
    t.strictSame(dataOf(jobs), ["first"]);
    await again();
    await s.store.finish(jobs.map((job) => ({ kind: "done", job, result: undefined, keepMs: 0 })));
    await again();
    await s.send("other", { id: "Order-7" });
    t.equal(await s.store.remove(s.queue, "Order-7"), true);
    t.strictSame(await s.counts(), {});
    await s.send("freed", { id: "Order-7" });
    t.strictSame(dataOf(await s.claim()), ["freed"]);
  },

  "a cancellation frees the id, by a call, in a transaction or by the handler": async (t, s) => {
    const id = "booking-7";
    await s.send("first", { id });
    await s.store.cancel(s.queue, id, HOUR_MS);
    await s.send("second", { id });
    await s.write([{ kind: "cancel", queue: s.queue, id, keepMs: HOUR_MS }, s.sending("third", { id })]);
    const job = await s.claimOne();
    await s.store.finish([{ kind: "failed", job, error: "no", retryMs: 0, cancels: true, keepMs: HOUR_MS }]);
    await s.send("fourth", { id });
    await s.send("duplicate", { id });
    t.strictSame(dataOf([job, ...(await s.claim())]), ["third", "fourth"]);
  },

  "a group runs one job at a time, in order, whatever the priorities": async (t, s) => {
    for (const number of numbers(3)) await s.send(`a${number}`, { group: "a", priority: number });
    await s.send("b0", { group: "b" });
    const [first, ...others] = await s.claim();
    t.strictSame(dataOf([first as ClaimedJob, ...others]), ["a0", "b0"]);
    t.strictSame(await s.claim({}, s.other), []);
    await s.fail(first as ClaimedJob, 0);
    const retried = await s.claimOne();
    t.match(retried, { id: first?.id, attempt: 2 });
    await s.fail(retried);
    t.strictSame(await s.claim(), [], "a failed job blocks its group");
    await s.store.retry(s.queue);
    t.strictSame(await s.drain(10), ["a0", "a1", "a2"]);
    await s.send("a3", { group: "a" });
    t.strictSame(await s.drain(), ["a3"]);
  },

  "a burst of sends to one group commits, in the order of the commits": async (t, s) => {
    await Promise.all(numbers(300).map((number) => s.send(number, { group: "g" })));
    const results = await Promise.all(
      numbers(300).map((number) => {
        const work = (tx: { put(key: string, value: number): void }) => tx.put(`${s.queue}/${number}`, number);
        return s.write([s.sending(300 + number, { group: "g" })], work, number % 10 === 0 ? 1 : 0);
      }),
    );
    t.strictSame([...new Set(results.map(({ outcome }) => outcome))], ["committed"]);
    t.strictSame(await s.counts(), { waiting: 600, ready: 600 });
    t.strictSame(dataOf(await s.claim()), [0]);
    s.forgetFullPools();
  },

  "overlapping transactions of two processes take their places in a group as they commit": async (t, s) => {
    const watch = s.keys.watch({ prefix: `${s.queue}/` });
    await watch.started;
    await Promise.all(
      numbers(20).map((number) =>
        s.write(
          [s.sending(number, { group: "g" })],
          (tx) => tx.put(`${s.queue}/${number}`, number),
          number % 2 ? 1 : 0,
        ),
      ),
    );
    const committed: unknown[] = [];
    for await (const { changes } of watch) if (committed.push(changes[0]?.value) === 20) break;
    t.strictSame(await s.drain(), committed);
  },

  "many sends with ids or groups commit, or are refused in words about jobs": async (t, s) => {
    for (const option of ["id", "group"]) {
      const changes = numbers(1001).map((number) => s.sending(number, { [option]: `customer-${number}` }));
      const said = await s.write(changes).then(({ outcome }) => outcome, String);
      t.match(said, /^committed$|1,001 jobs with an id or a group/);
    }
  },

  "globalConcurrency counts the leases of all processes": async (t, s) => {
    await s.write(numbers(12).map((number) => s.sending(number)));
    const limit = { globalConcurrency: 3, limit: 2 };
    const held: ClaimedJob[] = [];
    const claim = async (store: FlatStore) => held.push(...(await s.claim(limit, store)));
    await until(
      "the limit is used",
      async () => (await Promise.all([s.store, s.other, s.store, s.other].map(claim))) && held.length >= 3,
    );
    t.equal(held.length, 3);
    t.match(await s.request(limit, s.other), { jobs: { length: 0 }, isWithheld: true });
    await s.store.cancel(s.queue, held[0]?.id ?? "", 0);
    t.strictSame(await s.claim(limit), [], "a cancelled job keeps its lease");
    await s.complete(...held.slice(0, 1));
    t.equal((await s.claim(limit, s.other)).length, 1);
    t.equal((await s.claim({ ...limit, globalConcurrency: 4 })).length, 1, "each worker applies its own setting");
  },

  "rateLimit allows no more claims in any window, in any process": async (t, s) => {
    await s.write(numbers(12).map((number) => s.sending(number)));
    const rateLimit = { max: 4, perMs: 400 };
    const claims: { before: number; after: number }[] = [];
    const inTime = timeLimit("all jobs are claimed");
    const work = async (store: FlatStore): Promise<void> => {
      while (claims.length < 12 && inTime()) {
        const before = performance.now();
        const { jobs, nextMs } = await s.request({ rateLimit, limit: 3 }, store);
        claims.push(...jobs.map(() => ({ before, after: performance.now() })));
        await sleep(Math.min(nextMs, 100));
      }
    };
    await Promise.all([s.store, s.other].map(work));
    for (const { before } of claims) {
      const within = claims.filter((claim) => claim.before >= before && claim.after < before + rateLimit.perMs - 1);
      t.ok(within.length <= rateLimit.max, `${within.length} claims in one window`);
    }
  },

  "rateLimit counts the claims of a process that has ended": async (t, s) => {
    await s.write(numbers(5).map((number) => s.sending(number)));
    const rateLimit = { max: 3, perMs: HOUR_MS };
    await s.complete(...(await s.claim({ rateLimit, limit: 2 })));
    t.equal((await s.claim({ rateLimit }, s.fresh())).length, 1);
    const claim = await s.request({ rateLimit }, s.fresh());
    t.match(claim, { jobs: { length: 0 }, isWithheld: true });
    t.ok(claim.nextMs > 0);
  },

  "a subscriber hears of each kind of event at the start, and of new jobs later": async (t, s) => {
    const heard = { ready: 0, leases: 0, cancelled: 0, schedules: 0 };
    const count = (event: keyof typeof heard) => () => void ++heard[event];
    const events = {
      ready: count("ready"),
      leases: count("leases"),
      cancelled: count("cancelled"),
      schedules: count("schedules"),
    };
    t.teardown(s.other.subscribe(s.queue, events));
    await until("all events came", () => Object.values(heard).every(Boolean));
    for (const round of numbers(2)) {
      t.strictSame(await s.claim({}, s.other), []);
      const before = heard.ready;
      await s.send(round);
      await until("the job is reported", () => heard.ready > before);
      t.strictSame(dataOf([await s.claimOne({}, s.other)]), [round]);
    }
  },
};
