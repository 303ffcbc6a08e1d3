/** The guided tours to choose from, and the room. */

import { useState } from "preact/hooks";
import type { LabList } from "../../lab/lab-desk.js";
import { ask, part, type Refusal, tell } from "../live/ask.js";
import { confirm } from "../parts/confirm.js";
import { hrefOf } from "../parts/route.js";
import { Alert } from "../parts/text.js";

/** The server runs one tour at a time, so this offers to leave a tour that is still running. */
async function startTour(lab: string): Promise<void> {
  const { labs, running } = await ask<LabList>("v1/labs");
  const start = async () => {
    await tell("v1/labs", "lab", { lab });
    location.hash = hrefOf("tours", lab);
  };
  if (!running || running.over) return start();
  confirm({
    title: `Leave the tour “${labs.find((one) => one.lab === running.lab)?.title}”?`,
    body: <p>That tour is still running, and only one tour can run at a time.</p>,
    yes: "Leave it",
    act: () => tell(`v1/labs/${part(running.id)}`, "lab", { step: "end" }).then(start),
  });
}

export function TourList({ labs: { labs, running } }: { labs: LabList }) {
  const [busy, setBusy] = useState(false);
  const [failure, setFailure] = useState<string | undefined>(undefined);
  const start = async (lab: string) => {
    setBusy(true);
    await startTour(lab).catch((error: Refusal) => setFailure(error.text));
    setBusy(false);
  };
  return (
    <>
      <Alert>{failure}</Alert>
      <div class="tours">
        {labs.map(({ lab, title, about, steps }) => (
          <article key={lab} class="card tour" data-lab={lab}>
            <h2>{title}</h2>
            <p>{about}</p>
            <p class="filters foot">
              {running?.lab === lab && !running.over ? (
                <a class="button" href={hrefOf("tours", lab)}>
                  Continue
                </a>
              ) : (
                <button type="button" disabled={busy} onClick={() => void start(lab)}>
                  Start
                </button>
              )}
              <span class="faint">{steps} steps</span>
            </p>
          </article>
        ))}
        <article class="card tour">
          <h2>With other people: the room</h2>
          <p>
            Chat with a group, and vote on proposals. When the coordinator crashes, the participants ask each other for
            the outcome.
          </p>
          <p class="filters foot">
            <a class="button" href="room">
              Open the room
            </a>
          </p>
        </article>
      </div>
    </>
  );
}
