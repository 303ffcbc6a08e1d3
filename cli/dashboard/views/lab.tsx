/** Guided tours on a cluster of their own, step by step, with the messages between nodes as a picture. */

import { useEffect, useLayoutEffect, useMemo, useState } from "preact/hooks";
import { diagramOf } from "../../diagram/diagram.js";
import { withoutPolls } from "../../diagram/folding.js";
import type { Experiment } from "../../lab/lab.js";
import type { LabList, LabState } from "../../lab/lab-desk.js";
import type { StepResult } from "../../lab/tour.js";
import { ask, part, type Refusal, tell } from "../live/ask.js";
import { usePolled } from "../live/polled.js";
import { hrefOf } from "../parts/route.js";
import { Alert, Lines, Text } from "../parts/text.js";
import { IdleStage } from "../player/stage.js";
import { Drawn } from "./drawn.js";
import { TourList } from "./tours.js";

const EVERY_MS = 5000;
/** While a step is under way, which may have been taken on another page. */
const SOON_MS = 500;

export function LabView() {
  const [waits, setWaits] = useState(false);
  const { answer, again } = usePolled(() => ask<LabList>("v1/labs"), "labs", waits ? SOON_MS : EVERY_MS);
  const isBusy = answer?.running?.busy === true;
  useEffect(() => setWaits(isBusy), [isBusy]);
  const [busy, setBusy] = useState(false);
  const [failure, setFailure] = useState<string | undefined>(undefined);
  const act = async (work: () => Promise<unknown>) => {
    setBusy(true);
    setFailure(undefined);
    await work().catch((error: Refusal) => setFailure(error.message));
    setBusy(false);
    again();
  };
  if (!answer) return <p class="faint">Loading the tours…</p>;
  const { running } = answer;
  const go = (step: "next" | "end") => act(() => tell(`v1/labs/${part(running?.id ?? "")}`, "lab", { step }));
  return (
    <section>
      <div class="head">
        <h1>{answer.labs.find(({ lab }) => lab === running?.lab)?.title ?? "Guided tours"}</h1>
        {running ? (
          <button type="button" class="quiet" disabled={(busy || isBusy) && !running.over} onClick={() => go("end")}>
            {running.over ? "All tours" : "Leave the tour"}
          </button>
        ) : (
          <p class="faint">
            Each runs on a temporary cluster, not on your data. In a terminal: <code>ayes tour</code>.
          </p>
        )}
      </div>
      {running?.taken.length === 0 && <p>{answer.labs.find(({ lab }) => lab === running.lab)?.about}</p>}
      <Alert>{failure}</Alert>
      {running ? (
        <Running running={running} busy={busy || isBusy} next={() => go("next")} />
      ) : (
        <TourList labs={answer.labs} busy={busy} start={(lab) => act(() => tell("v1/labs", "lab", { lab }))} />
      )}
    </section>
  );
}

type RunningProps = { running: LabState; busy: boolean; next(): void };

/** Shows the latest step. The next step stands directly below the player's controls. */
function Running(props: RunningProps) {
  const { lab, taken, id } = props.running;
  const step = taken.at(-1);
  const number = taken.length;
  const trace = step?.trace;
  // Each poll brings a new copy of the trace, which must not restart the player.
  const [diagram, earlier] = useMemo(() => {
    const before = taken.slice(0, -1).findLast((one) => one.trace?.txn === trace?.txn)?.trace;
    return [trace, before].map((one) => one && diagramOf({ ...one, steps: one.steps.flatMap(withoutPolls) }));
  }, [id, number]);
  // A new step begins with its sentence. The player then scrolls only as far as its controls need.
  useLayoutEffect(() => void scrollTo(0, 0), [number]);
  const next = <Next {...props} />;
  return (
    <article data-running={lab}>
      {step && <Step step={step} number={number} />}
      {diagram ? (
        <Drawn key={number} diagram={diagram} earlier={earlier}>
          {next}
        </Drawn>
      ) : (
        <div class="player">
          <IdleStage nodes={props.running.nodes} />
          {next}
        </div>
      )}
      {step && step.lines.length > 0 && (
        <details data-lines={number}>
          <summary>Raw output of this step</summary>
          <div class="answer">
            <Lines>{step.lines.join("\n")}</Lines>
          </div>
        </details>
      )}
      {number > 1 && <h2>Earlier steps</h2>}
      {taken.slice(0, -1).map((earlier, index) => (
        <Step key={earlier.say} step={earlier} number={index + 1} />
      ))}
    </article>
  );
}

function Next({ running: { taken, steps, next: say, failed, experiment }, busy, next }: RunningProps) {
  if (say === undefined) {
    return (
      <p class={failed ? "hint bad" : "hint"} role="status">
        {failed
          ? "A check of this tour failed. Please report this as a bug."
          : "The tour is over, and all its checks passed."}{" "}
        {experiment && <Invitation experiment={experiment} />}
      </p>
    );
  }
  return (
    <div class="hint next" data-next={taken.length + 1}>
      <p>
        <strong>
          Next, {taken.length + 1} of {steps}.
        </strong>{" "}
        {say}
      </p>
      <button type="button" class="strong" disabled={busy} onClick={next}>
        {busy ? "…" : "Do it"}
      </button>
    </div>
  );
}

function Invitation({ experiment: { says, protocol, race, timeoutMeansDead } }: { experiment: Experiment }) {
  const query = { protocol, ...(race && { race: "1" }), ...(timeoutMeansDead && { timeout: "dead" }) };
  return (
    <>
      {says}: <a href={hrefOf("playground", undefined, query)}>try it in the playground</a>.
    </>
  );
}

function Step({ step: { say, found }, number }: { step: StepResult; number: number }) {
  return (
    <div data-step={number}>
      <p>
        <strong>{number}.</strong> {say}
      </p>
      <ul class="claims">
        {found.length > 0 && <li class="faint">After this step:</li>}
        {found.map(({ that, holds }) => (
          <li key={that} class={holds ? "good" : "bad"}>
            {holds ? "✓" : "✗ check failed:"} <Text>{that}</Text>
          </li>
        ))}
      </ul>
    </div>
  );
}
