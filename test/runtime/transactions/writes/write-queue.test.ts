/** The queue of a store's writes, under a clock that only the test moves. */

import { setImmediate } from "node:timers/promises";
import { fileKey } from "../../../../actors/data/file.js";
import type { OutcomeAnswer, Result } from "../../../../runtime/api/operations.js";
import { Deadline, TIMED_OUT } from "../../../../runtime/async/deadline.js";
import { type QueuedKeys, WriteQueue } from "../../../../runtime/transactions/writes/write-queue.js";
import { t } from "../../../tap.js";

const COMMITTED: Result = { outcome: "committed", txn: "done" };
const UNKNOWN: Result = { outcome: "unknown", txn: "lost", why: { code: "timeout" } };

function scene() {
  let now = 0;
  const timers = new Set<{ at: number; fire(): void }>();
  const clock = {
    now: () => now,
    within: <T>(ms: number, work: Promise<T>) =>
      new Promise<T | typeof TIMED_OUT>((resolve, reject) => {
        timers.add({ at: now + ms, fire: () => resolve(TIMED_OUT) });
        work.then(resolve, reject);
      }),
  };
  const engine = { outcome: "undecided", lookups: 0 };
  const queue = new WriteQueue(async (txn) => {
    engine.lookups += 1;
    return { outcome: engine.outcome, txn } as OutcomeAnswer;
  }, clock);
  /** Moves the clock in steps of 50 ms. */
  const advance = async (ms = 0) => {
    for (const end = now + ms; ; now = Math.min(end, now + 50)) {
      for (const timer of timers) if (timer.at <= now && timers.delete(timer)) timer.fire();
      await setImmediate();
      if (now >= end) return;
    }
  };
  /** `state` is "waiting", "sent", or the reason for a refusal. */
  const call = (keys: QueuedKeys | string, { deadlineMs = 5000, id = undefined as string | undefined } = {}) => {
    const queued = queue.enter(typeof keys === "string" ? { written: [keys] } : keys);
    const write = {
      state: "waiting" as unknown,
      wasGivenUp: false,
      end: (result: Result = COMMITTED) => queue.leave(queued, result),
      stall: () => {
        queue.prepare(queued, () => (write.wasGivenUp = true));
        return write;
      },
      ready: () => {
        const turn = queue.turnOf(queued, { id, deadline: new Deadline(deadlineMs, clock) });
        void Promise.resolve(turn).then((why) => {
          write.state = why ?? "sent";
          if (why) queue.leave(queued);
        });
        return write;
      },
    };
    return write;
  };
  return { call, advance, engine };
}

const statesOf = (...writes: { state: unknown }[]) => writes.map(({ state }) => state);

t.test("the writes of a key get their turns in the order of their calls, and other keys do not wait", async (t) => {
  const { call, advance } = scene();
  const [first, second, third, other] = [call("a").ready(), call("a").ready(), call("a").ready(), call("b").ready()];
  await advance();
  t.same(statesOf(first, second, third, other), ["sent", "waiting", "waiting", "sent"]);
  first.end();
  await advance();
  t.same(statesOf(second, third), ["sent", "waiting"]);
});

t.test("a write waits until only the reserve of its whole deadline is left, and lets nobody past", async (t) => {
  const { call, advance } = scene();
  const [first, late, patient] = [call("a").ready(), call("a").ready(), call("a", { deadlineMs: 60_000 }).ready()];
  await advance(4450);
  t.equal(late.state, "waiting");
  await advance(50);
  t.match(statesOf(late, patient), [{ code: "conflict", key: "a", detail: /its 5000 ms/ }, "waiting"]);
  first.end();
  await advance();
  t.equal(patient.state, "sent");
});

t.test("additions share a key with each other, but neither with a check nor with a put", async (t) => {
  const { call, advance } = scene();
  const add = () => call({ written: ["a"], onlyAdds: true }).ready();
  const check = call({ written: ["b"], checked: ["a"] }).ready();
  const [one, two, put] = [add(), add(), call("a").ready()];
  await advance();
  t.same(statesOf(check, one, two), ["sent", "waiting", "waiting"]);
  check.end();
  await advance();
  t.same(statesOf(one, two, put), ["sent", "sent", "waiting"]);
});

t.test("a stalled upload is overtaken after half of the deadline, and given up once its key is replaced", async (t) => {
  const { call, advance } = scene();
  const [upload, later] = [call("a").stall(), call("a").ready()];
  await advance(2450);
  t.equal(later.state, "waiting");
  await advance(50);
  t.same([later.state, upload.wasGivenUp], ["sent", false]);
  later.end();
  upload.ready();
  await advance();
  t.match([upload.wasGivenUp, upload.state], [true, { code: "conflict", winner: "done" }]);
});

t.test("an overtaken upload queues again if the later write has aborted", async (t) => {
  const { call, advance } = scene();
  const [upload, later] = [call("a").stall(), call("a").ready()];
  await advance(2500);
  upload.ready();
  await advance();
  t.same(statesOf(later, upload), ["sent", "waiting"]);
  later.end({ outcome: "aborted", txn: "later", why: { code: "vetoed" } });
  await advance();
  t.equal(upload.state, "sent");
});

t.test("a write whose id has committed passes a stalled upload, and does not replace it", async (t) => {
  const { call, advance, engine } = scene();
  engine.outcome = "committed";
  const [upload, repetition] = [call("a").stall(), call("a", { id: "earlier" }).ready()];
  await advance(2500);
  t.equal(repetition.state, "sent");
  repetition.end();
  upload.ready();
  await advance();
  t.same([upload.wasGivenUp, upload.state], [false, "sent"]);
});

t.test("a short deadline overtakes no young upload, and a copy never overtakes its source", async (t) => {
  const { call, advance } = scene();
  const [source, target] = [fileKey("source"), fileKey("target")];
  call(source).stall();
  const [hurried, copy] = [
    call(source, { deadlineMs: 600 }).ready(),
    call({ written: [target], sources: [source] }).ready(),
  ];
  await advance(4500);
  const refusal = { code: "conflict", file: "source" };
  t.match(statesOf(hurried, copy), [refusal, refusal]);
});

t.test("an unknown outcome holds its key until it is decided, and is looked up only for a waiting write", async (t) => {
  const { call, advance, engine } = scene();
  call("a").ready().end(UNKNOWN);
  await advance(1000);
  t.equal(engine.lookups, 0);
  const late = call("a", { deadlineMs: 1000 }).ready();
  const patient = call("a").ready();
  await advance(1000);
  t.match(statesOf(late, patient), [{ code: "conflict", winner: "lost" }, "waiting"]);
  engine.outcome = "committed";
  await advance(300);
  t.equal(patient.state, "sent");
});

t.test("an unknown outcome holds its key for a minute at most, and never against its own repetition", async (t) => {
  const { call, advance } = scene();
  call("a").ready().end(UNKNOWN);
  const repetition = call("a", { id: "lost" }).ready();
  await advance();
  t.equal(repetition.state, "sent");
  repetition.end();
  const later = call("a", { deadlineMs: 600_000 }).ready();
  await advance(59_900);
  t.equal(later.state, "waiting");
  await advance(400);
  t.equal(later.state, "sent");
});
