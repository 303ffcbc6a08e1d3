/** Finds a job by its id, in whatever queue it is. */

import { useState } from "preact/hooks";
import type { Refusal } from "../../live/ask.js";
import { Alert, Text } from "../../parts/text.js";
import { JobLink } from "./labels.js";
import { jobHref, readQueues } from "./requests.js";

type Found = { id: string; queues: readonly string[] };

/** A job of the `preferred` queue opens even if other queues have a job with the same id. */
export function FindJob({ preferred }: { preferred?: string }) {
  const [typed, setTyped] = useState("");
  const [found, setFound] = useState<Found | undefined>(undefined);
  const [problem, setProblem] = useState<string | undefined>(undefined);
  const find = async (event: Event): Promise<void> => {
    event.preventDefault();
    setFound(undefined);
    setProblem(undefined);
    try {
      const { id, queues } = await search(typed);
      const queue = queues.length === 1 ? queues[0] : queues.find((name) => name === preferred);
      if (queue === undefined) setFound({ id, queues });
      else location.hash = jobHref({ queue, id });
    } catch (error) {
      setProblem((error as Refusal).text);
    }
  };
  return (
    <form class="job-search" onSubmit={find}>
      <div class="line">
        <input
          type="search"
          aria-label="Job id"
          placeholder="Job id"
          required
          value={typed}
          onInput={({ currentTarget }) => setTyped(currentTarget.value)}
        />
        <button type="submit">Find</button>
      </div>
      <Alert class="bad">{problem}</Alert>
      {found && <Matches found={found} />}
    </form>
  );
}

/** An id may begin or end with a space, but a pasted id more often does so by accident. */
async function search(id: string): Promise<Found> {
  const queues = (await readQueues({ job: id })).map(({ queue }) => queue);
  const trimmed = id.trim();
  return queues.length > 0 || trimmed === id || trimmed === "" ? { id, queues } : search(trimmed);
}

function Matches({ found: { id, queues } }: { found: Found }) {
  return (
    <p class="chips" role="status">
      <span>
        {queues.length === 0 ? "No queue has a job " : "These queues have a job "}
        <Text>{id}</Text>
      </span>
      {queues.map((queue) => (
        <JobLink key={queue} job={{ queue, id }}>
          {queue}
        </JobLink>
      ))}
    </p>
  );
}
