/** The rules for sagas: each is whole or fully undone, and each call has one idempotency key of its own. */

import type { StoredSaga } from "./history.js";
import { groupBy } from "./model.js";
import type { Rules } from "./rule.js";

export const SAGA_RULES: Rules = {
  *saga(model) {
    const sagas = new Map(model.all("sagas").flatMap(({ sagas }) => sagas.map((saga) => [saga.id, saga])));
    for (const { name, sagaEnding, outcome } of model.calls.values()) {
      const saga = sagas.get(name);
      if (sagaEnding && !saga && outcome === "committed") yield [`saga ${name} is lost`];
      if (saga && !isConsistent(saga))
        yield [`saga ${name} is ${saga.state}, with the effects: ${saga.effects.join(", ")}`];
    }
  },

  *"idempotency-key"(model) {
    for (const [field, other] of [
      ["call", "key"],
      ["key", "call"],
    ] as const) {
      for (const [name, events] of groupBy(model.all("asked"), (event) => event[field])) {
        if (new Set(events.map((event) => event[other])).size > 1)
          yield [`the ${field} ${name} has more than one ${other}`];
      }
    }
  },
};

function isConsistent({ state, effects }: StoredSaga): boolean {
  const steps = effects.filter((effect) => /^(reserve|book)/.test(effect));
  if (steps.length > 2 || new Set(effects).size < effects.length) return false;
  // The rule about liveness reports a saga that has not ended.
  if (state === "waiting" || state === "running") return true;
  const others = effects.filter((effect) => !steps.includes(effect)).sort();
  if (state === "done") return steps.length === 2 && others.join() === "pack,ship";
  const undos = steps.map((step) => `undo ${step}`).sort();
  return others.filter((effect) => effect !== "pack").join() === undos.join();
}
