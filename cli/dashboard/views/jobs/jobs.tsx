/** Jobs: the queues, how many jobs of each wait, run and have failed; and each queue with its jobs. */

import type { QueueStatus } from "../../../../runtime/jobs/inspection.js";
import { spanText } from "../../../diagram/spans.js";
import { ask } from "../../live/ask.js";
import { usePolled } from "../../live/polled.js";
import { countText, many } from "../../parts/amounts.js";
import { Cell } from "../../parts/cell.js";
import { hrefOf } from "../../parts/route.js";
import { Scroller } from "../../parts/scroller.js";
import { Alert, Text } from "../../parts/text.js";
import { QueueView } from "./jobs-queue.js";

const EVERY_MS = 2000;

export function JobsView({ subject }: { subject: string | undefined }) {
  return subject === undefined ? <Queues /> : <QueueView queue={subject} />;
}

function Queues() {
  const { answer, problem } = usePolled(() => ask<{ queues: QueueStatus[] }>("v1/jobs"), "queues", EVERY_MS);
  const queues = answer?.queues;
  return (
    <section>
      <div class="head">
        <h1>Jobs</h1>
        <p class="faint" role="status">
          {queues ? many(queues.length, "queue") : "asking…"}
        </p>
      </div>
      <Alert>{problem?.text}</Alert>
      {queues?.length === 0 && (
        <p class="empty">
          There are no jobs. <code>t.send</code> sends one with its transaction: it is done exactly if that commits.
        </p>
      )}
      {queues !== undefined && queues.length > 0 && (
        <Scroller class="wide stacked">
          <table class="facts">
            <thead>
              <tr>
                <th scope="col">Queue</th>
                {["Waiting", "Running", "Failed", "Oldest"].map((name) => (
                  <th key={name} scope="col" class="number">
                    {name}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {queues.map((status) => (
                <Queue key={status.queue} status={status} />
              ))}
            </tbody>
          </table>
        </Scroller>
      )}
    </section>
  );
}

function Queue({ status: { queue, waiting, running, failed, oldestMs } }: { status: QueueStatus }) {
  return (
    <tr data-queue={queue}>
      <th scope="row">
        <a href={hrefOf("jobs", queue)}>
          <Text>{queue}</Text>
        </a>
      </th>
      <Cell name="Waiting" number>
        {countText(waiting)}
      </Cell>
      <Cell name="Running" number>
        {countText(running)}
      </Cell>
      <Cell name="Failed" number>
        <span class={failed > 0 ? "bad" : undefined}>{countText(failed)}</span>
      </Cell>
      <Cell name="Oldest" number>
        {oldestMs === 0 ? "–" : spanText(oldestMs)}
      </Cell>
    </tr>
  );
}
