/** The cron schedules of one queue or of all queues. */

import type { ScheduleStatus } from "../../../../runtime/addons/jobs/inspection.js";
import { ask } from "../../live/ask.js";
import { usePolled } from "../../live/polled.js";
import { Alert, Text } from "../../parts/text.js";
import { askToUnschedule, mayChangeJobs } from "./actions.js";
import { POLL_MS, queueHref } from "./requests.js";

/** A worker sends the job of a schedule within seconds. The margin also allows for a wrong clock in the browser. */
const OVERDUE_MS = 60_000;
/** The next time is shown in the zone of the pattern, so that the two agree. */
const NEXT_TIME = { dateStyle: "medium", timeStyle: "long" } as const;

export function Schedules({ queue }: { queue?: string }) {
  const read = () => ask<{ schedules: ScheduleStatus[] }>("v1/schedules", { queue });
  const { answer, problem, again } = usePolled(read, queue ?? "", POLL_MS);
  if (!answer?.schedules.length) return null;
  return (
    <>
      <h2>Schedules</h2>
      <Alert>{problem?.text}</Alert>
      <ul class="schedules wide">
        {answer.schedules.map((schedule) => (
          <Schedule key={`${schedule.queue} ${schedule.name}`} schedule={schedule} again={again} />
        ))}
      </ul>
    </>
  );
}

function Schedule({ schedule, again }: { schedule: ScheduleStatus; again(): void }) {
  const { queue, name, pattern, timeZone, dueAt } = schedule;
  return (
    <li data-schedule={queue}>
      <a href={queueHref(queue)}>
        <Text>{name === undefined ? queue : `${queue} (${name})`}</Text>
      </a>
      <span>
        <Text>{pattern}</Text>, {timeZone}, next at{" "}
        {new Date(dueAt).toLocaleString("en-GB", { ...NEXT_TIME, timeZone })}
        {dueAt < Date.now() - OVERDUE_MS && <span class="warn">. It is overdue, so the queue has no worker.</span>}
      </span>
      {mayChangeJobs() && (
        <button type="button" onClick={() => askToUnschedule(schedule, again)}>
          Remove schedule
        </button>
      )}
    </li>
  );
}
