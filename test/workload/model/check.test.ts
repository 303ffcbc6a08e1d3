/** Each rule of the model accepts a correct history, and rejects that history after one change. */

import { contains, t } from "../../tap.js";
import { SWEPT } from "./bulk-rules.js";
import { check, historyOf, RULES, TREE_RULES } from "./check.js";
import type { Answer, Call, Ending, Event, Fact, Outcome, Send, StoredError, StoredJob } from "./history.js";
import { REPORTING_MS } from "./queues.js";

const PID = 1;

/** Writes a history in which each event comes `stepMs` after the previous one. */
class Story {
  stepMs = 200;
  #now = 0;
  readonly #queue: string;
  readonly #events: Event[] = [];
  readonly #jobs = new Map<string, StoredJob>();
  readonly #listed: StoredJob[] = [];

  constructor(queue: string) {
    this.#queue = queue;
  }

  get events(): Event[] {
    const current = [...new Map(this.#listed.map((job) => [job.id, job])).values()];
    return [...this.#events, { type: "stored", listed: this.#listed, current, at: this.#now, pid: 0 }];
  }

  add(fact: Fact): this {
    this.#now += this.stepMs;
    this.#events.push({ ...fact, at: this.#now, pid: PID });
    return this;
  }

  call(call: Partial<Call>, outcome: Outcome = "committed", answer: Answer = null): this {
    const { name = `call-${this.#now}` } = call;
    return this.add({ type: "called", name, operation: "send", requests: [], ...call }).add({
      type: "returned",
      name,
      outcome,
      answer,
    });
  }

  draft(token: string, options: Partial<Send> = {}): Send {
    const send: Send = { kind: "send", queue: this.#queue, token, behavior: "return", workMs: 0, ...options };
    this.#jobs.set(token, { id: token, ...send, state: "waiting", attempt: 0, errors: [] });
    return send;
  }

  send(token: string, options: Partial<Send> = {}, outcome?: Outcome, hasWitness = false): this {
    return this.call({ name: token, requests: [this.draft(token, options)], hasWitness }, outcome);
  }

  report(token: string, progress: string): this {
    this.#job(token).progress = progress;
    return this;
  }

  ask(kind: "cancel" | "retry" | "get", answer: Answer): this {
    return this.call({ requests: [{ kind, queue: this.#queue, id: "x" }] }, "committed", answer);
  }

  claim(token: string, attempt = 1): this {
    Object.assign(this.#job(token), { attempt, startedAt: this.#now + this.stepMs });
    return this;
  }

  start(token: string, attempt = 1, run = token + attempt): this {
    const { queue, id } = this.#job(token);
    return this.claim(token, attempt).add({ type: "started", run, worker: "worker", queue, id, token, attempt });
  }

  end(run: string, ending: Ending = "return"): this {
    return this.add({ type: "ended", run, ending });
  }

  fail(token: string, error: StoredError["error"] = "the lease on the job expired"): this {
    const { attempt, startedAt = 0, errors } = this.#job(token);
    this.#now += this.stepMs;
    errors.push({ attempt, startedAt, at: this.#now, error, worker: `host:${PID}` });
    return this;
  }

  store(token: string, state: StoredJob["state"] = "waiting", result = token + this.#job(token).attempt): this {
    this.#listed.push({ ...this.#job(token), state, result });
    return this;
  }

  complete(token: string, attempt = 1): this {
    return this.start(token, attempt)
      .end(token + attempt)
      .store(token, "done");
  }

  /** Runs jobs one after the other, or all at the same time. */
  completeAll(tokens: string, overlap: boolean): this {
    for (const token of tokens) this[overlap ? "start" : "complete"](token);
    if (overlap) for (const token of tokens) this.end(`${token}1`).store(token, "done");
    return this;
  }

  #job(token: string): StoredJob {
    return this.#jobs.get(token) as StoredJob;
  }
}

const [ID, REPLACE, GROUP] = [{ id: "x" }, { id: "x", replace: true }, { group: "g" }];
const OUTAGE: Fact = { type: "fault", fault: "outage" };
const KILL: Fact = { type: "stopped", target: PID };
const NOTHING: Fact = { type: "logged", text: "" };
const witnesses = (place: string, ...names: string[]): Fact => ({ type: "witnesses", place, names });
const tested = new Set<string>();

function rejects(rule: string, what: string, write: (story: Story, isBad: boolean) => unknown, queue = "plain"): void {
  tested.add(rule);
  t.test(`${rule}: ${what}`, async (t) => {
    const [good, bad] = [false, true].map((isBad) => {
      const story = new Story(queue);
      write(story, isBad);
      return [...new Set(check(story.events).map(({ rule }) => rule))];
    });
    t.strictSame({ good, bad }, { good: [], bad: [rule] });
  });
}

rejects("atomicity", "a commit in only one database", (s, isBad) =>
  s
    .send("a", {}, "unknown", true)
    .store("a")
    .add(witnesses("main", "a"))
    .add(witnesses("other", isBad ? "" : "a")),
);
for (const [what, winner] of [
  ["a duplicate that was reported as added", "a"],
  ["an added job that was reported as a duplicate", "b"],
] as const) {
  rejects("try-send", what, (s, isBad) =>
    s
      .send("a", ID, winner === "a" ? "committed" : "unknown")
      .call({ operation: "try-send", requests: [s.draft("b", ID)] }, "committed", (winner === "b") !== isBad)
      .store(winner),
  );
}
rejects("dead-letter", "an id that stays taken", (s, isBad) =>
  s.call({ operation: "expire" }, "committed", JSON.stringify({ isEarly: false, hasFollowed: true, isFree: !isBad })),
);
rejects("lost", "an acknowledged send without a job", (s, isBad) => s.send("a", {}, isBad ? "committed" : "unknown"));
rejects("lost", "a row without its job", (s, isBad) =>
  s.send("a", {}, "unknown", true).add(witnesses("main", isBad ? "a" : "")),
);
rejects("lost", "a replacement without a job", (s, isBad) =>
  s
    .send("a", ID)
    .complete("a")
    .send("b", isBad ? REPLACE : ID),
);
rejects("lost", "a read of a replaced job", (s, isBad) =>
  s
    .send("a", REPLACE)
    .send("b", REPLACE)
    .ask("get", isBad ? "a" : "b")
    .store("b"),
);
rejects("invented", "a job that was rolled back", (s, isBad) =>
  s.send("a", {}, isBad ? "aborted" : "unknown").complete("a"),
);
rejects("invented", "a job of an undone savepoint", (s, isBad) =>
  s.send("a", { savepoint: isBad ? "undone" : "released" }).store("a"),
);
rejects("one-state", "a job in two states", (s, isBad) => s.send("a").complete("a") && isBad && s.store("a"));
rejects("deduplication", "the second send wins", (s, isBad) =>
  s
    .send("a", ID, isBad ? "committed" : "unknown")
    .send("b", ID)
    .store("b"),
);
rejects("state", "done after an error", (s, isBad) =>
  s
    .send("a")
    .start("a")
    .end("a1", isBad ? "throw" : "return")
    .store("a", "done"),
);
rejects("state", "dead-lettered too early", (s, isBad) =>
  s
    .send("a")
    .start("a")
    .end("a1", isBad ? "throw" : "fail")
    .store("a", "failed"),
);
rejects("state", "cancelled by nobody", (s, isBad) => s.send("a", ID).ask("cancel", !isBad).store("a", "cancelled"));
rejects("exactly-once", "two commits", (s, isBad) => {
  s.send("a")
    .start("a")
    .end("a1", "commit")
    .call({ name: "a1" }, isBad ? "committed" : "aborted");
  s.start("a", 2).end("a2", "commit").call({ name: "a2" }).store("a", "done");
});
rejects("fencing", "the result of an expired attempt", (s, isBad) => {
  s.send("a").start("a").add(OUTAGE).fail("a").start("a", 2);
  s.end("a1")
    .end("a2")
    .store("a", "done", isBad ? "a1" : "a2");
});
rejects("cancel", "a cancelled job is done", (s, isBad) => s.send("a", ID).ask("cancel", isBad).complete("a"));
rejects("retry", "a retried job stays failed", (s, isBad) =>
  s.send("a", ID).start("a").end("a1", "fail").fail("a", "no").ask("retry", isBad).store("a", "failed"),
);
rejects(
  "unused-attempt",
  "a claim that expires",
  (s, isBad) =>
    s
      .send("a")
      .claim("a")
      .add(isBad ? OUTAGE : KILL)
      .fail("a")
      .complete("a", 2),
  "private-0",
);
rejects("unused-attempt", "a skipped attempt", (s, isBad) => s.send("a").complete("a", isBad ? 2 : 1));
rejects(
  "forgotten-result",
  "a success that expires",
  (s, isBad) =>
    s
      .send("a")
      .start("a")
      .end("a1")
      .add(isBad ? OUTAGE : KILL)
      .fail("a")
      .complete("a", 2),
  "private-0",
);
rejects("lease", "an expiry on an idle machine", (s, isBad) =>
  s
    .send("a")
    .start("a")
    .add(isBad ? NOTHING : { type: "lagged", ms: 900 })
    .fail("a")
    .complete("a", 2),
);
rejects("repeated-run", "a run after a success", (s, isBad) =>
  s
    .send("a")
    .start("a")
    .end("a1", isBad ? "return" : "throw")
    .complete("a", 2),
);
rejects("repeated-run", "one attempt twice", (s, isBad) =>
  s
    .send("a")
    .start("a", 1, "first")
    .end("first", isBad ? "throw" : "snooze")
    .complete("a"),
);
rejects("group-order", "the second job first", (s, isBad) =>
  s
    .send("a", GROUP)
    .send("b", GROUP)
    .completeAll(isBad ? "ba" : "ab", false),
);
rejects("group-overlap", "two jobs at a time", (s, isBad) =>
  s.send("a", GROUP, "unknown").send("b", GROUP).completeAll("ba", isBad),
);
rejects(
  "global-concurrency",
  "one lease too many",
  (s, isBad) => s.send("a").send("b").send("c").completeAll("abc", isBad),
  "limited",
);
rejects(
  "concurrency",
  "one handler too many",
  (s, isBad) => s.send("a").send("b").send("c").completeAll("abc", isBad),
  "private-0",
);
rejects(
  "rate-limit",
  "four claims in a window",
  (s, isBad) => {
    s.stepMs = isBad ? 80 : 84;
    s.send("a").send("b").send("c").send("d").completeAll("abcd", false);
  },
  "rated",
);
rejects("delay", "an early start", (s, isBad) => s.send("a", { delayMs: isBad ? 410 : 400 }).complete("a"));
rejects("delay", "no backoff", (s, isBad) => {
  s.stepMs = isBad ? 10 : 200;
  s.send("a").start("a").end("a1", "throw").fail("a", "no").complete("a", 2);
});
rejects(
  "priority",
  "the lower one first",
  (s, isBad) =>
    s
      .send("a", { priority: 1 })
      .send("b")
      .completeAll(isBad ? "ba" : "ab", false),
  "private-0",
);
rejects("state", "a dead letter before the job's own limit", (s, isBad) =>
  s
    .send("a", { maxAttempts: isBad ? 2 : 1 })
    .start("a")
    .end("a1", "throw")
    .store("a", "failed"),
);
rejects("failure-notice", "a dead letter without a notice", (s, isBad) =>
  s
    .send("a")
    .start("a")
    .end("a1", "fail")
    .store("a", "failed")
    .add({ type: "notices", tokens: isBad ? [] : ["a"] }),
);
rejects("progress", "the progress of another run", (s, isBad) =>
  s
    .send("a", { workMs: REPORTING_MS })
    .report("a", isBad ? "a0" : "a1")
    .complete("a"),
);
rejects("pause", "a claim during a pause", (s, isBad) =>
  s
    .send("a")
    .complete("a")
    .add({ type: "paused", queue: "plain", from: isBad ? 500 : 700 }),
);
rejects("health", "a false alarm", (s, isBad) => s.add(isBad ? NOTHING : OUTAGE).add({ type: "unhealthy", why: "" }));
rejects("partial-batch", "half of a batch with an unknown outcome", (s, isBad) => {
  s.call({ operation: "send-many", requests: [s.draft("a"), s.draft("b")] }, "unknown").store("a");
  if (!isBad) s.store("b");
});
rejects("bulk", "a wrong count", (s, isBad) =>
  s.call({ operation: "sweep" }, "committed", JSON.stringify({ ...SWEPT, left: Number(isBad) })),
);
rejects("state", "a bulk action that cancels another group", (s, isBad) =>
  s
    .send("a", { group: isBad ? "other" : "g" })
    .call({ requests: [{ kind: "bulk", action: "cancel", queue: "plain", group: "g" }] })
    .store("a", "cancelled"),
);
rejects("liveness", "a missed deadline", (s, isBad) =>
  s.add(isBad ? { type: "overdue", what: "", tokens: [] } : NOTHING),
);
rejects("crash", "an exit without a kill", (s, isBad) =>
  s.add(isBad ? { type: "crashed", target: PID, stderr: "" } : KILL),
);
rejects("wrong-error", "an internal error", (s, isBad) =>
  s.add({ type: "returned", name: "a", outcome: "aborted", code: isBad ? "assertion" : "timeout" }),
);
rejects("sessions", "a lasting excess", (s, isBad) => {
  for (const count of [7, 7, isBad ? 7 : 6, 7, 7, 7])
    s.add({ type: "sessions", counts: { process1: count }, allowed: 6 });
});

t.test("every rule that is not about sagas has a case", async (t) => {
  const rules = Object.keys(RULES).filter((rule) => !(rule in TREE_RULES));
  t.same([...tested].sort(), rules.sort());
});

t.test("a history without the stored jobs does not pass", async (t) => t.match(check([]), [{ rule: "liveness" }]));

t.test("the history of a job has the faults and the other sends of its id, but no other job", async (t) => {
  const { events } = new Story("plain").send("a", ID).send("other").add(OUTAGE).complete("a").send("b", REPLACE);
  const text = historyOf(events, ["b"]).join("\n");
  t.match(text, /called .*"a".*outage.*started .*"a1".*called .*"b".*stored .*"done"/s);
  t.notMatch(text, contains("other"));
});
