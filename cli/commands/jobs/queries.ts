/** The subcommands of `ayes jobs` that only read. */

import { AyesError } from "../../../runtime/api/errors.js";
import type { JobInfo } from "../../../runtime/api/jobs.js";
import { DEFAULT_ENTRIES, LIMITS } from "../../../runtime/api/limits.js";
import { printWarning } from "../../terminal/engine.js";
import { count, none } from "../../terminal/options.js";
import { Problem } from "../../terminal/problem.js";
import type { View } from "../../terminal/view.js";
import { countsText, jobsText, jobText, queuesText, schedulesText } from "./output.js";
import { warnIfUnknown } from "./queue-names.js";
import { duration, filterOptions, inspection, LISTED_STATES, overview, type Subcommand } from "./subcommand.js";

const DAY_MS = 86_400_000;

const list: Subcommand = {
  summary: "list the queues, or the jobs in a queue",
  about:
    "Without QUEUE, it shows how many jobs are waiting, running and failed in each queue, and how long the oldest ready " +
    "job has waited. With QUEUE, it shows the failed, running and waiting jobs, up to the limit for each state, and the " +
    "schedules. --json has the data of each job. Done and cancelled jobs appear only with --state, which also adds results and errors to --json.",
  words: ["[QUEUE]"],
  options: (command) =>
    filterOptions(command)
      .choice("--state <state>", "list the jobs in this state", LISTED_STATES)
      .option("--limit <n>", `the most jobs to list (default: ${DEFAULT_ENTRIES} in a terminal, otherwise all)`, count)
      .option("--offset <n>", "skip this many jobs. It requires a single --state", none),
  examples: ["ayes jobs list mails", "ayes jobs list mails --state done --limit 20 --offset 20"],
  async run(store, [queue], { state: given, group, error, limit, offset, json = false }, view) {
    const state = given ?? ((group ?? error) === undefined ? undefined : "all");
    const { jobBody, listing } = await inspection();
    if (queue !== undefined) {
      const most = limit ?? defaultLimit(view);
      const jobs = await listing(store, queue, { state, group, error, limit: most, offset, withData: json });
      if (jobs.length === 0) await warnIfUnknown(store, queue);
      if (jobs.length >= most) reportCut(queue, jobs.length, offset, limit === undefined && !view.terminal);
      return { kind: "table", text: jobsText(view, jobs, state), facts: { jobs: jobs.map(jobBody) } };
    }
    if ((state ?? limit ?? offset) !== undefined) {
      throw new Problem(
        "--group, --error, --state, --limit and --offset select jobs, so they require a queue: ayes jobs list QUEUE",
      );
    }
    const queues = await (await overview()).activeQueuesOf(store);
    const paused = queues.filter(({ pausedAt }) => pausedAt !== undefined).map((one) => one.queue);
    if (paused.length > 0 && !json)
      printWarning(`paused: ${paused.join(", ")}. Resume with \`ayes jobs resume QUEUE\``);
    return { kind: "table", text: queuesText(view, queues), facts: { queues } };
  },
};

function defaultLimit({ terminal }: View): number {
  return terminal ? DEFAULT_ENTRIES : LIMITS.pageEntries;
}

/** A script that has set no limit must not take a part for the whole list. */
function reportCut(queue: string, count: number, offset = 0, isWhole = false): void {
  const next = "select fewer with --state or --group, or read pages with --state, --limit and --offset";
  if (isWhole) throw new AyesError("too-large", `queue ${queue} has too many jobs for one list`, { next });
  printWarning(`the list has reached its limit. For more jobs, pass --offset ${offset + count}`);
}

const get: Subcommand = {
  summary: "show a job with its data, result, errors, times and steps",
  about: "A done or cancelled job can be shown until its keepMs has passed, which is one day by default.",
  words: ["QUEUE", "ID"],
  examples: ["ayes jobs get mails order-7", "ayes jobs get mails order-7 --json | jq .errors"],
  async run(store, [queue, id], _, view) {
    const { jobBody, jobOf } = await inspection();
    const job = (await jobOf(store, queue, id, "all")) as JobInfo;
    return { kind: "table", text: jobText(view, job), facts: jobBody(job) };
  },
};

const counts: Subcommand = {
  summary: "count the jobs in a queue by state",
  about:
    "A waiting job is ready if it is due. Otherwise it is retrying if it is in a backoff, and delayed if it is not.",
  words: ["QUEUE"],
  examples: ["ayes jobs counts mails"],
  async run(store, [queue = ""], _, view) {
    const facts = await store.queue(queue).counts();
    if (Object.values(facts).every((count) => count === 0)) await warnIfUnknown(store, queue);
    return { kind: "table", text: countsText(view, facts), facts };
  },
};

const result: Subcommand = {
  summary: "wait until a job is done, and print its result",
  about: "The result is what the job's handler has returned. If the job has no result, nothing is printed.",
  words: ["QUEUE", "ID"],
  options: (command) =>
    command.option("--deadline <time>", "how long to wait, such as 90s or 10m (default: 30s)", duration),
  examples: ["ayes jobs result mails order-7", 'ayes jobs result reports "$(ayes jobs send reports)" --deadline 10m'],
  exitCodes:
    "0 the job is done   1 the job has failed, was cancelled or is unknown   2 invalid usage or input   " +
    "3 cluster unreachable   4 the job has not finished by the deadline",
  async run(store, [queue, id = ""], { deadline }) {
    const { awaitResult, jobBody } = await inspection();
    const { DEFAULT_RESULT_MS } = await import("../../../runtime/addons/jobs/policy.js");
    const deadlineMs = deadline ?? DEFAULT_RESULT_MS;
    if (deadlineMs < 1 || deadlineMs > DAY_MS) throw new Problem("--deadline must be between 1ms and 1d");
    const advice = "read its errors with `ayes jobs get QUEUE ID`, and retry it with `ayes jobs retry QUEUE ID`";
    const value = await awaitResult(store, queue, id, { deadlineMs, advice });
    return { kind: "value", value, facts: jobBody({ id, result: value }) };
  },
};

const schedules: Subcommand = {
  summary: "list the schedules of a queue, or of all queues",
  about: "A worker sends the job of a schedule. So a next time in the past means that the queue has no worker.",
  words: ["[QUEUE]"],
  examples: ["ayes jobs schedules", "ayes jobs schedules reports"],
  async run(store, [queue], _, view) {
    const found = await (await inspection()).schedulesOf(store, queue);
    if (queue !== undefined && found.length === 0) await warnIfUnknown(store, queue);
    return { kind: "table", text: schedulesText(view, found), facts: { schedules: found } };
  },
};

export const QUERIES: Readonly<Record<string, Subcommand>> = { list, get, counts, result, schedules };
