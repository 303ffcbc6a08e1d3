/** `ayes jobs`: the queues of a cluster, their jobs, and what people decide about those. */

import type { Store } from "../../runtime/api/store.js";
import { isStoreUrl } from "../../runtime/engines/urls.js";
import type { JobStatus, QueueStatus } from "../../runtime/jobs/inspection.js";
import { spanText } from "../diagram/spans.js";
import type { Reply } from "../statements/reply.js";
import { counted } from "../terminal/amounts.js";
import type { Command } from "../terminal/command.js";
import { withCluster, withStore } from "../terminal/engine.js";
import { EXIT_CODES, type RemoteFlags, remote } from "../terminal/options.js";
import { placeOf } from "../terminal/place.js";
import { harmlessTable } from "../terminal/table.js";
import type { View } from "../terminal/view.js";
import { type Actions, act } from "./actions.js";

type Jobs = Pick<Store, "queue">;

const SHOWN_MOST = 100;
/** Loaded when it is needed. */
const inspection = () => import("../../runtime/jobs/inspection.js");

const ACTIONS: Actions<Jobs> = {
  list: {
    words: ["[QUEUE]"],
    run: async (store, [queue], view) => {
      const { jobsOf, queuesOf } = await inspection();
      if (queue === undefined) return queuesShown(view, await queuesOf(store));
      return jobsShown(view, await jobsOf(store, queue, SHOWN_MOST));
    },
  },
  retry: {
    words: ["QUEUE", "[ID]"],
    run: async (store, [queue, id]) => {
      const count = await (await inspection()).retry(store, queue, id);
      return { kind: "done", text: `${counted(count, "job")} will be retried`, facts: { retried: count } };
    },
  },
  remove: {
    words: ["QUEUE", "ID"],
    run: async (store, [queue, id]) => {
      await (await inspection()).remove(store, queue, id);
      return { kind: "done", text: `${id === "-" ? "the schedule" : `job ${id}`} was removed`, facts: { removed: id } };
    },
  },
};

const ABOUT = [
  "A transaction sends jobs with `t.send`, and workers in any process run them. " +
    "A job that has used all its attempts is dead-lettered: its state is `failed`.",
  "list              list the queues with their numbers of waiting, running and failed jobs, and how long the " +
    "oldest job has been ready\n" +
    `list QUEUE        list the queue's jobs, failed jobs first, up to ${SHOWN_MOST} per state\n` +
    "retry QUEUE [ID]  retry one failed job, or all failed jobs in the queue\n" +
    "remove QUEUE ID   remove a job in any state. Use - as the ID to remove the queue's schedule",
].join("\n\n");

export function addJobs(program: Command): void {
  remote(program.command("jobs"))
    .summary("list, retry or remove jobs")
    .description(ABOUT)
    .usage("[list [QUEUE] | retry QUEUE [ID] | remove QUEUE ID] [options]")
    .argument("[action]")
    .argument("[words...]")
    .examples("ayes jobs", "ayes jobs list mails", "ayes jobs retry mails")
    .exitCodes(EXIT_CODES)
    .runs((action = "list", words: string[], flags: RemoteFlags) => {
      const url = placeOf(flags.url);
      return act(["jobs", action, ...words], ACTIONS, flags, (use) =>
        isStoreUrl(url) ? withStore(url, use, true) : withCluster(url, use),
      );
    });
}

function queuesShown(view: View, queues: readonly QueueStatus[]): Reply {
  const rows = queues.map(({ queue, waiting, running, failed, oldestMs }) => {
    return [queue, ...[waiting, running, failed].map(String), oldestMs === 0 ? "-" : spanText(oldestMs)];
  });
  const text = harmlessTable(view, ["queue", "waiting", "running", "failed", "oldest"], rows);
  return { kind: "table", text: queues.length > 0 ? text : "there are no jobs", facts: { queues } };
}

function jobsShown(view: View, found: readonly JobStatus[]): Reply {
  const rows = found.map(({ id, state, attempt, sentAt, dueAt, group = "-", error = "" }) => {
    return [id, state, String(attempt), new Date(dueAt ?? sentAt).toISOString(), group, error.split("\n", 1)[0] ?? ""];
  });
  const text = harmlessTable(view, ["id", "state", "attempts", "due", "group", "error"], rows);
  return { kind: "table", text: found.length > 0 ? text : "this queue has no jobs", facts: { jobs: found } };
}
