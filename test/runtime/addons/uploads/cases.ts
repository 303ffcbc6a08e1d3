/** What uploads guarantee in every engine, with the `t` of a transaction function. `other` is a second client of the same data. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import { jobsIn } from "../../../../runtime/addons/jobs/jobs.js";
import { disk, type ReturningStore } from "../../../../runtime/client.js";
import { nextRandom } from "../../../random.js";
import { sample } from "../../../sample.js";
import type { Test } from "../../../tap.js";
import { takeWarning } from "../jobs/warnings.js";
import { gated, hasten, jobsOf, NOT_KEPT, png, ROLLBACK, Scene } from "./scene.js";

type Case = (t: Test, scene: Scene, other: ReturningStore) => Promise<void>;

/** A commit that is refused ends as a result or as a rejection, depending on the engine. */
function hasCommitted(ending: Promise<{ outcome: string }>): Promise<boolean> {
  return ending.then(
    ({ outcome }) => outcome === "committed",
    (error: { code: string }) => (error.code === "not-found" ? false : Promise.reject(error)),
  );
}

const CASES: Record<string, Case> = {
  async "a commit keeps one file and deletes another, and a rollback does neither"(t, scene) {
    const { app, uploads } = scene;
    const [old, key, forgotten] = [await scene.kept(), await scene.write(), await scene.write()];
    const replace = (last: () => void) =>
      app.transaction(async (transaction) => {
        await uploads.keep(key, { transaction });
        await uploads.delete(old, { transaction });
        await uploads.delete(null, { transaction });
        last();
      });
    await t.rejects(
      replace(() => {
        throw ROLLBACK;
      }),
      ROLLBACK,
    );
    await uploads.sweep();
    t.same(scene.files(), [old, key, forgotten].sort());
    t.match(await replace(() => undefined), { outcome: "committed" });
    await until("the old file is deleted in the background", () => !scene.has(old));
    t.same(await scene.survivors(), [key]);
    t.equal(readFileSync(join(scene.folder, key), "utf8"), "content");
  },

  async "keep refuses every key but a provisional one, and the function can go on"(t, scene) {
    const { app, uploads } = scene;
    const [deleted, expired, repeated] = [await scene.write(), await scene.write(), await scene.write()];
    const refused = {
      kept: await scene.kept(),
      "without a file": (await uploads.reserve(png)).key,
      "of other uploads": (await app.uploads(`${uploads.name}b`, disk(scene.folder)).write(png, "")).key,
      foreign: "foreign.png",
      "outside of the folder": "../shop.db",
      deleted,
      expired,
      repeated,
    };
    await uploads.delete(deleted, { delayMs: 3_600_000 });
    for (const { id, data } of await jobsOf(app, uploads))
      if (data.key === (data.reason === "repeated" ? repeated : expired))
        await jobsIn(app).sagas.operations.wake(scene.queue, id);
    await uploads.sweep();
    t.same([scene.has(expired), scene.has(repeated), scene.has(deleted)], [false, false, true]);
    for (const key of [expired, repeated, "foreign.png"]) writeFileSync(join(scene.folder, key), "late");
    for (const [name, key] of Object.entries(refused)) {
      await t.rejects(uploads.keep(key), NOT_KEPT, name);
      const ended = await app.transaction(async (transaction) => {
        await t.rejects(uploads.keep(key, { transaction }), NOT_KEPT, `${name}, with t`);
        transaction.put("fallback", name);
      });
      t.equal(ended.outcome, "committed");
    }
    t.same(await scene.survivors(), [refused.kept, refused["of other uploads"], "foreign.png"].sort());
  },

  async "a deletion that was claimed and handed back still excludes keep"(t, scene) {
    const { app, uploads, queue } = scene;
    const { store } = jobsIn(app);
    // This claim stands for a sweeper that has not reached the storage yet. If the real one is faster, keep is refused too.
    const key = await scene.write();
    const request = { queue, limit: 1, leaseMs: 60_000, isRenewed: false, allowsSuspects: true };
    await hasten(app, uploads, "not-kept");
    const [job] = (await store.claimer.claim(request)).jobs;
    await t.rejects(uploads.keep(key), NOT_KEPT, "while the job is claimed");
    if (job) await store.writer.finish([{ kind: "released", job, keepMs: 0, delayMs: 3_600_000 }]);
    await t.rejects(uploads.keep(key), NOT_KEPT, "while the job waits again");
    t.same(await scene.survivors(), []);
  },

  async "the deletion of a process that has died is run by another one"(t, scene) {
    await scene.uploads.delete(await scene.kept(), { delayMs: 3_600_000 });
    await hasten(scene.app, scene.uploads);
    const request = { queue: scene.queue, limit: 1, leaseMs: 500, isRenewed: true, allowsSuspects: true };
    const { jobs } = await jobsIn(scene.app).store.claimer.claim(request);
    t.same(await scene.survivors(), []);
    for (const { id } of jobs) await takeWarning(`job ${id} of queue ${scene.queue} failed`);
  },

  async "keep and delete of one key in one transaction"(t, scene) {
    const { app, uploads } = scene;
    const [first, second, twice] = [await scene.write(), await scene.write(), await scene.write()];
    const ended = await app.transaction(async (transaction) => {
      await uploads.keep(first, { transaction });
      await uploads.delete(first, { transaction });
      await uploads.delete(second, { transaction });
      await t.rejects(uploads.keep(second, { transaction }), NOT_KEPT);
      await uploads.keep(twice, { transaction });
      await t.rejects(uploads.keep(twice, { transaction }), NOT_KEPT);
    });
    t.equal(ended.outcome, "committed");
    await uploads.sweep();
    t.same(scene.files(), [twice]);
    t.same(await scene.survivors(), [twice]);
  },

  async "a file that arrives after its key was deleted is deleted too"(t, scene) {
    await scene.kept().then((key) => scene.uploads.delete(key));
    const { key } = await scene.uploads.reserve(png);
    await scene.uploads.delete(key);
    await scene.uploads.sweep();
    writeFileSync(join(scene.folder, key), "late");
    t.same(await scene.survivors(), []);
  },

  async "of the transactions that race for a key, one commits"(t, scene, other) {
    const key = await scene.write();
    const racing = [scene.app, other, scene.app, other].map((app) => {
      const uploads = app.uploads(scene.uploads.name, disk(scene.folder));
      return hasCommitted(app.transaction((transaction) => uploads.keep(key, { transaction })));
    });
    t.equal((await Promise.all(racing)).filter(Boolean).length, 1);
    t.same(await scene.survivors(), [key]);
  },

  async "a clean-up between keep and the commit prevents that commit"(t, scene) {
    const key = await scene.write();
    const { source, reached, release } = gated();
    const keeping = scene.app.transaction(async (transaction) => {
      await scene.uploads.keep(key, { transaction });
      transaction.put(key, true);
      for await (const _ of source);
    });
    await reached;
    await scene.expire("not-kept");
    release();
    t.equal(await hasCommitted(keeping), false);
    t.same([(await scene.app.get(key)).value, scene.has(key)], [undefined, false]);
  },

  async "a function that is retried keeps its file, and one that does not await keep fails"(t, scene, other) {
    const { app, uploads } = scene;
    const key = await scene.write();
    await t.rejects(
      app.transaction((transaction) => void uploads.keep(key, { transaction }).catch(() => undefined)),
      { code: "invalid", message: /before uploads.keep\(\) had finished/ },
    );
    const { source, reached, release } = gated();
    const keeping = app.transaction(async (transaction) => {
      const { value = 0 } = await transaction.get<number>(key);
      await uploads.keep(key, { transaction });
      transaction.put(key, value + 1);
      for await (const _ of source);
    });
    await reached;
    await other.put(key, 10);
    release();
    t.match(await keeping, { outcome: "committed", attempts: 2 });
    t.same(await scene.survivors(), [key]);
  },

  async "a job and the step of a saga keep files"(t, scene) {
    const { app, uploads } = scene;
    const [old, inStep, inJob] = [await scene.kept(), await scene.write(), await scene.write()];
    const queue = app.queue(`for-${uploads.name}`);
    await queue.send(null);
    const drained = await queue.drain(async (job) => {
      await job.step("keep", (transaction) => uploads.keep(inStep, { transaction }));
      await job.transaction(async (transaction) => {
        await uploads.keep(inJob, { transaction });
        await uploads.delete(old, { transaction });
      });
    });
    t.same(drained, { done: 1, failed: 0 });
    t.same(await scene.survivors(), [inStep, inJob].sort());
  },

  async "random calls of replace and discard do what two sets predict"(t, scene) {
    const { app, uploads } = scene;
    const [provisional, seen] = [new Set<string>(), ["", "made-up.png"]];
    const some = (keys: Iterable<string>, share: number): string[] => [...keys].filter(() => nextRandom() < share);
    let row: string[] = [];
    for (let round = 0; round < 12; round += 1) {
      seen.push(await scene.write());
      provisional.add(String(seen.at(-1)));
      const after = [
        ...some(row, 0.6),
        ...some(provisional, 0.7),
        ...some(seen, 0.1),
        ...(round % 4 === 3 ? ["made-up.png"] : []),
      ];
      const isValid = after.every((key) => key === "" || row.includes(key) || provisional.has(key));
      const save = async (transaction?: object): Promise<void> => {
        const code = await uploads.replace(row, after, { transaction }).catch((error) => error.code);
        t.equal(code, isValid ? undefined : "not-found");
      };
      await (round % 3 === 0 ? save() : app.transaction(save));
      if (isValid) row = [...new Set(after)].filter(Boolean);
      for (const key of row) provisional.delete(key);
      for (const key of some(seen, 0.3)) t.equal(await uploads.discard(key), provisional.delete(key));
      await uploads.sweep();
      t.same(scene.files(), [...row, ...provisional].sort());
    }
    t.same(await scene.survivors(), row.sort());
  },

  async "another client refuses a reserved file above its limit"(t, scene, other) {
    const [{ key }, old] = [await scene.uploads.reserve(png, { maxBytes: 3 }), await scene.kept()];
    const uploads = other.uploads(scene.uploads.name, disk(scene.folder));
    writeFileSync(join(scene.folder, key), "1234");
    await t.rejects(uploads.keep(key), { code: "too-large" });
    await other.transaction((transaction) =>
      t.rejects(uploads.replace(old, key, { transaction }), { code: "too-large" }),
    );
    writeFileSync(join(scene.folder, key), "123");
    await uploads.keep(key);
    t.same(await scene.survivors(), [key, old].sort());
  },

  async "an operator withdraws a requested deletion"(t, scene) {
    const key = await scene.kept();
    await scene.uploads.delete(key, { delayMs: 3_600_000 });
    for (const { id } of await jobsOf(scene.app, scene.uploads)) t.ok(await scene.app.queue(scene.queue).remove(id));
    await takeWarning(key);
    t.same(await scene.survivors(), [key]);
  },

  async "a write postpones its deletions while it makes progress"(t, scene) {
    const { app, uploads, queue } = scene;
    // The pause keeps a stall of this process from letting the file expire.
    await app.queue(queue).pause();
    const times = new Set<number>();
    async function* trickle(): AsyncGenerator<Uint8Array> {
      for (let count = 0; times.size < 2 && count < 200; count += 1) {
        const job = (await jobsOf(app, uploads)).find(({ data }) => data.reason === "not-kept");
        if (job) times.add(Number(job.dueAt));
        yield await sleep(100, Buffer.from("x"));
      }
    }
    const { key } = await uploads.write(png, trickle(), { expiresMs: 5000 });
    t.equal(times.size, 2);
    await uploads.keep(key);
    await app.queue(queue).resume();
    t.same(await scene.survivors(), [key]);
  },
};

/** An engine that shares its job store with another one takes only every `stride`th case. */
export async function checkEngine(t: Test, app: ReturningStore, other: ReturningStore, stride = 1): Promise<void> {
  for (const [name, run] of sample(Object.entries(CASES), { stride }))
    await t.test(name, (t) => run(t, new Scene(app), other));
}
