/** Describes the result of a run. */

import { historyOf } from "../model/check.js";
import { isExpiry, Model } from "../model/model.js";
import { sagasOf } from "../model/sagas.js";
import type { Result } from "./workload.js";

/** The numbers show whether the run has exercised what it checks. */
export function summaryOf({ options: { setup, seed }, events }: Result): string {
  const model = new Model(events);
  const calls = Map.groupBy([...model.calls.values()], ({ reported }) => reported);
  const outcomes = (["committed", "aborted", "unknown"] as const).map(
    (outcome) => `${calls.get(outcome)?.length ?? 0} ${outcome}`,
  );
  const expired = model.jobs.flatMap(({ stored }) => stored?.errors.filter(isExpiry) ?? []).length;
  const faults = model
    .all("fault")
    .map(({ fault }) => fault)
    .join(", ");
  const seconds = Math.round(((events.at(-1)?.at ?? 0) - (events[0]?.at ?? 0)) / 1000);
  return `${setup}, seed ${seed}, ${seconds} s: calls ${outcomes.join(", ")}; ${model.runs.length} attempts, ${expired} expired leases; ${sagaCountsOf(model)}; faults: ${faults || "none"}`;
}

function sagaCountsOf(model: Model): string {
  const sagas = sagasOf(model).filter(({ hasTrace }) => hasTrace);
  const children = sagas.filter(({ parent }) => parent).length;
  const repaired = sagas.filter(({ retries, hasSucceeded }) => retries.length > 0 && hasSucceeded).length;
  const undone = sagas.filter(({ undoStarts }) => undoStarts.length > 0).length;
  return `${sagas.length - children} sagas with ${children} children, ${undone} compensated, ${repaired} repaired`;
}

/** The first violation of each rule with the history of its jobs, and the command that repeats the run. Empty without violations. */
export function failureOf({ options, events, violations, file }: Result): string[] {
  if (violations.length === 0) return [];
  const { setup, seed, seconds, faults, operations } = options;
  const flags = Object.entries({
    setup,
    seed,
    seconds,
    faults: faults && (faults.join() || "none"),
    operations: operations?.join(),
    package: options.package,
  });
  return [
    ...[...Map.groupBy(violations, ({ rule }) => rule)].flatMap(([rule, [first, ...others]]) => [
      `${rule}: ${first?.text}${others.length > 0 ? ` (and ${others.length} more)` : ""}`,
      ...historyOf(events, first?.tokens ?? []).map((line) => `  ${line}`),
    ]),
    `The whole history is in ${file}`,
    `To repeat the run: npm run workload --${flags.map(([name, value]) => (value === undefined ? "" : ` --${name} ${value}`)).join("")}`,
  ];
}
