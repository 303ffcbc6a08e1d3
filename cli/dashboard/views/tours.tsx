/** The guided tours to choose from, and the room. */

import type { LabList } from "../../lab/lab-desk.js";

type TourListProps = { labs: LabList["labs"]; busy: boolean; start(lab: string): void };

export function TourList({ labs, busy, start }: TourListProps) {
  return (
    <div class="tours">
      {labs.map(({ lab, title, about, steps }) => (
        <article key={lab} class="card tour" data-lab={lab}>
          <h2>{title}</h2>
          <p>{about}</p>
          <p class="filters foot">
            <button type="button" disabled={busy} onClick={() => start(lab)}>
              Start
            </button>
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
  );
}
