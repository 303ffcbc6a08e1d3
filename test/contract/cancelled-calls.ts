/** What every store promises a caller that ends its wait by an `AbortSignal`. */

import { until } from "../../cli/terminal/polling.js";
import type { ReturningStore } from "../../runtime/client.js";
import type { Test } from "../tap.js";

export async function cancelledCalls(t: Test, store: ReturningStore): Promise<void> {
  const ended = AbortSignal.abort(new Error("the browser has gone"));
  const cancelled = { code: "cancelled" };

  await t.test("before it begins, nothing happens", async (t) => {
    await t.rejects(store.get("a", { signal: ended }), { ...cancelled, cause: { message: "the browser has gone" } });
    await t.rejects(store.changes({ signal: ended }), cancelled);
    const put = await store.put("never", 1, { signal: ended });
    t.match(put, { outcome: "aborted", why: cancelled, txn: String });
    const sent = await store.put("perhaps", 1, { signal: ended, id: "sent before, perhaps" });
    t.match(sent, { outcome: "unknown", why: cancelled, txn: "sent before, perhaps" });
    const work = () => t.fail("the function ran");
    t.match(await store.transaction(work, { signal: ended }), { outcome: "aborted", why: cancelled });
    t.match(await store.clear({ all: true }, { signal: ended }), { outcome: "aborted", why: cancelled });
    t.strictSame(await store.keys(), []);
    await t.rejects(store.get("a", { signal: "now" as never }), { code: "invalid", message: /AbortSignal/ });
  });

  await t.test("a function that runs is over, and a commit under way is unknown until somebody asks", async (t) => {
    const running = new AbortController();
    const work = store.transaction(
      async (t) => {
        t.put("half", 1);
        running.abort();
        await new Promise(() => undefined);
      },
      { signal: running.signal },
    );
    t.match(await work, { outcome: "aborted", why: cancelled });
    const sending = new AbortController();
    const committing = store.put("sent", 1, { signal: sending.signal });
    setImmediate(() => sending.abort());
    const { outcome, txn } = await committing;
    t.match(outcome, /^(committed|unknown|aborted)$/);
    await until("it is decided", async () => (await store.outcome(txn)).outcome !== "undecided");
    const said = await store.outcome(txn);
    const { value } = await store.get("sent");
    t.equal(value === 1, said.outcome === "committed", `${outcome}, in truth ${said.outcome}`);
    if (outcome !== "unknown") t.equal(outcome === "committed", value === 1);
    t.equal((await store.get("half")).value, undefined);
  });

  await t.test("a function is cancelled, also if its reads have changed", (t) => cancelledAfterRead(t, store));

  await t.test("a wait for changes", (t) => cancelledWait(t, store));
}

async function cancelledAfterRead(t: Test, store: ReturningStore): Promise<void> {
  const running = new AbortController();
  let hasRead = false;
  const work = store.transaction(
    async (t) => {
      await t.get("stale");
      hasRead = true;
      await new Promise(() => undefined);
    },
    { signal: running.signal, deadlineMs: 120_000 },
  );
  await until("the function has read", () => hasRead);
  t.match(await store.put("stale", 1), { outcome: "committed" });
  running.abort();
  t.match(await work, { outcome: "aborted", why: { code: "cancelled" }, attempts: 1 });
}

async function cancelledWait(t: Test, store: ReturningStore): Promise<void> {
  const { position } = await store.changes();
  const waiting = new AbortController();
  const changes = store.changes({ since: position, deadlineMs: 60_000, signal: waiting.signal });
  setTimeout(() => waiting.abort(), 10);
  await t.rejects(changes, { code: "cancelled" });
}
