/** What operators do with jobs. Each action asks first, and says what it will cause. */

import type { ScheduleStatus } from "../../../../runtime/addons/jobs/inspection.js";
import type { FollowedFailure } from "../../../../runtime/api/sagas.js";
import { isUploadQueue, isWithdrawable } from "../../../../runtime/api/upload-queues.js";
import { part, Refusal, tell } from "../../live/ask.js";
import { may } from "../../live/session.js";
import { many } from "../../parts/amounts.js";
import { confirm } from "../../parts/confirm.js";
import { visible } from "../../parts/text.js";
import { FollowedFailures } from "./followed-failures.js";
import type { ShownJob } from "./requests.js";

type Action = {
  label: string;
  /** The button that confirms. */
  yes: string;
  /** The button that declines, where the dialog's own "Cancel" would be ambiguous. */
  no?(count: number): string;
  question(subject: string): string;
  explanation: string;
  applies(job: ShownJob, now: number): boolean;
  run(job: ShownJob, reopen: string[]): Promise<unknown>;
};

export const RETRY: Action = {
  label: "Retry",
  yes: "Retry",
  question: (subject) => `Retry ${subject}?`,
  explanation: "A retried job starts again from its first attempt. Fix the cause of the failure first.",
  applies: ({ state, compensation, isParentUndone }) =>
    state === "failed" && compensation === undefined && !isParentUndone,
  run: ({ queue, id }, reopen) => tell("v1/retries", "jobs", { queue, id, ...(reopen.length > 0 && { reopen }) }),
};

export const RUN_NOW: Action = {
  label: "Run now",
  yes: "Run now",
  question: (subject) => `Run ${subject} now?`,
  explanation:
    "The rest of the delay or backoff is skipped. A job in a group still waits for the earlier jobs, and a saga skips no sleep or wait.",
  applies: ({ state, dueAt = 0, waitingFor }, now) =>
    state === "waiting" && dueAt > now && (waitingFor?.some(({ retrying }) => retrying) ?? true),
  run: ({ queue, id }) => tell("v1/runs", "jobs", { queue, id }),
};

export const CANCEL: Action = {
  label: "Cancel",
  yes: "Yes, cancel",
  no: (count) => (count === 1 ? "Keep the job" : "Keep the jobs"),
  question: (subject) => `Cancel ${subject}?`,
  explanation:
    "A cancelled job cannot be retried. If it is running, its signal is aborted and its transaction can no longer " +
    "commit. If it is a saga, the compensations that have not run yet will run. If it is a compensation, its step is not undone.",
  applies: ({ state }) => state !== "done" && state !== "cancelled",
  run: ({ queue, id }) => tell("v1/cancellations", "jobs", { queue, id }),
};

export const REMOVE: Action = {
  label: "Remove",
  yes: "Remove",
  question: (subject) => `Remove ${subject}?`,
  explanation:
    "A removed job is deleted with its data and its history. If it is an unfinished saga, its compensations run. If it is a compensation, its step is not undone.",
  applies: () => true,
  run: ({ queue, id, state }) => tell(`v1/jobs/${part(queue)}?id=${part(id)}&state=${state}`, "jobs", {}, "DELETE"),
};

const ACTIONS: readonly Action[] = [RETRY, RUN_NOW, CANCEL];
const FOR_UPLOADS: readonly Action[] = [
  { ...RUN_NOW, applies: (job, now) => job.errors.length > 0 && RUN_NOW.applies(job, now) },
  {
    ...REMOVE,
    explanation: "This job will not delete its file. If no row refers to that file, delete it by hand.",
    applies: (job, now) => job.errors.length > 0 || isWithdrawable(job, job.data, now),
  },
];

type Changing = { now: number; changed(): void };

export function mayChangeJobs(): boolean {
  return may("transact");
}

export function JobButtons({ job, now, changed, mayRemove }: Changing & { job: ShownJob; mayRemove?: boolean }) {
  const offered = isUploadQueue(job.queue) ? FOR_UPLOADS : [...ACTIONS, ...(mayRemove ? [REMOVE] : [])];
  const actions = offered.filter(({ applies }) => applies(job, now));
  return (
    <div class="buttons">
      {actions.map((action) => (
        <button
          key={action.label}
          type="button"
          aria-label={`${action.label} ${job.id}`}
          onClick={() => askTo(action, [job], changed)}
        >
          {action.label}
        </button>
      ))}
    </div>
  );
}

type SelectionProps = Changing & { queue: string; jobs: readonly ShownJob[]; done(id: string): void };

/** Each button acts on those of the selected jobs whose state allows it, and shows their number. */
export function SelectionButtons({ queue, jobs, now, changed, done }: SelectionProps) {
  return (
    <>
      {(isUploadQueue(queue) ? FOR_UPLOADS : ACTIONS).map((action) => {
        const fitting = jobs.filter((job) => action.applies(job, now));
        return (
          <button
            key={action.label}
            type="button"
            disabled={fitting.length === 0}
            onClick={() => askTo(action, fitting, changed, done)}
          >
            {fitting.length === 0 ? action.label : `${action.label} (${fitting.length})`}
          </button>
        );
      })}
    </>
  );
}

async function failuresOf({ queue, id }: ShownJob): Promise<FollowedFailure[]> {
  return (await tell<{ failures: FollowedFailure[] }>("v1/retries", "jobs", { queue, id, dryRun: true })).failures;
}

async function askTo(
  action: Action,
  jobs: readonly ShownJob[],
  changed: () => void,
  done?: (id: string) => void,
): Promise<void> {
  const preview = async (): Promise<FollowedFailure[]> =>
    (await Promise.all(action === RETRY ? jobs.map(failuresOf) : [])).flat();
  const failures = await preview().catch(() => undefined);
  const chosen = new Set<FollowedFailure>();
  // After a partial failure the dialog stays open, and a second confirmation repeats only the failed requests.
  const left = new Set(jobs);
  // No job is retried unless the operator has seen what that repeats.
  const requireSeen = async (): Promise<void> => {
    if (failures || (await preview()).length === 0) return;
    await askTo(action, jobs, changed, done);
    throw new Refusal("declined", "Nothing was retried yet", "read about the steps above, and confirm again");
  };
  const act = async (): Promise<void> => {
    await requireSeen();
    const refusals: Refusal[] = [];
    for (const job of left) {
      try {
        await action.run(
          job,
          [...chosen].flatMap(({ id, step }) => (id === job.id ? step : [])),
        );
        left.delete(job);
        done?.(job.id);
      } catch (error) {
        refusals.push(error as Refusal);
        if ((error as Refusal).code === "unreachable") break;
      }
    }
    changed();
    const [first] = refusals;
    if (!first) return;
    const progress = jobs.length > 1 ? `${jobs.length - left.size} of ${jobs.length} jobs were changed, but ` : "";
    throw new Refusal(first.code, progress + first.message, first.next);
  };
  const subject = jobs.length === 1 ? `job ${visible(jobs[0]?.id ?? "")}` : many(jobs.length, "job");
  const no = action.no?.(jobs.length);
  const body = (
    <>
      <p>{action.explanation}</p>
      <FollowedFailures failures={failures ?? []} chosen={chosen} />
    </>
  );
  confirm({ title: action.question(subject), body, yes: action.yes, no, act });
}

export function askToUnschedule({ queue, name }: ScheduleStatus, changed: () => void): void {
  const path = `v1/schedules/${part(queue)}${name === undefined ? "" : `?name=${part(name)}`}`;
  confirm({
    title: `Remove the schedule ${name ?? ""} of ${queue}?`,
    body: <p>Jobs that it has sent are kept. An application that calls schedule() at startup will set it again.</p>,
    yes: "Remove",
    act: () => tell(path, "jobs", {}, "DELETE").then(changed),
  });
}

/** `suggested` is the name of an event that the job is waiting for. */
export function askToNotify({ queue, id }: ShownJob, suggested: string, changed: () => void): void {
  confirm({
    title: `Send an event to job ${visible(id)}?`,
    body: (
      <div class="job-event">
        <p>job.waitFor() with this name resolves with the value. An event that comes early is kept.</p>
        <label>
          Name <input required name="name" defaultValue={suggested} />
        </label>
        <label>
          Value, as JSON <textarea class="mono" rows={3} placeholder="null" name="value" />
        </label>
      </div>
    ),
    yes: "Send",
    act: async (form) => {
      await tell("v1/events", "jobs", { queue, id, name: form.get("name"), value: parsed(String(form.get("value"))) });
      changed();
    },
  });
}

/** A typing error in an object must not reach a saga as a string, so only JSON is accepted. */
function parsed(text: string): unknown {
  try {
    return text.trim() === "" ? null : JSON.parse(text);
  } catch {
    throw new Refusal("invalid", "The value is not JSON, so nothing was sent", 'put text in quotes, such as "ok"');
  }
}
