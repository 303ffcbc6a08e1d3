/** A failed attempt is recorded with its reason, whatever the handler throws, and it leaves the data of its job unchanged. */

import { until } from "../../../../cli/terminal/polling.js";
import { jobsOf } from "../../../../runtime/addons/jobs/inspection.js";
import type { Job, JobHandler, ReturningStore } from "../../../../runtime/client.js";
import { t } from "../../../tap.js";
import { ODD_VALUES } from "../../api/odd-values.js";
import { everywhere, type Tried } from "./shops.js";
import { takeWarning } from "./warnings.js";

/** Lets one job fail, and returns the reason that is stored. */
async function storedReason(shop: ReturningStore, queue: string, make: () => unknown): Promise<string | undefined> {
  const worker = shop.work(queue, () => Promise.reject(make()), { maxAttempts: 1 });
  await shop.send(queue, 1);
  await until("the job has failed", async () => (await jobsOf(shop, queue, 1))[0]?.state === "failed");
  await worker.close();
  return (await jobsOf(shop, queue, 1))[0]?.error;
}

const anyThrownValue: Tried = async (t, [shop]) => {
  for (const [index, [name, { make, shows }]] of Object.entries(ODD_VALUES).entries()) {
    t.match(await storedReason(shop, `odd-${index}`, make), shows, name);
  }
  const wrapped = (): Error => new TypeError("fetch failed", { cause: new Error("certificate has expired") });
  t.match(await storedReason(shop, "cause", wrapped), /^TypeError: fetch failed .*certificate has expired/);
  t.equal(await storedReason(shop, "emoji", () => `!${"🎈".repeat(1100)}`), `!${"🎈".repeat(999)}`);
  t.equal(await storedReason(shop, "half", () => "half \ud83c"), "half \ufffd");
  await storedReason(shop, "escapes", () => "\u001b[2J\rgone\u202e");
  t.match(
    await takeWarning("of queue escapes"),
    /: \\u001b\[2J\\u000dgone\\u202e$/,
    "a warning cannot control a terminal",
  );
};

const unawaitedPromises: Tried = async (t, [shop]) => {
  const refuse = (): Promise<never> => Promise.reject(new Error("no"));
  let attempts = 0;
  const worker = shop.work(
    "unawaited",
    (job) => {
      attempts = job.attempt;
      if (job.attempt === 1) void job.transaction(refuse);
    },
    { backoffMs: refuse as never },
  );
  await shop.send("unawaited", 1);
  await until("the job is retried", () => attempts === 2);
  await worker.close();
  t.match(await takeWarning("of queue unawaited"), /job.transaction\(\) did not commit/);
  t.match(await takeWarning("the function backoffMs"), /default backoff applies: .*returned a promise/);
};

const abortedTransactions: Tried = async (t, [shop]) => {
  await shop.put("stock/tea", "none");
  const handlers: Record<string, [handler: JobHandler, reason: RegExp]> = {
    returned: [(job) => job.transaction((t) => t.add("stock/tea", -1)), /did not commit: .*a number.*stock\/tea/],
    declined: [(job) => void job.transaction((t) => t.abort("sold out")), /did not commit: sold out/],
    caught: [
      (job) => job.transaction(() => Promise.reject(new Error("no stock"))).catch(() => 0),
      /did not commit: no stock/,
    ],
  };
  for (const [name, [handler, reason]] of Object.entries(handlers)) {
    const queue = shop.queue(name);
    await queue.send(1, { id: "order" });
    await queue.drain(handler, { maxAttempts: 1 });
    t.match(await queue.get("order"), { state: "failed", error: reason }, name);
  }
};

const callsAfterTheHandler: Tried = async (t, [shop]) => {
  const queue = shop.queue("hasty");
  const jobs: Job[] = [];
  await queue.send(1);
  await queue.drain((job) => void jobs.push(job));
  const [job] = jobs as [Job];
  const advice = /^the handler of this job had already ended.*`await` is probably missing/;
  t.match(await job.transaction((t) => t.put("late", 1)), {
    outcome: "aborted",
    why: { code: "declined", detail: advice },
  });
  await t.rejects(
    job.step("late", (t) => t.put("late", 1)),
    { code: "declined", message: advice },
  );
  await t.rejects(job.sleep("nap", 1), { code: "declined", message: advice });
  t.equal((await shop.get("late")).value, undefined);
};

const unchangedJobData: Tried = async (t, [shop]) => {
  type Payout = { amounts: number[]; bytes: Uint8Array };
  const seen: string[] = [];
  const worker = shop.work<Payout>(
    "payouts",
    ({ data, attempt }) => {
      seen.push(`${data.amounts} ${[...data.bytes]}`);
      data.amounts.push(1200);
      data.bytes.fill(0);
      if (attempt === 1) throw new Error("the bank is busy");
    },
    { backoffMs: 0 },
  );
  await shop.send("payouts", { amounts: [12], bytes: Buffer.from([7]) });
  await until("the job is retried", () => seen.length === 2);
  await worker.close();
  t.same(seen, ["12 7", "12 7"]);
};

const unchangedReads: Tried = async (t, [shop, other]) => {
  await shop.put(["cart", 1], { items: ["tea"] });
  const reread = await shop.transaction(async (t) => {
    (await t.get<{ items: string[] }>(["cart", 1])).value?.items.push("never written");
    (await t.scan({ prefix: ["cart"] })).entries.pop();
    return [(await t.get(["cart", 1])).value, (await t.scan({ prefix: ["cart"] })).entries.length];
  });
  t.same("value" in reread && reread.value, [{ items: ["tea"] }, 1], "a second read returns what is stored");

  const changedKey = await shop.transaction(
    async (t) => {
      const { key } = await t.get(["cart", 2]);
      (key as unknown[]).pop();
      await other.put(["cart", 2], "taken");
      t.put(["cart", 2], "mine");
    },
    { maxAttempts: 1 },
  );
  t.match(changedKey, { outcome: "aborted" }, "a read is checked under the key that was read");

  const reusedCheck = await shop.transaction((t) => {
    const check = { key: ["cart", 1], is: "absent" as const };
    t.check(check);
    check.key = ["cart", 3];
    t.put("unchecked", 1);
  });
  t.match(reusedCheck, { why: { code: "check-failed" } }, "a check is kept as it was at the call");
};

const shortenedTexts: Tried = async (t, [shop]) => {
  const [cut, stored, notes] = ["Ann 🎂".slice(0, -1), "Ann \ufffd", shop.queue<Record<string, string>>("notes")];
  await notes.send({ [cut]: cut, whole: "🎂\0" }, { id: "note" });
  await notes.drain(async (job) => [
    job.data,
    await job.call("charge", () => cut),
    await job.step("save", () => cut),
    cut,
  ]);
  t.same(await notes.result("note"), [{ [stored]: stored, whole: "🎂\0" }, stored, stored, stored]);
  await t.rejects(async () => notes.send({}, { id: cut }), { code: "invalid" });
  await t.rejects(shop.put(cut, 1), { code: "invalid" });
};

const storedCauses: Tried = async (t, [shop]) => {
  const cause = Object.assign(new Error("duplicate key"), { code: "23505", body: "private" });
  const response = new Response("private", { status: 409, headers: { "set-cookie": "private" } });
  const [buyers, seen] = [shop.queue("buyers"), [] as unknown[]];
  await buyers.send(null);
  await buyers.drain(
    async (job) => {
      const fail = () => Promise.reject(Object.assign(new Error("query failed", { cause }), { response }));
      await job.call("list", fail).catch((error) => seen.push([error.cause?.code, error.cause?.body, error.response]));
      await job.sleep("pack", 60_000);
    },
    { skipDelays: true },
  );
  t.strictSame(seen, Array(2).fill(["23505", undefined, { status: 409 }]), "in the first run and in the replay");
};

const storedResponses: Tried = async (t, [shop]) => {
  const response = { status: 503, headers: { "retry-after": "7" }, data: { message: "private" } };
  const [receipts, seen] = [shop.queue("receipts"), [] as unknown[]];
  await receipts.send(null);
  await receipts.drain(
    async (job) => {
      const fail = () => Promise.reject(Object.assign(new Error("refused"), { response }));
      await job.call("mail", fail, { retry: { maxAttempts: 1 } }).catch(({ response: stored }) => {
        const headers = [stored?.headers["retry-after"], stored?.headers.get("retry-after")];
        seen.push([stored?.status, stored?.data.message, stored?.body.message, ...headers, JSON.stringify(stored)]);
      });
      await job.sleep("pack", 60_000);
    },
    { skipDelays: true, maxAttempts: 1 },
  );
  const expected = [503, undefined, undefined, undefined, undefined, '{"status":503}'];
  t.strictSame(seen, [expected, expected], "in the first run and in the replay");
};

everywhere(t, "failed attempts", async (t, programs) => {
  await t.test("a handler can look into the response of a stored error", (t) => storedResponses(t, programs));
  await t.test("a text that is cut inside an emoji fails no job", (t) => shortenedTexts(t, programs));
  await t.test("a stored error keeps the code of its cause and its status", (t) => storedCauses(t, programs));
  await t.test("any thrown value is recorded", (t) => anyThrownValue(t, programs));
  await t.test("promises that a handler does not await end no process", (t) => unawaitedPromises(t, programs));
  await t.test("a failed job keeps the reason for which its transaction aborted", (t) =>
    abortedTransactions(t, programs),
  );
  await t.test("a call after the end of the handler names the missing await", (t) => callsAfterTheHandler(t, programs));
  await t.test("each attempt gets the data that was sent", (t) => unchangedJobData(t, programs));
  await t.test("a transaction function cannot change its own reads", (t) => unchangedReads(t, programs));
});
