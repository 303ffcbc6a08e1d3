/** One page of a queue's jobs, of which any can be selected and then retried, run or cancelled. */

import { useState } from "preact/hooks";
import { usePolled } from "../../live/polled.js";
import { countText } from "../../parts/amounts.js";
import { Cell } from "../../parts/cell.js";
import { valueText } from "../../parts/key.js";
import { hrefOf } from "../../parts/route.js";
import { Scroller } from "../../parts/scroller.js";
import { Alert, Text } from "../../parts/text.js";
import { askToRetryAll, JobButtons, mayChangeJobs, SelectionButtons } from "./actions.js";
import { firstLine, jobStatusOf, StatusMark, Time } from "./labels.js";
import { type JobListing, jobHref, POLL_MS, readJobs, type ShownJob } from "./requests.js";
import { attemptsOf } from "./timeline-entries.js";

const PAGE_SIZE = 25;

type Place = { queue: string; filter: string; page: number };
type ListProps = { place: Place; total: number | undefined; hasFailed: boolean; changed(): void };
type Selection = { ids: ReadonlySet<string>; set(ids: readonly string[], isSelected: boolean): void };

export function JobList({ place, total, hasFailed, changed }: ListProps) {
  const { queue, filter, page } = place;
  const query = { state: filter, limit: String(PAGE_SIZE), offset: String((page - 1) * PAGE_SIZE) };
  const { answer, problem, again } = usePolled(() => readJobs(queue, query), queue, POLL_MS);
  const selection = useSelection();
  const refresh = (): void => {
    again();
    changed();
  };
  if (!answer) return problem ? <Alert>{problem.text}</Alert> : <p class="empty">Loading…</p>;
  const { jobs, now } = answer;
  // An action applies only to jobs that are still on the page.
  const selected = jobs.filter(({ id }) => selection.ids.has(id));
  return (
    <>
      <Alert>{problem?.text}</Alert>
      {mayChangeJobs() && jobs.length > 0 && (
        <div class="actions job-selection">
          <span class="named">
            <Checkbox label="Select all" ids={jobs.map(({ id }) => id)} selection={selection} />
            {selected.length === 0 ? "Select all" : `${selected.length} selected`}
          </span>
          <SelectionButtons jobs={selected} now={now} changed={refresh} done={(id) => selection.set([id], false)} />
          {hasFailed && (filter === "all" || filter === "failed") && (
            <button type="button" onClick={() => askToRetryAll(queue, refresh)}>
              Retry all failed jobs
            </button>
          )}
        </div>
      )}
      {jobs.length === 0 ? (
        <p class="empty">{emptyText(place)}</p>
      ) : (
        <JobTable listing={answer} selection={selection} changed={refresh} />
      )}
      <Pager place={place} shown={jobs.length} total={total} />
    </>
  );
}

function emptyText({ filter, page }: Place): string {
  if (page > 1) return "There are no further jobs.";
  return filter === "all" ? "This queue has no jobs." : `This queue has no ${filter} jobs.`;
}

function useSelection(): Selection {
  const [ids, setIds] = useState<ReadonlySet<string>>(new Set());
  const set = (changed: readonly string[], isSelected: boolean): void =>
    setIds(
      (before) => new Set(isSelected ? [...before, ...changed] : [...before].filter((id) => !changed.includes(id))),
    );
  return { ids, set };
}

function Checkbox({ label, ids, selection }: { label: string; ids: readonly string[]; selection: Selection }) {
  const count = ids.filter((id) => selection.ids.has(id)).length;
  return (
    <input
      type="checkbox"
      aria-label={label}
      checked={count === ids.length}
      indeterminate={count > 0 && count < ids.length}
      onChange={({ currentTarget }) => selection.set(ids, currentTarget.checked)}
    />
  );
}

type TableProps = { listing: JobListing; selection: Selection; changed(): void };

function JobTable({ listing: { jobs, now }, selection, changed }: TableProps) {
  return (
    <Scroller class="wide stacked">
      <table class="facts job-list">
        <thead>
          <tr>
            {["Job", "State", "Data", "Attempts", "Sent", ...(mayChangeJobs() ? ["Actions"] : [])].map((name) => (
              <th key={name} scope="col">
                {name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {jobs.map((job) => (
            <JobRow key={`${job.sentAt} ${job.id}`} job={job} now={now} selection={selection} changed={changed} />
          ))}
        </tbody>
      </table>
    </Scroller>
  );
}

function JobRow({ job, now, selection, changed }: Omit<TableProps, "listing"> & { job: ShownJob; now: number }) {
  const { id, state, group, error, data, bytes } = job;
  return (
    <tr data-job={id}>
      <th scope="row">
        {mayChangeJobs() && <Checkbox label={`Select ${id}`} ids={[id]} selection={selection} />}
        <a href={jobHref(job)}>
          <Text most={60}>{id}</Text>
        </a>
        {group !== undefined && (
          <span class="means">
            group <Text most={60}>{group}</Text>
          </span>
        )}
      </th>
      <Cell name="State">
        <StatusMark status={jobStatusOf(job, now)} />
        {error !== undefined && state !== "done" && (
          <span class="why faint">
            <Text most={120}>{firstLine(error)}</Text>
          </span>
        )}
      </Cell>
      <Cell name="Data">
        <Text most={80}>{valueText(bytes === undefined ? { value: data } : { bytes })}</Text>
      </Cell>
      <Cell name="Attempts">{countText(attemptsOf(job))}</Cell>
      <Cell name="Sent">
        <Time at={job.sentAt} />
      </Cell>
      {mayChangeJobs() && (
        <Cell name="Do">
          <JobButtons job={job} now={now} changed={changed} />
        </Cell>
      )}
    </tr>
  );
}

/** Jobs are listed state by state, so only a single state has further pages. */
function Pager({ place, shown, total = 0 }: { place: Place; shown: number; total: number | undefined }) {
  const { queue, filter, page } = place;
  const skipped = (page - 1) * PAGE_SIZE;
  const hasMore = shown === PAGE_SIZE && total > skipped + shown;
  if (page === 1 && !hasMore) return null;
  const range = `${countText(skipped + 1)} to ${countText(skipped + shown)} of ${countText(total)}`;
  if (filter === "all") return <p class="faint">{range}. Choose a state to see the other jobs.</p>;
  const href = (number: number): string => hrefOf("jobs", queue, { state: filter, page: String(number) });
  return (
    <p class="actions job-pager">
      {page > 1 && <a href={href(page - 1)}>Previous</a>}
      {shown > 0 && <span class="faint">{range}</span>}
      {hasMore && <a href={href(page + 1)}>Next</a>}
    </p>
  );
}
