/** The calls by which a client uses the dispatcher of its server, and the form in which claims cross the connection. */

import type { Value as Encoded } from "../../../../../actors/transaction.js";
import { decodeValue, encodeValue } from "../../../../encoding/values.js";
import type { JobCalls, Subscription } from "../../../../engines/calls/table.js";
import { compact } from "../../../../support/defined-properties.js";
import { mustBe } from "../../../../validation/expectations.js";
import { checkInteger } from "../../../../validation/numbers.js";
import { checkFlag } from "../../../../validation/requests.js";
import { requireObject } from "../../../../validation/transactions.js";
import type { Claim } from "../../job-store.js";
import { DAY_MS } from "../../policy.js";
import { checkPolicy, checkQueue } from "../../validation.js";
import type { ClaimOrder } from "../claiming.js";
import type { RunningRow } from "../layout.js";
import { type LeasedJob, leasedJob } from "../rows.js";
import type { QueueEvent } from "./notifications.js";

export type DispatchCalls = JobCalls<ClaimOrder, SentClaim, QueueEvent>;

/** The row is JSON text, because it can hold the application's data. `data` is set if it does not. */
type SentJob = { id: string; row: Encoded; version: string; hasHistory: boolean; data?: Encoded };
export type SentClaim = Omit<Claim, "jobs"> & { jobs: SentJob[] };

const MAX_SUBSCRIPTIONS = 100_000;
const NAME = /^\w{1,64}$/;
const WORKER = /^.{1,512}$/su;

export function writeClaim({ jobs, nextMs, isWithheld }: Claim): SentClaim {
  const sent = (jobs as LeasedJob[]).map(({ id, row, version, hasHistory, data }): SentJob => {
    const apart = compact({ data: row.data === undefined ? data : undefined });
    return { id, row: encodeValue(row), version, hasHistory, ...apart };
  });
  return { jobs: sent, nextMs, isWithheld };
}

export function readClaim(queue: string, { jobs, nextMs, isWithheld }: SentClaim): Claim {
  const leased = jobs.map(({ id, row, version, hasHistory, data }) => ({
    // Bytes arrive as a view of the whole frame.
    ...leasedJob(
      queue,
      id,
      decodeValue(row) as RunningRow,
      version,
      typeof data === "object" ? new Uint8Array(data) : data,
    ),
    hasHistory,
  }));
  return { jobs: leased, nextMs, isWithheld };
}

/** An order shares its commit with those of other clients, so nothing in it may make that commit fail. */
export function checkOrder(given: unknown): ClaimOrder {
  const order = requireObject(given, "the claim");
  const terms = requireObject(order.terms, "the terms of the lease");
  const { globalConcurrency, rateLimit } = checkPolicy({
    globalConcurrency: order.globalConcurrency,
    rateLimit: order.rateLimit,
  });
  return {
    queue: checkQueue(order.queue),
    limit: checkCount(order.limit, "limit", 1),
    allowsSuspects: checkFlag(order.allowsSuspects, "allowsSuspects"),
    globalConcurrency,
    rateLimit,
    terms: {
      lease: checkText(terms.lease, "lease", NAME),
      leaseMs: checkInteger(terms.leaseMs, "leaseMs", 1, DAY_MS),
      worker: checkText(terms.worker, "worker", WORKER),
      heartbeat: checkText(terms.heartbeat, "heartbeat", NAME),
      isRenewed: checkFlag(terms.isRenewed, "isRenewed"),
      beat: terms.beat === undefined ? undefined : checkCount(terms.beat, "beat", 0),
    },
  };
}

export function checkSubscriptions(given: unknown): Subscription[] {
  if (!Array.isArray(given) || given.length > MAX_SUBSCRIPTIONS || !given.every(Array.isArray))
    throw mustBe("the subscriptions", `a list of up to ${MAX_SUBSCRIPTIONS} pairs`, given);
  return given.map(([number, queue]) => [checkCount(number, "the number of a subscription", 0), checkQueue(queue)]);
}

function checkCount(given: unknown, name: string, least: number): number {
  return checkInteger(given, name, least, Number.MAX_SAFE_INTEGER);
}

function checkText(given: unknown, name: string, form: RegExp): string {
  if (typeof given === "string" && form.test(given)) return given;
  throw mustBe(name, `a string that matches ${form}`, given);
}
