/** What operators do with a whole queue: pause it, resume it, or change all jobs that match a filter. */

import { type Signal, signal } from "@preact/signals";
import { useEffect, useState } from "preact/hooks";
import type { BulkAction } from "../../../../runtime/addons/jobs/selection/summary.js";
import type { JobFilter } from "../../../../runtime/api/queues.js";
import type { FollowedFailure } from "../../../../runtime/api/sagas.js";
import { isUploadQueue } from "../../../../runtime/api/upload-queues.js";
import { part, type Refusal, tell } from "../../live/ask.js";
import { countText, many } from "../../parts/amounts.js";
import { confirm } from "../../parts/confirm.js";
import { Alert, Text } from "../../parts/text.js";
import { CANCEL, mayChangeJobs, REMOVE, RETRY, RUN_NOW } from "./actions.js";
import { FollowedFailures } from "./followed-failures.js";
import { stateWord } from "./labels.js";
import { typedMatching } from "./matching.js";
import { noteChange } from "./requests.js";

type BulkRequest = { queue: string; action: BulkAction; filter: JobFilter };
type BulkResult = {
  count: number;
  isComplete: boolean;
  asOf?: number;
  counted?: string[];
  failures?: FollowedFailure[];
};

const WORDING = { retry: RETRY, run: RUN_NOW, cancel: CANCEL, remove: REMOVE };
const FOR_WAITING: readonly BulkAction[] = ["run", "cancel", "remove"];
const BY_STATE: Readonly<Record<NonNullable<JobFilter["state"]>, readonly BulkAction[]>> = {
  failed: ["retry", "cancel", "remove"],
  waiting: FOR_WAITING,
  delayed: FOR_WAITING,
  retrying: FOR_WAITING,
  ready: ["cancel", "remove"],
  running: ["cancel"],
  done: ["remove"],
  cancelled: ["remove"],
};
/** Short requests pass every proxy, and show their progress. */
const REQUEST_MS = 2000;
const JOBS_PER_REQUEST = 40_000;

export function PauseButton({ queue, isPaused }: { queue: string; isPaused: boolean }) {
  if (!mayChangeJobs()) return null;
  const label = isPaused ? "Resume" : "Pause";
  const explanation = isPaused
    ? "All workers claim jobs from this queue again."
    : "No worker claims a job from this queue until you resume it. Running jobs finish, and new jobs can still be sent.";
  const act = () => tell(`v1/pauses/${part(queue)}`, "jobs", {}, isPaused ? "DELETE" : "PUT").then(noteChange);
  return (
    <button
      type="button"
      onClick={() => confirm({ title: `${label} ${queue}?`, body: <p>{explanation}</p>, yes: label, act })}
    >
      {label} {queue}
    </button>
  );
}

/** Each button counts the jobs first, because the numbers on the page may be old or partial. */
export function BulkButtons({ queue, filter, mayRun = true }: Omit<BulkRequest, "action"> & { mayRun?: boolean }) {
  const [counting, setCounting] = useState<BulkAction | undefined>(undefined);
  const [problem, setProblem] = useState<string | undefined>(undefined);
  const start = async (action: BulkAction): Promise<void> => {
    setCounting(action);
    setProblem(undefined);
    try {
      const request = { queue, action, filter: { ...filter, ...typedMatching() } };
      const found = await tell<BulkResult>("v1/bulk-actions", "jobs", { ...request, dryRun: true });
      if (found.count > 0) askToChange(request, found);
      else
        setProblem(
          action === "retry"
            ? "None of these jobs can be retried. Compensated sagas cannot run again, and a final failure must be reopened for each job."
            : "This applies to none of these jobs now.",
        );
    } catch (error) {
      setProblem((error as Refusal).text);
    }
    setCounting(undefined);
  };
  if (!mayChangeJobs() || filter.state === undefined) return null;
  const forUploads: BulkAction[] = filter.state === "retrying" ? ["run"] : [];
  return (
    <div class="bulk-buttons">
      {(isUploadQueue(queue) ? forUploads : BY_STATE[filter.state])
        .filter((action) => mayRun || action !== "run")
        .map((action) => (
          <button key={action} type="button" disabled={counting !== undefined} onClick={() => start(action)}>
            {counting === action ? "Counting…" : WORDING[action].label.replace(/^\w+/, "$& all")}
          </button>
        ))}
      <Alert class="bad">{problem}</Alert>
    </div>
  );
}

function askToChange(request: BulkRequest, { count, asOf, counted = [], failures = [] }: BulkResult): void {
  const { question, explanation, yes } = WORDING[request.action];
  const { state, ...matching } = request.filter;
  const changed = signal<number | undefined>(undefined);
  const dialog = new AbortController();
  let left = counted;
  const act = async (): Promise<string> => {
    changed.value ??= 0;
    while (left.length > 0 && !dialog.signal.aborted) {
      const some = { ...request, asOf, counted: left.slice(0, JOBS_PER_REQUEST), deadlineMs: REQUEST_MS };
      const result = await tell<BulkResult>("v1/bulk-actions", "jobs", some);
      changed.value += result.count;
      if (result.isComplete) left = left.slice(JOBS_PER_REQUEST);
    }
    const why = changed.value < count ? ", because their state has changed since the count" : "";
    return `Changed ${many(changed.value, "job")}, and left out ${countText(count - changed.value)}${why}.`;
  };
  const body = (
    <>
      {Object.entries(matching).map(([name, text]) => (
        <p key={name}>
          With the {name} <Text>{text}</Text>
        </p>
      ))}
      <p>{explanation}</p>
      <FollowedFailures failures={failures} />
      <Progress changed={changed} count={count} onClose={() => dialog.abort()} />
    </>
  );
  const title = question(`${many(count, `${stateWord(String(state))} job`)} of ${request.queue}`);
  confirm({ title, body, yes, no: "Close", act: () => act().finally(noteChange) });
}

function Progress({
  changed,
  count,
  onClose,
}: {
  changed: Signal<number | undefined>;
  count: number;
  onClose(): void;
}) {
  useEffect(() => onClose, []);
  if (changed.value === undefined) return null;
  return (
    <p role="status" class="bulk-progress">
      <progress value={changed.value} max={count} />
      {countText(changed.value)} of {countText(count)}. Closing this dialog stops the action within seconds.
    </p>
  );
}
