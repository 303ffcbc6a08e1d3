/** The subcommands of `ayes jobs` that write. */

import { InvalidArgumentError } from "commander";
import { AyesError } from "../../../runtime/api/errors.js";
import type { Value } from "../../../runtime/api/operations.js";
import { withoutTags } from "../../../runtime/encoding/payloads.js";
import { valueIn } from "../../statements/parsing/arguments.js";
import { counted } from "../../terminal/amounts.js";
import { printWarning } from "../../terminal/engine.js";
import { Problem } from "../../terminal/problem.js";
import { fileReader, load } from "../../terminal/values.js";
import { bulkOptions, changeAll, confirmRepeats, isBulk } from "./bulk.js";
import { timeText } from "./output.js";
import { warnIfUnknown } from "./queue-names.js";
import { duration, inspection, type Subcommand, tokenOf } from "./subcommand.js";

const DATA =
  "DATA is JSON or plain text, @FILE for the content of a file, or @- for standard input. Its default is null.";
const NAME = "the name of the schedule (default: the queue's unnamed schedule)";
const ISO_TIME = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/;

const send: Subcommand = {
  summary: "send a job, and print its id",
  about: DATA,
  words: ["QUEUE", "[DATA]"],
  options: (command) =>
    command
      .option("--id <id>", "an idempotency key: the same id creates no second job within a day")
      .option("--deduplicate <time>", "with --id: how long the id stays taken (default: 1d)", duration)
      .option("--max-attempts <n>", "override the worker's maxAttempts for this job", integer)
      .option("--delay <time>", "run the job no earlier than after this time, such as 30s, 10m or 1d", duration)
      .option("--at <time>", "run the job no earlier than this time, such as 2030-01-31T09:00Z", instant)
      .option("--group <key>", "jobs in the same group run one at a time, in order")
      .option("--priority <n>", "jobs with a higher priority are claimed first (default: 0)", integer)
      .option("--replace", "with --id: replace a waiting or failed job, or follow a running or finished job"),
  examples: [
    `ayes jobs send mails '{"order": 7}' --id order-7`,
    "ayes jobs send mails @mail.json --delay 10m --priority 5",
    "ayes jobs send reindex --id products --replace --delay 30s",
  ],
  creates: true,
  async run(store, [queue = "", data], { id, delay, at, group, priority, replace, deduplicate, maxAttempts }) {
    if (delay !== undefined && at !== undefined) throw new Problem("--delay and --at cannot be used together");
    if (replace && id === undefined) throw new Problem("--replace requires --id, which names the job to replace");
    const sent = await store.queue(queue).send(await dataOf(data), {
      id,
      delayMs: delay,
      at,
      group,
      priority,
      replace,
      deduplicateMs: deduplicate,
      maxAttempts,
    });
    if (sent.outcome !== "committed") throw AyesError.ofResult(sent);
    return { kind: "done", text: sent.value, facts: { outcome: sent.outcome, txn: sent.txn, id: sent.value } };
  },
};

const cancel: Subcommand = {
  summary: "cancel a waiting, running or failed job",
  about:
    "The signal of a running job is aborted, and its job.transaction() can no longer commit. The job is kept for a day " +
    "in the state cancelled.",
  words: ["QUEUE", "[ID]"],
  options: bulkOptions,
  examples: ["ayes jobs cancel mails order-7", "ayes jobs cancel mails --group tenant-7"],
  async run(store, [queue = "", id], flags) {
    if (isBulk("cancel", id, flags)) return changeAll(store, queue, "cancel", flags);
    await (await inspection()).cancel(store, queue, id);
    return { kind: "done", text: `job ${id} was cancelled`, facts: { cancelled: id } };
  },
};

const retry: Subcommand = {
  summary: "retry a failed job, or all failed jobs in a queue",
  about: "Each job starts again from its first attempt. A saga whose compensation has begun cannot be retried.",
  words: ["QUEUE", "[ID]"],
  options: (command) =>
    bulkOptions(command).option(
      "--reopen <step>",
      'run this step again although its failure is final; can be repeated; "" names no step',
      (step: string, earlier: string[] = []) => [...earlier, step],
    ),
  examples: [
    "ayes jobs retry mails order-7",
    "ayes jobs retry orders order-7 --reopen ship",
    "ayes jobs retry mails",
    "ayes jobs retry mails --error 'status 503'",
  ],
  async run(store, [queue = "", id], flags) {
    if (flags.reopen && id === undefined) throw new Problem("--reopen requires the ID of a job. Nothing was changed");
    if (isBulk("retry", id, flags)) return changeAll(store, queue, "retry", flags);
    const [jobs, reopen] = [await inspection(), flags.reopen?.filter((name) => name !== "")];
    if (process.stdin.isTTY && process.stderr.isTTY && !flags.yes)
      await confirmRepeats((await jobs.previewRetry(store, queue, id, reopen)).failures);
    const count = await jobs.retry(store, queue, id, reopen);
    return { kind: "done", text: `${counted(count, "job")} will be retried`, facts: { retried: count } };
  },
};

const run: Subcommand = {
  summary: "run a delayed or retrying job now",
  about:
    "It skips the rest of the job's delay or backoff. A suspended saga replays, and skips no wait that its handler still has.",
  words: ["QUEUE", "[ID]"],
  options: bulkOptions,
  examples: ["ayes jobs run mails order-7", "ayes jobs run mails --all --state retrying"],
  async run(store, [queue = "", id], flags) {
    if (isBulk("run", id, flags)) return changeAll(store, queue, "run", flags);
    await (await inspection()).runNow(store, queue, id);
    return { kind: "done", text: `job ${id} is due now`, facts: { due: id } };
  },
};

const notify: Subcommand = {
  summary: "send an event to a saga",
  about: `The job's waitFor(NAME) resolves with DATA. An event that comes early is kept. ${DATA}`,
  words: ["QUEUE", "ID", "NAME", "[DATA]"],
  examples: ["ayes jobs notify checkout order-7 review ok"],
  async run(store, [queue, id, name, data]) {
    await (await inspection()).notify(store, queue, id, name, await dataOf(data));
    return { kind: "done", text: `the event ${name} was sent to job ${id}`, facts: { notified: id } };
  },
};

const remove: Subcommand = {
  summary: "delete a job without keeping a record",
  about:
    "It removes a waiting, running or failed job. A done or cancelled job is removed only with --state. Without an ID, it removes the " +
    "matching jobs of all states. The ID - stands " +
    "for the queue's unnamed schedule.",
  words: ["QUEUE", "[ID]"],
  options: bulkOptions,
  examples: [
    "ayes jobs remove mails order-7",
    "ayes jobs remove mails order-7 --state done",
    "ayes jobs remove mails --state failed --error 'no such address'",
  ],
  async run(store, [queue = "", id], flags) {
    if (isBulk("remove", id, flags)) return changeAll(store, queue, "remove", flags);
    const removed = await (await inspection()).remove(store, queue, id, flags.state, asFlag);
    const text = `${removed === "job" ? `job ${id}` : "the schedule"} was removed`;
    return { kind: "done", text, facts: { removed: id } };
  },
};

const pause: Subcommand = {
  summary: "stop all workers from claiming the jobs of a queue",
  about: "Running jobs finish, and jobs can still be sent. The queue stays paused until `ayes jobs resume`.",
  words: ["QUEUE"],
  examples: ["ayes jobs pause mails"],
  async run(store, [queue = ""]) {
    await warnIfUnknown(store, queue);
    await store.queue(queue).pause();
    return { kind: "done", text: `queue ${queue} is paused`, facts: { paused: queue } };
  },
};

const resume: Subcommand = {
  summary: "resume a paused queue",
  about: "It does nothing if the queue is not paused.",
  words: ["QUEUE"],
  examples: ["ayes jobs resume mails"],
  async run(store, [queue = ""]) {
    await warnIfUnknown(store, queue);
    await store.queue(queue).resume();
    return { kind: "done", text: `queue ${queue} is resumed`, facts: { resumed: queue } };
  },
};

const schedule: Subcommand = {
  summary: "send a job at each time that matches a cron pattern",
  about: `It replaces the queue's schedule of the same name. Quote PATTERN, so that the shell does not expand its stars. ${DATA}`,
  words: ["QUEUE", "PATTERN", "[DATA]"],
  options: (command) =>
    command
      .option("--name <name>", NAME)
      .option("--time-zone <zone>", "the time zone of the pattern, such as Europe/Berlin (default: UTC)"),
  examples: [
    "ayes jobs schedule reports '0 3 * * *'",
    `ayes jobs schedule reports '0 9 * * 1' '{"region": "eu"}' --name eu --time-zone Europe/Berlin`,
  ],
  creates: true,
  async run(store, [queue, pattern, data], { name, timeZone }) {
    const options = { name, timeZone, data: await dataOf(data) };
    const facts = await (await inspection()).setSchedule(store, queue, pattern, options);
    return { kind: "done", text: `the next job is due at ${timeText(facts.dueAt)}`, facts };
  },
};

const unschedule: Subcommand = {
  summary: "remove a schedule",
  about: "Jobs that the schedule has sent are kept.",
  words: ["QUEUE"],
  options: (command) => command.option("--name <name>", NAME),
  examples: ["ayes jobs unschedule reports", "ayes jobs unschedule reports --name eu"],
  async run(store, [queue], { name }) {
    const removed = await (await inspection()).removeSchedule(store, queue, name, asFlag);
    return { kind: "done", text: "the schedule was removed", facts: { removed } };
  },
};

export const CHANGES: Readonly<Record<string, Subcommand>> = {
  send,
  cancel,
  retry,
  run,
  notify,
  remove,
  pause,
  resume,
  schedule,
  unschedule,
};

function asFlag(name: string, value: string): string {
  return `--${name} ${value}`;
}

/** Reads the data of a job as `ayes put` reads a value. */
async function dataOf(word: string | undefined): Promise<Value> {
  if (word === undefined) return null;
  // Commander drops the `--`. The data is the last word, so it follows any `--` but a final one.
  const isBehind = process.argv.slice(0, -1).includes("--");
  const source = valueIn({ ...tokenOf(word), ...(isBehind && { behindOptions: true }) });
  if ("literal" in source && source.respelled !== undefined) {
    printWarning(`${word} is stored as the number ${source.literal}. To send it as text, write '"${word}"'`);
  }
  return withoutTags(await load(source, fileReader(process.stdin))) as Value;
}

function integer(text: string): number {
  if (!/^[+-]?\d{1,10}$/.test(text)) throw new InvalidArgumentError("Expected an integer, such as 5 or -1.");
  return Number(text);
}

/** A time without a zone is ambiguous, and a shorter number is probably in seconds. Either would run the job at the wrong time. */
function instant(text: string): number {
  if (/^\d{12,15}$/.test(text)) return Number(text);
  const [, day = ""] = ISO_TIME.exec(text) ?? [];
  const at = Date.parse(text);
  // JavaScript takes 30 February for a day in March.
  if (at >= 0 && new Date(day).toJSON()?.startsWith(day)) return at;
  throw new InvalidArgumentError(
    "Expected a time with its zone, such as 2030-01-31T09:00Z or 2030-01-31T10:00+01:00, or milliseconds since 1970. A number with fewer than 12 digits looks like seconds.",
  );
}
