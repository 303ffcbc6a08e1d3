/** The conditions under which the storage of a replica may leave (MEM4, MEM5). */

import { remove } from "../../actors/changes/changes.js";
import { type Layout, Refusal, type Step, type Steps } from "../../actors/changes/steps.js";
import { t } from "../tap.js";

const LAYOUT: Layout = { coordinators: ["c1"], replicas: ["n1", "n2"], membership: "all", isRemote: false };

/** Removes n2 from an idle cluster, whose answers `differences` overrides. */
function removal(differences: Partial<Steps>): { refusal?: string; isSaved: boolean } {
  let [now, isSaved] = [0, false];
  const steps: Partial<Steps> = {
    now: () => now,
    sleep: (ms) => {
      now += ms;
    },
    lacksOf: (nodes) => nodes.map(() => undefined),
    isRunning: () => true,
    isIdle: () => true,
    survey: () => [],
    highestPosition: () => 0,
    raise: (replicas) => [...replicas],
    saveMembers: () => {
      isSaved = true;
    },
    ...differences,
  };
  const answer = ({ name, args }: Step): unknown => Reflect.apply(steps[name] ?? (() => undefined), steps, args);
  const procedure = remove("n2", LAYOUT);
  try {
    for (let next = procedure.next(); !next.done;) next = procedure.next(answer(next.value));
    return { isSaved };
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    return { refusal: error.message, isSaved };
  }
}

t.test("a replica leaves an idle cluster", async (t) => {
  t.same(removal({}), { isSaved: true });
});

t.test("MEM4: a replica stays while a node still needs it", async (t) => {
  for (const need of ["vote", "in-sync"] as const) {
    const survey: Steps["survey"] = (absent) => (absent ? [{ node: "n1", isDown: false, open: [], need }] : []);
    t.match(
      removal({ survey }),
      { refusal: /n1 (may still request a vote from|still counts) n2/, isSaved: false },
      need,
    );
  }
});

t.test("MEM5: a replica stays unless another one has all the data and confirms the raise", async (t) => {
  t.match(removal({ lacksOf: () => ["n1 is catching up"] }), { refusal: /has all the data/, isSaved: false });
  t.match(removal({ raise: () => [] }), { refusal: /n1 did not respond/, isSaved: false });
});
