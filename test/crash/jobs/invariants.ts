/**
 * The invariants of the kill loop. They compare what the processes have reported with what is stored at the end. No invariant depends
 * on how fast a process is: a worker that stalls loses its lease, and a handler counts only while it holds one.
 */

import type { JobInfo } from "../../../runtime/client.js";
import { type Data, LIMITS, type Line, type QueueName, type Run } from "./place.js";

export type Stored = {
  jobs: readonly JobInfo<Data>[];
  /** The orders and the bills in each place that must have them. A bill is its order and its stamp. */
  orders: Readonly<Record<string, readonly string[]>>;
  bills: Readonly<Record<string, readonly string[]>>;
  /** A counter that each commit of a bill increments, by order. */
  billCounts: ReadonlyMap<string, unknown>;
};

type TimedRun = Run & { startedAt: number; endedAt?: number; claimedAt?: number };
/** A time during which an attempt has certainly held its lease. */
type Lease = { job: JobInfo<Data>; attempt: number; from: number; to: number };

export class Reports {
  readonly runs = new Map<string, TimedRun>();
  readonly #times = new Map<string, number>();

  note(line: Line): void {
    if (line.word === "started") this.runs.set(line.stamp, { ...line, startedAt: line.at });
    else if ("stamp" in line) {
      const time = line.word === "ended" ? { endedAt: line.at } : { claimedAt: line.claimedAt };
      Object.assign(this.runs.get(line.stamp) ?? {}, time);
    } else this.#times.set(`${line.word} ${line.order}`, line.at);
  }

  timeOf(word: Line["word"], order: string): number | undefined {
    return this.#times.get(`${word} ${order}`);
  }

  orders(word: Line["word"]): string[] {
    return [...this.#times.keys()].filter((key) => key.startsWith(`${word} `)).map((key) => key.slice(word.length + 1));
  }
}

export function violationsOf(reports: Reports, stored: Stored): string[] {
  const leases = leasesOf(reports, stored);
  const parcels = leases.filter(({ job }) => job.queue === "parcels");
  const grouped = leases.filter(({ job }) => job.group !== undefined);
  const groups = groupBy(grouped, ({ job }) => `group ${job.group} of ${job.queue}`);
  return [
    ...disagreements("orders", stored.orders),
    ...disagreements("bills", stored.bills),
    ...orderViolations(reports, stored),
    ...billViolations(reports, stored),
    ...runViolations(reports, stored),
    ...[...groups].flatMap(([group, some]) => [...overlaps(group, some, 1), ...overtakings(group, some, reports)]),
    ...overlaps("globalConcurrency", parcels, LIMITS.globalConcurrency),
    ...rateViolations(reports, stored),
  ];
}

function disagreements(what: string, places: Stored["orders"]): string[] {
  const [[first, expected] = ["", []], ...others] = Object.entries(places);
  return others
    .filter(([, found]) => found.toSorted().join() !== expected.toSorted().join())
    .map(([name, found]) => `the ${found.length} ${what} in ${name} are not the ${expected.length} in ${first}`);
}

/** An order and its jobs exist together or not at all, and so do a bill and its receipt. */
function orderViolations(reports: Reports, { jobs, orders, billCounts }: Stored): string[] {
  const taken = new Set(orders.orders);
  const sent = groupBy(jobs, ({ queue, data }) => `${queue} ${data.order}`);
  const mentioned = [...taken, ...jobs.filter(({ queue }) => queue !== "parcels").map(({ data }) => data.order)];
  const expected = (queue: QueueName, order: string) => Number((queue === "receipts" ? billCounts : taken).has(order));
  return [
    ...reports.orders("ordered").flatMap((order) => (taken.has(order) ? [] : [`order ${order} is lost`])),
    ...reports.orders("rolled back").flatMap((order) => (taken.has(order) ? [`${order} was not rolled back`] : [])),
    ...[...new Set(mentioned)].flatMap((order) =>
      (["mails", "bills", "receipts"] as const).flatMap((queue) => {
        const count = sent.get(`${queue} ${order}`)?.length ?? 0;
        return count === expected(queue, order)
          ? []
          : [`${order} has ${count} ${queue}, not ${expected(queue, order)}`];
      }),
    ),
  ];
}

/** The `job.transaction` of a done job has committed once, with the writes of the attempt whose result is kept. Any other has not. */
function billViolations(reports: Reports, { jobs, bills, billCounts }: Stored): string[] {
  const written = new Set(bills.keys);
  return jobs.flatMap(({ queue, state, result, data: { order } }) => {
    if (queue !== "bills") return [];
    const count = billCounts.get(order) ?? 0;
    const failures: [boolean, string][] = [
      [count !== Number(state === "done"), `has committed ${count} times`],
      [state === "done" && !written.has(`${order} ${result}`), "its result is not what was written"],
      [state !== "cancelled" && reports.timeOf("cancelled", order) !== undefined, "cancel() has resolved with true"],
      [state !== "done" && reports.timeOf("billed", order) !== undefined, "job.transaction() has reported a commit"],
    ];
    return failures.filter(([fails]) => fails).map(([, text]) => `the bill of ${order} is ${state}, and ${text}`);
  });
}

/** Every job has finished with the result of its last attempt. No attempt has run twice, and no handler has run without a job. */
function runViolations({ runs }: Reports, { jobs }: Stored): string[] {
  const known = new Set(jobs.map(nameOf));
  const attempts = groupBy([...runs.values()], (run) => `attempt ${run.attempt} of ${nameOf(run)}`);
  return [
    ...jobs.flatMap((job) => {
      if (job.state === "cancelled" && job.queue === "bills") return [];
      if (job.state !== "done") return [`${nameOf(job)} is ${job.state}, with the error ${job.error}`];
      const run = runs.get(String(job.result));
      const isLast = run && nameOf(run) === nameOf(job) && run.attempt === job.attempt;
      return isLast ? [] : [`${nameOf(job)} does not have the result of its attempt ${job.attempt}`];
    }),
    ...[...attempts].flatMap(([name, some]) => (some.length > 1 ? [`${name} has run ${some.length} times`] : [])),
    ...[...runs.values()].flatMap((run) =>
      known.has(nameOf(run)) ? [] : [`${nameOf(run)} has run, but is not stored`],
    ),
  ];
}

/** The attempt that has completed a job held its lease while it ran. Any other held it until its failure or crash was recorded. */
function leasesOf({ runs }: Reports, { jobs }: Stored): Lease[] {
  const byName = new Map(jobs.map((job) => [nameOf(job), job]));
  const leases = [...runs.values()].flatMap(({ attempt, stamp, startedAt, endedAt, ...run }) => {
    const job = byName.get(nameOf(run));
    const to = job?.result === stamp ? endedAt : job?.errors.find((error) => error.attempt === attempt)?.at;
    return job && to !== undefined && startedAt < to ? [{ job, attempt, from: startedAt, to }] : [];
  });
  return leases.sort((one, other) => one.from - other.from);
}

function overlaps(what: string, leases: readonly Lease[], most: number): string[] {
  let held: Lease[] = [];
  return leases.flatMap((lease) => {
    held = [...held.filter(({ to }) => to > lease.from), lease];
    const names = held.map(({ job, attempt }) => `attempt ${attempt} of ${job.id}`);
    return held.length > most ? [`${what}: ${names.join(" and ")} held their leases at the same time`] : [];
  });
}

/** A job whose commit was acknowledged before another job was sent must not run after that job. */
function overtakings(group: string, leases: readonly Lease[], reports: Reports): string[] {
  let newest: Data = { order: "", sentAt: 0 };
  return leases.flatMap(({ job: { queue, data } }) => {
    const committedAt = reports.timeOf(queue === "mails" ? "ordered" : "billed", data.order);
    if (data.sentAt > newest.sentAt) newest = data;
    const isLate = committedAt !== undefined && committedAt < newest.sentAt;
    return isLate ? [`${group}: ${data.order} has committed before ${newest.order}, but has run after it`] : [];
  });
}

function rateViolations({ runs }: Reports, { jobs }: Stored): string[] {
  const { max, perMs } = LIMITS.rateLimit;
  const claims = new Map<string, number | undefined>();
  for (const run of runs.values()) if (run.queue === "parcels") claims.set(`${run.id} ${run.attempt}`, run.claimedAt);
  for (const job of jobs) if (job.queue === "parcels") claims.set(`${job.id} ${job.attempt}`, job.startedAt);
  const times = [...claims.values()].filter((at) => at !== undefined).sort((one, other) => one - other);
  return times.slice(max).flatMap((at, index) => {
    const spanMs = at - Number(times[index]);
    // Both times are rounded to milliseconds.
    return spanMs < perMs - 1 ? [`rateLimit: ${max + 1} claims within ${spanMs} ms`] : [];
  });
}

function nameOf({ queue, id }: { queue: string; id: string }): string {
  return `job ${id} of ${queue}`;
}

function groupBy<Item>(items: readonly Item[], keyOf: (item: Item) => string): Map<string, Item[]> {
  const groups = new Map<string, Item[]>();
  for (const item of items) groups.get(keyOf(item))?.push(item) ?? groups.set(keyOf(item), [item]);
  return groups;
}
