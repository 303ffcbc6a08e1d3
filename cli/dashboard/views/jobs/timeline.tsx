/** The timeline of a job: one row for each attempt, step and compensation, with a bar on a common time axis. */

import { spanText } from "../../../diagram/spans.js";
import { Lines, Text } from "../../parts/text.js";
import { firstLine, JobLink, StatusMark, Time } from "./labels.js";
import { type Entry, entriesOf, type History } from "./timeline-entries.js";

type Axis = { start: number; lengthMs: number };

export function Timeline({ history }: { history: History }) {
  const entries = entriesOf(history);
  const times = entries.flatMap(({ from, to }) => [from, to]).filter((at) => at !== undefined);
  const start = Math.min(...times);
  const axis = { start, lengthMs: Math.max(1, Math.max(...times) - start) };
  return (
    <div class="job-timeline wide">
      <div class="job-axis faint" aria-hidden="true">
        <span>
          <Time at={start} />
          <span>+{spanText(axis.lengthMs / 2)}</span>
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

function Row({ entry, axis }: { entry: Entry; axis: Axis }) {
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

function Bar({ entry: { from, to, isOpen, status }, axis: { start, lengthMs } }: { entry: Entry; axis: Axis }) {
  if (from === undefined) return null;
  const percent = (ms: number): string => `${(100 * Math.max(0, ms)) / lengthMs}%`;
  const shape = to === undefined ? "instant" : isOpen ? "ongoing" : "";
  return (
    <div class="entry-track" aria-hidden="true">
      <span
        class={`${status?.tone ?? "faint"} ${shape}`}
        style={{ left: percent(from - start), width: percent((to ?? from) - from) }}
      />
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
