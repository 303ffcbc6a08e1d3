/** Each rule for sagas accepts a correct history, and rejects that history after one change. */

import { contains, t } from "../../tap.js";
import { check, historyOf, TREE_RULES } from "./check.js";
import type { Fact } from "./history.js";
import { type Action, EVENT, OUTAGE, type Plan, type Shape } from "./saga-history.js";
import { QUEUE, Story } from "./saga-story.js";

const FIRST_ERROR = `${OUTAGE} <1>`;
const SECOND_ERROR = `${OUTAGE} <2>`;
const FAULT: Fact = { type: "fault", fault: "freeze" };

const plan = (token: string, ...actions: Action[]): Plan => {
  return { token, queue: QUEUE, stages: actions.map((action) => [action]), workMs: 0, ending: "commit" };
};
const step = (name: string, more: Partial<Action> = {}): Action => ({ kind: "step", name, ms: 0, ...more });
const undoable = (name: string): Action => step(name, { hasUndo: true });
const child = (plan: Plan, more: Partial<Action> = {}): Action => step("c", { kind: "child", child: plan, ...more });
const CARD = step("card", { kind: "call", hasUndo: true, fallback: step("wallet") });
const PARENT = plan("a", child(plan("a.c", step("s"))));
const UNDOING_PARENT = plan("a", child(plan("a.c", undoable("s")), { hasUndo: true }));
const REUSED = { deduplicateMs: 0 } as const;
const tested = new Set<string>();

function rejects(rule: string, what: string, write: (story: Story, isBad: boolean) => unknown): void {
  tested.add(rule);
  t.test(`${rule}: ${what}`, async (t) => {
    const [good, bad] = [false, true].map((isBad) => {
      const story = new Story();
      write(story, isBad);
      return [...new Set(check(story.events).map(({ rule }) => rule))];
    });
    t.strictSame({ good, bad }, { good: [], bad: [rule] });
  });
}

rejects(
  "saga",
  "a step that commits twice",
  (s, isBad) =>
    s
      .send(plan("a", step("s")))
      .start("a")
      .commit("a", "s") &&
    isBad &&
    s.commit("a", "s"),
);
rejects("saga", "a success without a step", (s, isBad) =>
  s
    .send(plan("a", step("s")))
    .start("a")
    .commit("a", isBad ? "other" : "s")
    .succeed("a"),
);
rejects("final-failure", "a success after a refund, with strict", (s, isStrict) => {
  s.send(plan("a")).claim("a").note("a", { type: "saga-started", token: "a", id: "x", isStrict });
  s.note("a", { type: "went-on", action: "refund", failed: ["ship"], unhandled: [] });
  for (const action of ["refund", "ship"]) s.note("a", { type: "settled", action }).start("a");
});
rejects("resources", "a handler that is abandoned", (s, isBad) => {
  s.send({ ...plan("a"), holds: true }).start("a");
  if (!isBad) s.note("a", { type: "released" });
});
rejects("idempotency-key", "another key in a retry", (s, isBad) => {
  s.send(plan("a"));
  for (const key of ["1", isBad ? "2" : "1"]) s.start("a").note("a", { type: "asked", action: "card", key });
});
rejects("compensation-order", "the older step first", (s, isBad) => {
  s.send(plan("a", undoable("s"), undoable("t")))
    .start("a")
    .commit("a", "s")
    .commit("a", "t");
  s.inOrder(
    isBad,
    () => s.undo("a", "t"),
    () => s.undo("a", "s"),
  );
});

rejects("children-stop", "a step after a cancellation, which proves nothing without an acknowledgement", (s, isBad) =>
  s
    .begin(PARENT)
    .start("a.c")
    .command({ kind: "t.cancel" }, null, isBad ? "committed" : "unknown")
    .commit("a.c", "s"),
);
rejects("children-stop", "a claim after a removal, but not a late handler of an earlier claim", (s, isBad) => {
  s.begin(PARENT).inOrder(
    isBad,
    () => s.claim("a.c"),
    () => s.command({ kind: "remove" }),
  );
  s.invoke("a.c").store("a.c", "cancelled");
});
rejects("children-stop", "a grandchild, unless the job between has succeeded", (s, isBad) => {
  s.begin(plan("a", child(plan("a.c", child(plan("a.c.c", step("s")), { isDetached: true }))))).start("a.c");
  if (!isBad) s.succeed("a.c");
  s.see("a", "failed").commit("a.c.c", "s");
});
rejects("children-stop", "a retried child of a cancelled parent, but not of a failed parent", (s, isBad) =>
  s
    .begin(PARENT)
    .see("a", isBad ? "cancelled" : "failed")
    .command({ kind: "retry", id: "a.c" })
    .start("a.c")
    .commit("a.c", "s"),
);
rejects("children-stop", "a step after the replacement of its parent has started", (s, isBad) => {
  s.begin(PARENT).start("a.c").send(plan("b"), { replace: true });
  s.inOrder(
    isBad,
    () => s.commit("a.c", "s"),
    () => s.start("b"),
  );
});

rejects("children-first", "a compensation during a child's handler", (s, isBad) => {
  s.begin(UNDOING_PARENT).start("a.c");
  s.inOrder(
    isBad,
    () => s.note("a.c", { type: "worked" }),
    () => s.undo("a", "c"),
  );
});
rejects("children-first", "a handler counts only while its lease cannot have expired", (s, isBad) => {
  s.begin(UNDOING_PARENT).start("a.c").add(FAULT);
  s.stepMs = isBad ? 2000 : 3000;
  s.undo("a", "c").note("a.c", { type: "worked" });
});
rejects("children-first", "the parent's compensation before the child's", (s, isBad) => {
  s.begin(plan("a", undoable("s"), child(plan("a.c", undoable("s")))))
    .commit("a", "s")
    .start("a.c")
    .commit("a.c", "s");
  s.inOrder(
    isBad,
    () => s.undo("a.c", "s"),
    () => s.undo("a", "s"),
  );
});

rejects("compensation", "a missing compensation, once the tree has ended", (s, isBad) =>
  s
    .send(plan("a", undoable("s")))
    .start("a")
    .commit("a", "s")
    .store("a", isBad ? "cancelled" : "waiting"),
);
rejects("compensation", "a compensation after the pivot", (s, isBad) => {
  s.send(plan("a", undoable("s"), step("p", { pivot: true })))
    .start("a")
    .commit("a", "s");
  (isBad ? s.commit("a", "p") : s).undo("a", "s");
});
rejects(
  "compensation",
  "a child that is refunded twice",
  (s, isBad) => s.begin(UNDOING_PARENT).start("a.c").commit("a.c", "s").undo("a.c", "s") && isBad && s.undo("a", "c"),
);
rejects(
  "compensation",
  "a done child that is not undone",
  (s, isBad) => s.begin(UNDOING_PARENT).start("a.c").commit("a.c", "s").succeed("a.c") && !isBad && s.undo("a", "c"),
);
rejects("compensation", "the undo of a child that was never claimed", (s, isBad) =>
  (isBad ? s.begin(UNDOING_PARENT) : s.begin(UNDOING_PARENT).claim("a.c")).store("a.c", "cancelled").undo("a", "c"),
);
rejects("compensation", "a reopened child that goes on after a step that was undone", (s, isBad) => {
  s.begin(plan("a", child(plan("a.c", undoable("s")))))
    .start("a.c")
    .commit("a.c", "s")
    .undo("a.c", "s");
  s.command({ kind: "retry" }).start("a.c");
  (isBad ? s : s.commit("a.c", "s")).succeed("a.c");
});
rejects("compensation", "a refund with another key", (s, isBad) =>
  s
    .send(plan("a", CARD))
    .start("a")
    .note("a", { type: "asked", action: "card", key: "1" })
    .undo("a", "card", isBad ? "2" : "1"),
);
rejects("compensation", "the card and the wallet both pay", (s, isBad) => {
  s.send(plan("a", CARD)).start("a");
  s.note("a", { type: "asked", action: "card", key: "key" }).commit("a", "wallet").succeed("a");
  if (!isBad) s.undo("a", "card", "key");
});

rejects("repair", "the same failure of a child after a retry", (s, isBad) => {
  s.begin(PARENT).start("a.c").note("a.c", { type: "injected", action: "s", error: FIRST_ERROR });
  s.see("a.c", isBad ? "failed" : "running", FIRST_ERROR).command({ kind: "retry" });
  s.start("a").throws("a", FIRST_ERROR).store("a", "failed");
});
rejects("repair", "a sibling that stays cancelled", (s, isBad) => {
  s.begin(PARENT).see("a.c", "waiting");
  if (!isBad) s.command({ kind: "cancel", id: "a.c" }, null, "unknown");
  s.command({ kind: "retry" }).start("a").throws("a", "cancelled", "job-cancelled").store("a", "failed");
});
rejects("repair", "a refusal although there is nothing to undo", (s, isBad) =>
  s
    .begin(isBad ? PARENT : UNDOING_PARENT)
    .see("a", "failed")
    .command({ kind: "retry" }, false),
);
rejects("repair", "the card after the wallet", (s, isBad) => {
  s.send(plan("a", CARD)).start("a").commit("a", "wallet").command({ kind: "retry" }).start("a");
  s.note("a", { type: "settled", action: "card", ...(!isBad && { error: "declined" }) });
});

rejects("repair", "a swallowed failure after the step that follows it", (s, isBad) => {
  const shape: Shape = { gather: "any", error: "rethrow", cleanUp: [], after: step("book") };
  s.send({ ...plan("a", step("card", { isOptional: true })), shapes: { 0: shape } }).start("a");
  s.note("a", { type: "reached", action: "book", failed: isBad ? ["card"] : [] });
  s.note("a", { type: "settled", action: "book" }).start("a").note("a", { type: "settled", action: "card" });
});
rejects("one-retry", "a failure that outlasts a retry, unless the outage does too", (s, isBad) => {
  s.begin(PARENT).inOrder(
    isBad,
    () => s.command({ kind: "retry" }),
    () => s.add({ type: "outage-ended", token: "a" }),
  );
  s.store("a", "failed", `${OUTAGE} in allSettled`);
});

rejects("bookkeeping", "a child behind its parent", (s, isBad) =>
  s.begin(plan("a", child(plan("a.c"), { isBlocked: isBad }))).store("a.c", "waiting"),
);
rejects("bookkeeping", "a rate that is used up", (s, isBad) => s.add({ type: "rationed", isDone: !isBad }));

rejects("step-retries", "a failure that is not logged", (s, isBad) => {
  s.send(plan("a", { ...CARD, hasUndo: false })).start("a");
  for (const error of [FIRST_ERROR, SECOND_ERROR]) s.note("a", { type: "injected", action: "card", error });
  s.add({ type: "logged", text: isBad ? SECOND_ERROR : FIRST_ERROR });
  s.note("a", { type: "settled", action: "card", error: SECOND_ERROR });
});
rejects("step-retries", "a backoff that is not listed", (s, isBad) =>
  s.add({ type: "backoff", token: "a", isListed: !isBad }),
);
rejects("step-retries", "a cause without the child's error", (s, isBad) => {
  const error = `${isBad ? "the child has failed ".repeat(6) : ""}${FIRST_ERROR}`;
  s.begin(PARENT).store("a.c", "failed", FIRST_ERROR).throws("a", error).store("a", "failed", error);
});

rejects("reused-id", "a lost saga", (s, isBad) =>
  s.command({ plan: plan("a") }, null, isBad ? "committed" : "unknown"),
);
rejects("reused-id", "a dropped send after a cancellation", (s, isBad) =>
  s
    .send(plan("a"), REUSED)
    .start("a")
    .command({ kind: "cancel" }, true, isBad ? "committed" : "unknown")
    .send(plan("b"), REUSED),
);
rejects("reused-id", "a dropped send long after the end", (s, isBad) =>
  s
    .send(plan("a"), REUSED)
    .start("a")
    .see("a", isBad ? "cancelled" : "failed")
    .send(plan("b"), REUSED),
);
rejects("reused-id", "a second job while the first one waits", (s, isBad) =>
  s.send(plan("a"), REUSED).start("a")[isBad ? "start" : "succeed"]("a").send(plan("b"), REUSED).start("b"),
);
rejects("reused-id", "a start during the cancelled handler", (s, isBad) => {
  s.send(plan("a"), REUSED).start("a").command({ kind: "cancel" }).send(plan("b"), REUSED);
  s.inOrder(
    isBad,
    () => s.note("a", { type: "worked" }),
    () => s.start("b"),
  );
});
for (const kind of ["remove", "cancel"] as const)
  rejects("reused-id", `a job that keeps its id after ${kind}`, (s, isBad) =>
    s
      .send(plan("a"))
      .start("a")
      .command({ kind }, true, isBad ? "committed" : "unknown")
      .send(plan("b")),
  );
rejects("reused-id", "a cancellation that frees the id of a done job, but not a removal", (s, isBad) =>
  s
    .send(plan("a"))
    .start("a")
    .succeed("a")
    .command({ kind: isBad ? "cancel" : "remove" })
    .send(plan("b"))
    .start("b"),
);
rejects("event", "the approval of the previous job, but not one for a free id", (s, isBad) => {
  s.send(plan("a")).see("a", "waiting");
  s.inOrder(
    isBad,
    () => s.command({ kind: "remove" }),
    () => s.command({ kind: "t.notify" }, null, "committed", "yes"),
  );
  s.send(plan("b")).start("b").note("b", { type: "settled", action: EVENT, value: "yes" });
});

t.test("every rule for sagas has a case", async (t) => t.same([...tested].sort(), Object.keys(TREE_RULES).sort()));

t.test("the history of a child has its whole tree, but no other tree", async (t) => {
  const story = new Story().begin(PARENT).send(plan("other"), { id: "y" }).start("a.c").commit("a.c", "s");
  const text = historyOf(story.events, ["a.c"]).join("\n");
  t.match(text, /called .*saga-started .*"a".*reached .*saga-started .*"a\.c".*committed .*"s"/s);
  t.notMatch(text, contains("other"));
});
