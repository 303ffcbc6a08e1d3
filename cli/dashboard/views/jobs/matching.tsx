/** The part of a queue's filter that selects jobs by their error or their group. It is kept in the address. */

import type { JobFilter } from "../../../../runtime/api/queues.js";
import { hrefOf } from "../../parts/route.js";
import { Text } from "../../parts/text.js";

export type Matching = Omit<JobFilter, "state">;

export function matchingIn(fields: URLSearchParams | FormData): Matching {
  return Object.fromEntries(
    ["error", "group", "cause"].map((name) => [name, fields.get(name)]).filter(([, text]) => text),
  );
}

/** Includes the text that has not been applied yet, which an operator expects to narrow a bulk action. */
export function typedMatching(): Matching {
  return matchingIn(new FormData(document.querySelector<HTMLFormElement>(".job-matching") ?? undefined));
}

export function MatchingForm({ queue, state, matching }: { queue: string; state: string; matching: Matching }) {
  const { error, group, cause } = matching;
  const apply = (event: Event): void => {
    event.preventDefault();
    location.hash = hrefOf("jobs", queue, { state, ...matchingIn(new FormData(event.target as HTMLFormElement)) });
  };
  return (
    <form class="job-matching" onSubmit={apply}>
      <input type="search" name="error" aria-label="Error contains" placeholder="Error contains" defaultValue={error} />
      <input type="search" name="group" aria-label="Group" placeholder="Group" defaultValue={group} />
      <input type="hidden" name="cause" value={cause ?? ""} />
      <button type="submit">Filter</button>
      {cause && (
        <span>
          Cause: <Text>{cause}</Text>
        </span>
      )}
      {(error ?? group ?? cause) && <a href={hrefOf("jobs", queue, { state })}>Clear the filter</a>}
    </form>
  );
}
