/** The timeline of a job: one row for each attempt, step and compensation, with a bar on a common time axis. */

import { spanText } from "../../../diagram/spans.js";
import { type TimeAxis, timeAxisOf } from "../../../diagram/time-axis.js";
import { Lines, Text } from "../../parts/text.js";
import { firstLine, JobLink, StatusMark, Time } from "./labels.js";
import { type Entry, entriesOf, type History } from "./timeline-entries.js";

export function Timeline({ history }: { history: History }) {
  const entries = entriesOf(history);
  const times = entries.flatMap(({ from, to }) => [from, to]).filter((at) => at !== undefined);
  const axis = timeAxisOf(times);
  return (
    <div class="job-timeline wide">
      <div class="job-axis faint" aria-hidden="true">
        <span>
          <Time at={axis.start} />
          <span>{axis.folds.length > 0 ? "long waits are folded" : `+${spanText(axis.lengthMs / 2)}`}</span>
          <span>+{spanText(axis.lengthMs)}</span>
        </span>
      </div>
      <ol>
        {entries.map((entry) => (
          <Row key={`${entry.title} ${entry.name} ${entry.from}`} entry={entry} axis={axis} />
        ))}
      </ol>
    </div>
  );
}

function Row({ entry, axis }: { entry: Entry; axis: TimeAxis }) {
  const { kind, title, name, status, from, to, facts = {}, error, link } = entry;
  const known = Object.entries(facts).filter((fact): fact is [string, string] => fact[1] !== undefined);
  return (
    <li data-kind={kind} data-name={name}>
      <div class="entry-title">
        <b>{title}</b>{" "}
        {name !== undefined && (link ? <JobLink job={link}>{name}</JobLink> : <Text most={140}>{name}</Text>)}{" "}
        {status && <StatusMark status={status} />}
      </div>
      <div class="entry-time faint">
        {from !== undefined && <Time at={from} />}
        {from !== undefined && to !== undefined && ` · ${spanText(Math.max(0, to - from))}`}
      </div>
      <Bar entry={entry} axis={axis} />
      {known.length > 0 && (
        <div class="entry-facts faint">
          {known.map(([label, text]) => (
            <span key={label}>
              {label} <Text most={200}>{text}</Text>
            </span>
          ))}
        </div>
      )}
      {error !== undefined && <ErrorText error={error} />}
    </li>
  );
}

function Bar({ entry: { from, to, isOpen, status }, axis: { folds, shareAt } }: { entry: Entry; axis: TimeAxis }) {
  if (from === undefined) return null;
  const place = (begin: number, end: number) => ({
    left: `${100 * shareAt(begin)}%`,
    width: `${100 * Math.max(0, shareAt(end) - shareAt(begin))}%`,
  });
  const shape = to === undefined ? "instant" : isOpen ? "ongoing" : "";
  return (
    <div class="entry-track" aria-hidden="true">
      {folds.map((fold) => (
        <i key={fold.from} class="fold" style={place(fold.from, fold.to)} />
      ))}
      <span class={`${status?.tone ?? "faint"} ${shape}`} style={place(from, to ?? from)} />
    </div>
  );
}

/** The first line is the message. The fields, the cause and the stack open on request. */
function ErrorText({ error }: { error: string }) {
  const message = firstLine(error);
  if (message === error) {
    return (
      <div class="entry-error bad">
        <Text most={2000}>{error}</Text>
      </div>
    );
  }
  return (
    <details class="entry-error">
      <summary class="bad">
        <Text most={2000}>{message}</Text>
      </summary>
      <Lines class="answer">{error.slice(message.length + 1)}</Lines>
    </details>
  );
}
