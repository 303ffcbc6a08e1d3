/** The form of `ayes jobs retry`, `run`, `cancel` and `remove` that changes all jobs that match a filter. */

import { createInterface } from "node:readline";
import type { BulkRun } from "../../../runtime/addons/jobs/bulk-actions.js";
import type { BulkAction } from "../../../runtime/addons/jobs/selection/summary.js";
import type { FollowedFailure } from "../../../runtime/api/sagas.js";
import { printable } from "../../../runtime/diagnostics/warnings.js";
import { compact } from "../../../runtime/support/defined-properties.js";
import type { Reply } from "../../statements/reply.js";
import { counted } from "../../terminal/amounts.js";
import type { Command } from "../../terminal/command.js";
import { printWarning } from "../../terminal/engine.js";
import { Problem } from "../../terminal/problem.js";
import { showBar } from "../../terminal/progress.js";
import { warnIfUnknown } from "./queue-names.js";
import { filterOptions, type JobFlags, LISTED_STATES, type Queues } from "./subcommand.js";

const DONE: Readonly<Record<BulkAction, string>> = {
  retry: "retried",
  run: "made due",
  cancel: "cancelled",
  remove: "removed",
};

export function bulkOptions(command: Command): Command {
  return filterOptions(command.option("--all", "instead of ID: all jobs that match the options"))
    .choice("--state <state>", "only jobs in this state", LISTED_STATES)
    .option("--dry-run", "count the matching jobs, and change nothing")
    .option("--yes", "at a terminal, do not ask for confirmation");
}

/** An ID that an unset shell variable has left out must not select all jobs. Only `retry QUEUE` has always done that. */
export function isBulk(
  action: BulkAction,
  id: string | undefined,
  { all, state, group, error, dryRun }: JobFlags,
): boolean {
  if (id === undefined) {
    if (all || (group ?? error) !== undefined || action === "retry") return true;
    throw new Problem(
      `wrong number of arguments (usage: ayes jobs ${action} QUEUE ID). To ${action} many jobs, add --all, --group or --error`,
    );
  }
  const [flag] = Object.keys(
    compact({ all, group, error, "dry-run": dryRun, state: action === "remove" ? undefined : state }),
  );
  if (flag !== undefined) throw new Problem(`--${flag} cannot be used with an ID. Nothing was changed`);
  return false;
}

export async function changeAll(store: Queues, queue: string, action: BulkAction, flags: JobFlags): Promise<Reply> {
  const [{ BulkRun }, { jobsIn }] = await Promise.all([
    import("../../../runtime/addons/jobs/bulk-actions.js"),
    import("../../../runtime/addons/jobs/jobs.js"),
  ]);
  const { state, group, error, dryRun } = flags;
  const bulk = new BulkRun(
    jobsIn(store),
    queue,
    action,
    compact({ state: state === "all" ? undefined : state, group, error }),
  );
  const count = await (dryRun ? bulk.count() : runWithBar(bulk, queue, action, flags));
  if (count === 0) await warnIfUnknown(store, queue);
  if (action === "retry") warnOfSkipped(queue, bulk.skipped);
  const verb = dryRun ? "would be" : action === "retry" ? "will be" : count === 1 ? "was" : "were";
  const facts =
    action === "retry" && !dryRun ? { retried: count, ...(bulk.skipped > 0 && { skipped: bulk.skipped }) } : { count };
  return { kind: "done", text: `${counted(count, "job")} ${verb} ${DONE[action]}`, facts };
}

function warnOfSkipped(queue: string, count: number): void {
  if (count === 0) return;
  printWarning(
    `${counted(count, "failed job")} cannot be retried, because of a final failure, a compensation or a parent, and ${count === 1 ? "was" : "were"} skipped. For the reason, run \`ayes jobs retry ${queue} ID\``,
  );
}

async function runWithBar(bulk: BulkRun, queue: string, action: BulkAction, { yes, quiet }: JobFlags): Promise<number> {
  const total = process.stderr.isTTY ? await bulk.count() : undefined;
  if (total === 0) return 0;
  if (total && process.stdin.isTTY && !yes && (action === "cancel" || action === "remove")) {
    const question = `${counted(total, "job")} of queue ${queue} will be ${DONE[action]}. Continue? [y/N] `;
    await requireConsent(question);
  }
  if (process.stdin.isTTY && !yes) await confirmRepeats(bulk.repeated);
  const hide = quiet
    ? undefined
    : showBar(`{bar} {percentage} %  {value} of {total} jobs ${DONE[action]}`, () => ({
        done: bulk.changed,
        of: total ?? 0,
      }));
  const { skipped } = bulk;
  await bulk.run().finally(hide);
  if (total === undefined) return bulk.changed;
  bulk.skipped = skipped;
  if (bulk.changed < total)
    printWarning(
      `${counted(total - bulk.changed, "job")} of ${total} had changed since the count, and had to be left out`,
    );
  return bulk.changed;
}

export async function confirmRepeats(failures: readonly FollowedFailure[]): Promise<void> {
  const lines = failures
    .filter(({ runsAgain }) => runsAgain)
    .map(({ id, step, followedBy }) =>
      printable(`Step "${step}" of job ${id} will run again, although "${followedBy}" has begun after its failure.`),
    );
  if (lines.length > 0)
    await requireConsent(
      `${lines.join("\n")}\nAfter a fallback or a refund, steps like these can act twice. Continue? [y/N] `,
    );
}

async function requireConsent(question: string): Promise<void> {
  process.stderr.write(question);
  const lines = createInterface({ input: process.stdin });
  const { value = "" } = await lines[Symbol.asyncIterator]().next();
  lines.close();
  if (!/^y(es)?$/i.test(value.trim())) throw new Problem("the action was not confirmed. Nothing was changed");
}
