/** Finds the heuristic decisions in a trace, and describes them in the same words wherever the transaction is shown. */

import type { Outcome } from "../../../actors/transaction.js";
import type { Step } from "../../api/cluster/tracing.js";
import type { ForcedOutcome } from "../../api/in-doubt.js";
import { listed } from "../../support/text.js";

export function heuristicsOf(steps: readonly Step[]): ForcedOutcome[] {
  const found = new Map<string, ForcedOutcome>();
  for (const { node, records } of steps) {
    for (const { record } of records) {
      const known = found.get(node);
      if (record.kind === "mismatched" && known) known.real = record.real.outcome;
      if (record.kind !== "forced") continue;
      const { outcome, reason, by, at } = record;
      found.set(node, { node, outcome, reason, by, at });
    }
  }
  return [...found.values()].sort((one, other) => (one.node < other.node ? -1 : 1));
}

/** The real outcome, if a heuristic decision contradicts it. The coordinator can know `known` before any participant does. */
export function contradicted(forced: readonly ForcedOutcome[], known: string): Outcome | undefined {
  const real = forced.find((one) => one.real)?.real ?? known;
  return (real === "committed" || real === "aborted") && forced.some(({ outcome }) => outcome !== real)
    ? real
    : undefined;
}

/** `forced` must not be empty. */
export function heuristicsText(forced: readonly ForcedOutcome[], known: string): string {
  const orders = [...Map.groupBy(forced, ({ outcome }) => outcome)].map(
    ([outcome, some]) => `${listed(some.map(({ node }) => node))} to ${outcome === "committed" ? "commit" : "abort"}`,
  );
  const says = `an operator forced ${orders.join(", and ")}`;
  const real = contradicted(forced, known);
  if (real)
    return `Heuristic mismatch: ${says}, but the transaction ${real}. The data there followed the operator, so check it.`;
  const open = known === "committed" || known === "aborted" ? "" : " The real outcome is not known yet.";
  return `Heuristic decision: ${says}, which released the locks there.${open}`;
}
