/** One page of a queue's jobs, of which any can be selected and then retried, run or cancelled. */

import { useState } from "preact/hooks";
import type { JobFilter } from "../../../../runtime/api/queues.js";
import { isUploadQueue } from "../../../../runtime/api/upload-queues.js";
import { countText } from "../../parts/amounts.js";
import { Cell } from "../../parts/cell.js";
import { hrefOf } from "../../parts/route.js";
import { Scroller } from "../../parts/scroller.js";
import { Alert, Text } from "../../parts/text.js";
import { JobButtons, mayChangeJobs, RUN_NOW, SelectionButtons } from "./actions.js";
import { DeletionText } from "./deletion.js";
import { firstLine, jobStatusOf, StatusMark, stateWord, Time } from "./labels.js";
import type { Matching } from "./matching.js";
import { BulkButtons } from "./queue-actions.js";
import { type JobListing, jobHref, noteChange, readJobs, type ShownJob, useJobPoll } from "./requests.js";
import { attemptsOf } from "./timeline-entries.js";

const PAGE_SIZE = 25;

type Place = { queue: string; filter: NonNullable<JobFilter["state"]> | "all"; matching: Matching; page: number };
type ListProps = { place: Place; total: number | undefined };
type Selection = { ids: ReadonlySet<string>; set(ids: readonly string[], isSelected: boolean): void };

export function JobList({ place, total }: ListProps) {
  const { queue, filter, matching, page } = place;
  const query = {
    ...matching,
    state: filter,
    view: "brief",
    limit: String(PAGE_SIZE),
    offset: String((page - 1) * PAGE_SIZE),
  };
  const { answer, problem } = useJobPoll(() => readJobs(queue, query), queue);
  const selection = useSelection();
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
          <SelectionButtons
            queue={queue}
            jobs={selected}
            now={now}
            changed={noteChange}
            done={(id) => selection.set([id], false)}
          />
          {filter !== "all" && (
            <BulkButtons
              queue={queue}
              filter={{ state: filter, ...matching }}
              mayRun={jobs.some((job) => RUN_NOW.applies(job, now))}
            />
          )}
        </div>
      )}
      {jobs.length === 0 ? (
        <p class="empty">{emptyText(place)}</p>
      ) : (
        <JobTable listing={answer} selection={selection} changed={noteChange} />
      )}
      <Pager place={place} shown={jobs.length} total={total} />
    </>
  );
}

function emptyText({ filter, matching, page }: Place): string {
  if (page > 1) return "There are no further jobs.";
  if (Object.keys(matching).length > 0) return "No jobs match this filter.";
  return filter === "all" ? "This queue has no jobs." : `This queue has no ${stateWord(filter)} jobs.`;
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
  const { id, state, group, error, preview = "" } = job;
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
        {state === "running" && job.progress !== undefined && (
          <span class="why faint">
            progress <Text most={80}>{JSON.stringify(job.progress)}</Text>
          </span>
        )}
        {error !== undefined && state !== "done" && (
          <span class="why faint">
            <Text most={120}>{firstLine(error)}</Text>
          </span>
        )}
      </Cell>
      <Cell name="Data">
        {isUploadQueue(job.queue) ? <DeletionText job={job} now={now} /> : <Text most={80}>{preview}</Text>}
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
function Pager({ place, shown, total }: { place: Place; shown: number; total: number | undefined }) {
  const { queue, filter, matching, page } = place;
  const skipped = (page - 1) * PAGE_SIZE;
  const hasMore = shown === PAGE_SIZE && (total === undefined || total > skipped + shown);
  if (page === 1 && !hasMore) return null;
  const range = `${countText(skipped + 1)} to ${countText(skipped + shown)}${total === undefined ? "" : ` of ${countText(total)}`}`;
  if (filter === "all") return <p class="faint">{range}. Choose a state to see the other jobs.</p>;
  const href = (number: number): string => hrefOf("jobs", queue, { state: filter, ...matching, page: String(number) });
  return (
    <p class="actions job-pager">
      {page > 1 && <a href={href(page - 1)}>Previous</a>}
      {shown > 0 && <span class="faint">{range}</span>}
      {hasMore && <a href={href(page + 1)}>Next</a>}
    </p>
  );
}
