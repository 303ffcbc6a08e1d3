/**
 * Jobs for programs in other languages. They give no signs of life: each job comes with a ticket and a time, and the ticket says
 * later that the job is done or has failed. A job whose time is over goes to whoever asks next.
 */

import { AyesError } from "../api/errors.js";
import type { Value } from "../api/operations.js";
import type { Store } from "../api/store.js";
import { hiddenKey } from "../encoding/hidden-keys.js";
import { checkInteger } from "../validation/numbers.js";
import { requireObject } from "../validation/transactions.js";
import { TOGETHER } from "./batched-removal.js";
import { fail, finish } from "./completion.js";
import { SIGN_MS } from "./heartbeat.js";
import { allOf, idIn, type RunningRow, runningKey, signKey } from "./keys/layout.js";
import { Queue } from "./polling.js";
import { dataOf, type Taken, take } from "./transitions.js";
import { checkQueue, USUAL } from "./validation.js";

export type TicketedJob = { ticket: string; id: string; attempt: number; data: Value };
type Jobs = Pick<Store, "snapshot" | "read" | "get" | "scanAll" | "changes" | "transact" | "transaction">;

const HOUR_MS = 60 * 60 * 1000;
const WAIT_MOST_MS = 60_000;
/** By then a program that has taken a job has given a sign of life. Its last one expires after a minute. */
const FIRST_SIGN_MS = 4 * SIGN_MS;
/** Neither queues nor ids of transactions have it. */
const BETWEEN = "~";
const FIELDS = ["queue", "limit", "deadlineMs", "waitMs"];

/** Takes jobs that are due: waits for one, if there is none. `gone` says that nobody would get them any more. */
export async function takeTickets(store: Jobs, asked: unknown, gone: AbortSignal): Promise<TicketedJob[]> {
  const record = requireObject(asked, "the body", FIELDS);
  const queue = checkQueue(record.queue);
  const limit = checkInteger(record.limit ?? 1, "limit", 1, TOGETHER);
  const limitMs = checkInteger(record.deadlineMs ?? USUAL.deadlineMs, "deadlineMs", 1, 24 * HOUR_MS);
  const until = performance.now() + checkInteger(record.waitMs ?? 0, "waitMs", 0, WAIT_MOST_MS);
  for (;;) {
    const { position } = await store.changes();
    const overAt = await endOverdue(store, queue);
    const { due, nextAt } = await new Queue(store, queue).look(limit);
    if (gone.aborted) return [];
    const taken = due.length === 0 ? [] : await take(store, queue, due, { limitMs });
    if (taken.length > 0) return ticketed(store, taken);
    const restMs = Math.min(until - performance.now(), due.length > 0 ? 0 : Math.min(nextAt, overAt) - Date.now());
    if (performance.now() >= until) return [];
    await waitForNews(store, queue, position, restMs, gone);
  }
}

async function waitForNews(store: Jobs, queue: string, since: string, ms: number, gone: AbortSignal): Promise<void> {
  if (ms < 1) return;
  try {
    await store.changes({ prefix: hiddenKey(["waiting", queue]), since, deadlineMs: Math.ceil(ms), signal: gone });
  } catch (error) {
    if (!gone.aborted) throw error;
  }
}

export async function finishTicket(store: Jobs, ticket: string): Promise<void> {
  if ((await finish(store, await heldBy(store, ticket))) === "lost") throw lost();
}

/** Resolves with when the job is tried again; never, if it has failed for good. */
export async function failTicket(store: Jobs, ticket: string, error: string): Promise<number | undefined> {
  const ended = await fail(store, await heldBy(store, ticket), error, USUAL);
  if (ended === "lost") throw lost();
  return ended.dueAt;
}

async function ticketed(store: Jobs, taken: readonly Taken[]): Promise<TicketedJob[]> {
  const found = await dataOf(store, taken);
  return taken.flatMap(({ queue, id, version, row }, index) => {
    const data = found[index];
    if (data === undefined) return [];
    // A ticket stands in a path as it is, whatever the id is made of.
    const ticket = [queue, version, Buffer.from(id).toString("base64url")].join(BETWEEN);
    return [{ ticket, id, attempt: row.attempt, data }];
  });
}

async function heldBy(store: Jobs, ticket: string): Promise<Taken> {
  const [queue, version = "", written = ""] = ticket.split(BETWEEN);
  const id = Buffer.from(written, "base64url").toString();
  if (id === "") throw new AyesError("invalid", "the job ticket is not valid");
  const held = await store.get<RunningRow>(runningKey(checkQueue(queue), id));
  if (held.version !== version || held.value === undefined) throw lost();
  return { queue: checkQueue(queue), id, version, row: held.value };
}

function lost(): AyesError {
  return new AyesError(
    "not-found",
    "the job ticket is no longer valid, because the job has ended or its lease has expired",
  );
}

/**
 * Has jobs tried again whose time is over, by the clock of the server, which has also noted when they began; and those of programs that
 * are gone, since no other worker may be left to notice it. Resolves with when the time of the next one is over.
 */
async function endOverdue(store: Jobs, queue: string): Promise<number> {
  let nextAt = Number.POSITIVE_INFINITY;
  for await (const { key, value: row, version } of store.scanAll<RunningRow>({ prefix: allOf("running", queue) })) {
    const overAt = row.since + (row.limitMs ?? FIRST_SIGN_MS);
    if (overAt > Date.now()) nextAt = Math.min(nextAt, overAt);
    else if (row.program === undefined || (await store.get(signKey(row.program))).value === undefined) {
      const job = { queue, id: idIn(key), version, row };
      const why =
        row.program === undefined
          ? "the job did not finish before its lease expired"
          : "the worker crashed or stopped responding";
      await fail(store, job, why, { ...USUAL, backoffMs: () => 0 });
    }
  }
  return nextAt;
}
