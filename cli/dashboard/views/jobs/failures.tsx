/** The chart of a queue's completions and failures, and its failures by cause. */

import { useMemo, useRef } from "preact/hooks";
import type { Activity, Cause, Causes } from "../../../../runtime/addons/jobs/observability/failures.js";
import type { QueueOverview } from "../../../../runtime/addons/jobs/overview.js";
import { ask, part } from "../../live/ask.js";
import { countText, many } from "../../parts/amounts.js";
import { Plot } from "../../parts/plot.js";
import { hrefOf } from "../../parts/route.js";
import { Alert, Text } from "../../parts/text.js";
import { Time } from "./labels.js";
import { BulkButtons } from "./queue-actions.js";
import { changes, SCAN_PATIENCE_MS, useJobPoll } from "./requests.js";

const SERIES = [
  { name: "completed", tone: "good" },
  { name: "failed attempts", tone: "bad" },
];
/** The server reads every failed job for the causes, so they are kept for this long while the counts stay the same. */
const KEPT_MS = 60_000;

export function ActivityChart({ activity }: { activity: Activity }) {
  const { minutes, isPartial } = activity;
  const points = useMemo(
    () => [
      minutes.map(({ endsAt }) => endsAt / 1000),
      minutes.map(({ done }) => done),
      minutes.map(({ failures }) => failures),
    ],
    [minutes],
  );
  return (
    <Plot
      title={`Per minute${isPartial ? ", from the newest jobs only" : ""}`}
      series={SERIES}
      points={points}
      unit={countText}
    />
  );
}

export function FailureCauses({ overview: { queue, failed, retrying, waiting } }: { overview: QueueOverview }) {
  const kept = useRef<{ counts: string; until: number; causes: Causes } | undefined>(undefined);
  const read = async (): Promise<Causes> => {
    const counts = `${changes.value} ${failed} ${retrying} ${waiting > 0}`;
    if (kept.current?.counts === counts && performance.now() < kept.current.until) return kept.current.causes;
    const causes = await ask<Causes>(`v1/causes/${part(queue)}`, {}, SCAN_PATIENCE_MS);
    kept.current = { counts, causes, until: performance.now() + KEPT_MS };
    return causes;
  };
  const { answer, problem } = useJobPoll(read, queue);
  if (problem) return <Alert>{problem.text}</Alert>;
  if (!answer) return failed + retrying > 0 ? <p class="faint">Grouping the failures by cause…</p> : null;
  const { causes, others, isPartial } = answer;
  if (causes.length === 0) return null;
  return (
    <ul class="card causes" aria-label={`Failures in ${queue} by cause`}>
      {causes.map((one) => (
        <CauseRow key={`${one.state} ${one.cause}`} queue={queue} found={one} />
      ))}
      {others > 0 && <li class="faint">{many(others, "more job")} with rarer causes</li>}
      {isPartial && <li class="faint">Not all jobs were examined, so there may be more.</li>}
    </ul>
  );
}

function CauseRow({ queue, found: { cause, state, count, firstAt, lastAt } }: { queue: string; found: Cause }) {
  return (
    <li data-cause={state}>
      <span class={`cause-count ${state === "failed" ? "bad" : "warn"}`}>
        <b>{countText(count)}</b> {state === "failed" ? "dead-lettered" : "to be retried"}
      </span>
      <span class="cause-text">
        <a href={hrefOf("jobs", queue, { state, cause })}>
          <Text>{cause}</Text>
        </a>
        <span class="means">
          {lastAt - firstAt >= 1000 && (
            <>
              <Time at={firstAt} /> to{" "}
            </>
          )}
          <Time at={lastAt} />
        </span>
      </span>
      <BulkButtons queue={queue} filter={{ state, cause }} />
    </li>
  );
}
