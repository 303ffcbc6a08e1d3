/** Every guided tour ends as it says; and one of them step by step over HTTP. */

import { serve } from "../../cli/commands/serving.js";
import { captionOf } from "../../cli/diagram/captions.js";
import type { PlayedTrace } from "../../cli/diagram/causality.js";
import { diagramOf } from "../../cli/diagram/diagram.js";
import { type Film, filmOf } from "../../cli/diagram/film.js";
import { folded, withoutPolls } from "../../cli/diagram/folding.js";
import { sceneAt } from "../../cli/diagram/scene.js";
import type { Lab } from "../../cli/lab/lab.js";
import type { LabList, LabState } from "../../cli/lab/lab-desk.js";
import { LabDesk } from "../../cli/lab/lab-desk.js";
import { LABS } from "../../cli/lab/labs.js";
import { Tour } from "../../cli/lab/tour.js";
import { open } from "../../cli/terminal/engine.js";
import { until } from "../../cli/terminal/polling.js";
import { gateSample, sample } from "../sample.js";
import { t } from "../tap.js";
import { errorsIn } from "./diagram/frames.js";

async function toured(lab: Lab): Promise<Tour> {
  const tour = new Tour(lab, { open });
  try {
    await tour.start();
    while (await tour.next());
  } finally {
    await tour.close();
  }
  return tour;
}

/** The film as the dashboard plays it. */
function playedFilm(trace: PlayedTrace): Film {
  return filmOf(folded(diagramOf({ ...trace, steps: trace.steps.flatMap(withoutPolls) })));
}

/** The caption and the locks of every frame, and the summary. */
function textOf(film: Film): string {
  const frames = film.moments.map((_, index) => {
    const locks = sceneAt(film, index + 1).members.flatMap(({ locked, otherLocks }) => [...locked, ...otherLocks]);
    return [...Object.values(captionOf(film, index + 1)), ...locks].join(" ");
  });
  return [...frames, film.diagram.end.sentence].join("\n");
}

/** What the picture of a step must teach. */
const LESSONS: Readonly<Record<string, readonly [step: number, RegExp][]>> = {
  partition: [[2, /is cut.*n1 wrongly believes that n2 is dead.*n2 wrongly believes.*Split/s]],
  register: [
    [1, /The protocol blocks/],
    [2, /After a timeout or a crash.*The first write decides\. It was a commit/s],
    [3, /After a timeout or a crash.*The external decision log holds the abort/s],
  ],
  "total-failure": [[1, /(Participant n\d crashes.*){3}Coordinator c1 crashes/s]],
  "first-arrival": [[2, /seat: locked by Ann.*"seat" is locked by Ann, which arrived there first/s]],
};

for (const lab of gateSample(sample(LABS), { outerStride: 2 })) {
  t.test(lab.name, async (t) => {
    const { taken, isOver } = await toured(lab);
    for (const { say, found } of taken) {
      t.ok(found.length > 0, say);
      for (const { that, holds } of found) t.ok(holds, that);
    }
    t.equal(taken.length, lab.steps.length);
    t.ok(isOver);
    const films = taken.flatMap(({ trace }) => (trace?.source === "journal" ? [playedFilm(trace)] : []));
    t.equal(films.length, taken.length, "each step has a picture");
    for (const film of films) {
      const { lanes, txn } = film.diagram;
      t.equal(new Set(lanes.map(({ id }) => id)).size, lanes.length, "each lane once");
      // The runs of the model checker share one id, but not their outcome.
      const last = lab.cluster ? films.findLast(({ diagram }) => diagram.txn === txn) : film;
      t.same(errorsIn(film, last?.diagram.end.outcome ?? ""), [], "every frame is true", { text: textOf(film) });
      t.notMatch(textOf(film), lab.name === "first-arrival" ? /veto|OUTCOME|DON'T KNOW|nothing changes/ : /veto/);
    }
    for (const [step, lesson] of LESSONS[lab.name] ?? []) t.match(textOf(films[step - 1] as Film), lesson);
  });
}

t.test("over HTTP, a step at a time", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster, { port: 0, chaos: false });
  t.teardown(async () => {
    await serving.close();
    await cluster.close();
  });
  const send = async (path: string, body?: object, headers: Record<string, string> = { "x-ayes": "lab" }) => {
    const given = {
      method: "POST",
      headers: { "content-type": "application/json", ...headers },
      body: JSON.stringify(body),
    };
    const answer = await fetch(`${serving.url}${path}`, body ? given : {});
    return { status: answer.status, body: (await answer.json()) as LabState & LabList };
  };
  t.same(
    (await send("/v1/labs")).body.labs.map(({ lab }) => lab),
    LABS.map(({ name }) => name),
  );
  t.match(await send("/v1/labs", { lab: "cooperative" }, {}), { status: 403 });
  t.match(await send("/v1/labs", { lab: "nothing" }), { status: 404 });
  const started = await send("/v1/labs", { lab: "cooperative" });
  t.match(started, {
    status: 200,
    body: { lab: "cooperative", taken: [], steps: 2, over: false, next: /^c1 decides/ },
  });
  t.match(await send("/v1/labs", { lab: "blocking" }), { status: 503 }, "one at a time");
  const path = `/v1/labs/${started.body.id}`;
  t.match(await send(path, { step: "jump" }), { status: 400 });
  const first = await send(path, { step: "next" });
  t.match(first.body, {
    taken: [{ found: [{ holds: true }, { holds: true }, { holds: true }], trace: { txn: "gift" } }],
  });
  t.match((await send("/v1/labs")).body.running, { id: started.body.id, over: false, next: /^c1 comes back/ });
  t.match((await send(path, { step: "next" })).body, { over: true, failed: false, next: undefined });
  t.match((await send("/v1/labs", { lab: "partition" })).body, { lab: "partition", taken: [] });
  t.match(await send(path, { step: "next" }), { status: 404 }, "the earlier one is over");
});

t.test("one that is left ends by itself", async (t) => {
  const desk = new LabDesk({ open, leftMs: 20 });
  await desk.start("partition");
  await until("it is over", () => desk.list().running === undefined);
  t.equal(desk.list().labs.length, LABS.length);
});
