/** An application with something for the dashboard to show, and a client for the dashboard's HTTP API. */

import { poll, until } from "../../../../../cli/terminal/polling.js";
import type { ReturningStore } from "../../../../../runtime/client.js";
import { startsWith, type Test } from "../../../../tap.js";

export type Shop = Pick<ReturningStore, "files" | "put" | "get" | "send" | "queue" | "work" | "dashboard">;

export const DECLINED = "the card was <b>declined</b>";

/** It has two chunks. */
const INVOICE = "1 tea\n".repeat(200_000);

/** Leaves two keys, a file, the waiting job `later` in `reports`, and the dead-lettered job `order-7` in `mails`. */
export async function fillShop(app: Shop): Promise<void> {
  // The first write creates the tables, which can exceed the default deadline on a busy machine.
  await app.put("orders/7", { total: 70 }, { deadlineMs: 60_000 });
  await app.files.write("orders/7.txt", INVOICE);
  await app.put("secret", "of another team");
  await app.send("reports", null, { id: "later", delayMs: 3_600_000 });
  await app.send("mails", { order: 7 }, { id: "order-7" });
  const worker = app.work("mails", (job) => job.fail(DECLINED));
  await until("the job is dead-lettered", async () => (await app.queue("mails").counts()).failed === 1);
  await worker.close();
}

export type Reply = { status: number; body: unknown };
export type Ask = (method: string, path: string, body?: unknown, headers?: Record<string, string>) => Promise<Reply>;

export function clientOf(url: string, send: (request: Request) => Promise<Response> = fetch): Ask {
  return async (method, path, body, headers = {}) => {
    const sent = body === undefined ? {} : { body: JSON.stringify(body) };
    const request = new Request(url + path, {
      method,
      ...sent,
      headers: { "content-type": "application/json", ...headers },
    });
    const response = await send(request);
    const isJson = response.headers.get("content-type")?.includes("json");
    return { status: response.status, body: await (isJson ? response.json() : response.text()) };
  };
}

/** Makes each kind of read that the page makes. */
export async function checkReads(t: Test, ask: Ask): Promise<void> {
  const expected = {
    "/v1/jobs": {
      queues: [
        { queue: "mails", failed: 1 },
        { queue: "reports", waiting: 1 },
      ],
    },
    "/v1/jobs/mails?state=failed": { jobs: [{ id: "order-7", data: { order: 7 }, error: DECLINED }] },
    "/v1/jobs/mails?state=all&id=order-7": { jobs: [{ state: "failed" }] },
    "/v1/jobs/reports?state=delayed": { jobs: [{ id: "later" }] },
    "/v1/queues?job=later": { queues: [{ queue: "reports", delayed: 1, expiredLeases: 0 }] },
    "/v1/causes/mails": { causes: [{ state: "failed", count: 1 }] },
    "/v1/activity/mails": { minutes: { length: 30 } },
    "/v1/jobs/mails?error=elsewhere": { jobs: { length: 0 } },
    "/v1/counts/reports": { delayed: 1 },
    "/v1/schedules": { schedules: [] },
    "/v1/scan?prefix=orders/": { entries: startsWith([{ key: "orders/7", value: { total: 70 } }]) },
    "/v1/keys/orders/7": { value: { total: 70 } },
    "/metrics": /^ayes_jobs_failed\{queue="mails"\} 1$/m,
    "/v1/openapi.json": { paths: { "/v1/retries": Object } },
  };
  for (const [path, body] of Object.entries(expected)) t.match(await ask("GET", path), { status: 200, body }, path);
  // Background work prepares transactions of its own for a moment.
  const doubts = await poll(
    () => ask("GET", "/v1/doubt"),
    ({ body }) => JSON.stringify(body).includes('"doubts":[]'),
  );
  t.match(doubts, { status: 200, body: { doubts: [] } });
  t.match(await ask("POST", "/v1/snapshot", { keys: ["orders/7"] }), { body: { entries: [{ value: { total: 70 } }] } });
  t.match(await ask("GET", "/v1/files"), { body: { files: [{ path: "orders/7.txt" }] } });
  t.ok((await ask("GET", "/v1/files/orders/7.txt")).body === INVOICE);
  t.match(await ask("GET", "/v1/files/orders/7.txt", undefined, { range: "bytes=2-4" }), { status: 206, body: "tea" });
  t.match(await ask("GET", "/", undefined, { accept: "text/html" }), { status: 200, body: /<title>Ayes/ });
}

export async function checkReadOnly(t: Test, ask: Ask, app: Shop): Promise<void> {
  t.match(await ask("GET", "/v1/session"), { body: { readOnly: true } });
  const refused = { status: 403, body: { error: { code: "forbidden", message: /read-only/ } } };
  t.match(await ask("POST", "/v1/retries", { queue: "mails" }), refused);
  t.match(await ask("POST", "/v1/bulk-actions", { queue: "mails", action: "remove" }), refused);
  t.match(await ask("PUT", "/v1/pauses/mails", {}), refused);
  t.match(await ask("POST", "/v1/tickets", { queue: "mails" }), refused);
  t.match(await ask("DELETE", "/v1/keys/secret"), refused);
  t.match(await ask("PUT", "/v1/files/new", 1), refused);
  t.match(await app.queue("mails").counts(), { failed: 1 });
}

export async function checkWrites(t: Test, ask: Ask, app: Shop): Promise<void> {
  t.match(await ask("PUT", "/v1/files/new", "x".repeat(70_000)), { status: 200 });
  t.match(await app.files.stat("new"), { size: 70_002 });
  t.match(await ask("DELETE", "/v1/files/new"), { status: 200 });
  t.match(await ask("POST", "/v1/retries", { queue: "mails", id: "order-7" }), { status: 200, body: { retried: 1 } });
  t.match(await ask("POST", "/v1/jobs/mails", { data: 8 }), { status: 200 });
  t.match(await app.queue("mails").counts(), { failed: 0, waiting: 2 });
  t.match(await ask("POST", "/v1/runs", { queue: "reports", id: "later" }), { status: 200 });
  t.match(await app.queue("reports").counts(), { ready: 1, delayed: 0 });
  const bulk = (fields: object, query = "") =>
    ask("POST", `/v1/bulk-actions${query}`, { queue: "reports", action: "cancel", ...fields });
  for (const wrong of [{ filter: { grup: "a" } }, { filter: null }, { group: "a" }, { dryRun: "yes" }])
    t.match(await bulk(wrong), { status: 400 });
  t.match(await bulk({}, "?group=a"), { status: 400 });
  for (const dryRun of [true, false]) t.match(await bulk({ dryRun }), { body: { count: 1, isComplete: true } });
  t.match(await app.queue("reports").counts(), { cancelled: 1 });
  t.match(await ask("PUT", "/v1/keys/orders/8", { total: 80 }), { status: 200 });
  t.match(await app.get("orders/8"), { value: { total: 80 } });
}
