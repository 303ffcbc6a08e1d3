/** Judges a history by all rules, and describes a violation with the events of the jobs that it concerns. */

import { ATTEMPT_RULES } from "./attempt-rules.js";
import { BULK_RULES } from "./bulk-rules.js";
import { CHILD_RULES } from "./child-rules.js";
import type { Event, Violation } from "./history.js";
import { ID_RULES } from "./id-rules.js";
import { keyOf, Model } from "./model.js";
import { ORDER_RULES } from "./order-rules.js";
import { PROCESS_RULES } from "./process-rules.js";
import { REPAIR_RULES } from "./repair-rules.js";
import type { Rules } from "./rule.js";
import { rootTokenOf } from "./saga-history.js";
import { SAGA_RULES } from "./saga-rules.js";
import { rootsOf, type Saga } from "./sagas.js";
import { SEND_RULES } from "./send-rules.js";

export const TREE_RULES: Rules = { ...SAGA_RULES, ...CHILD_RULES, ...REPAIR_RULES, ...ID_RULES };

export const RULES: Rules = {
  ...SEND_RULES,
  ...ATTEMPT_RULES,
  ...ORDER_RULES,
  ...TREE_RULES,
  ...BULK_RULES,
  ...PROCESS_RULES,
};

export function check(events: readonly Event[]): Violation[] {
  const model = new Model(events);
  const isComplete = model.all("stored").length > 0;
  const violations = Object.entries(isComplete ? RULES : PROCESS_RULES).flatMap(([rule, find]) =>
    [...find(model)].map(([text, ...jobs]) => ({ rule, text, tokens: jobs.map(({ token }) => token) })),
  );
  return isComplete
    ? violations
    : [...violations, { rule: "liveness", text: "the stored jobs could not be read", tokens: [] }];
}

/** The faults, and all that has happened to these jobs, their trees and the other sends of their ids. Times count from the first event. */
export function historyOf(events: readonly Event[], tokens: readonly string[]): string[] {
  const model = new Model(events);
  const keys = new Set(model.jobs.filter(({ token }) => tokens.includes(token)).map(keyOf));
  const jobs = model.jobs.filter((job) => keys.has(keyOf(job)));
  const sagas = treesOf(model, tokens);
  const runs = [...jobs, ...sagas].flatMap((job): { run: string }[] => job.runs);
  const calls = [...model.calls.values()].filter(({ requests }) => requests.some((one) => keys.has(keyOf(one))));
  const ids = sagas.flatMap(({ send, seen }) => [send.id, ...seen.map(({ id }) => id)]);
  const groups = sagas.flatMap(({ plan }) => plan.group ?? []);
  const commands = [...model.calls.values()].filter(
    ({ command }) => command && (ids.includes(command.id) || groups.includes(command.group ?? "")),
  );
  const names = new Set([...runs.map(({ run }) => run), ...[...calls, ...commands].map(({ name }) => name)]);
  const isShown = (event: Event): boolean => {
    if ("run" in event) return names.has(event.run);
    if ("name" in event) return names.has(event.name);
    if (event.type === "seen") return sagas.some(({ seen }) => isChange(seen, event));
    if ("token" in event) return sagas.some(({ token }) => token === event.token);
    if (event.type === "logged")
      return event.id !== undefined && [...jobs, ...sagas].some(({ stored }) => stored?.id === event.id);
    return ["fault", "healed", "stopped"].includes(event.type);
  };
  const seconds = (at: number): string => ((at - (events[0]?.at ?? 0)) / 1000).toFixed(3);
  const shorten = (key: string, value: unknown): unknown => {
    if (key === "requests" && Array.isArray(value)) return value.filter((one) => keys.has(keyOf(one)));
    if (key === "scripts") return undefined;
    if (typeof value === "string") return value.split("\n")[0];
    return /^(at|from)$|At$/.test(key) ? Number(seconds(Number(value))) : value;
  };
  return [
    ...events
      .filter(isShown)
      .map(({ at, pid, type, ...rest }) => `${seconds(at)} [${pid}] ${type} ${JSON.stringify(rest, shorten)}`),
    ...sagas.flatMap(({ effects }) => effects.map((effect) => `committed ${JSON.stringify(effect, shorten)}`)),
    ...[...jobs, ...sagas].flatMap(({ stored }) => (stored ? [`stored ${JSON.stringify(stored, shorten)}`] : [])),
  ];
}

function treesOf(model: Model, tokens: readonly string[]): Saga[] {
  const roots = rootsOf(model);
  const ids = roots.filter(({ token }) => tokens.map(rootTokenOf).includes(token)).map(({ send }) => send.id);
  return roots.filter(({ send }) => ids.includes(send.id)).flatMap(({ tree }) => tree);
}

/** An operator polls, so most of its reads repeat the previous state. */
function isChange(reads: Saga["seen"], read: Saga["seen"][number]): boolean {
  return reads.includes(read) && reads[reads.indexOf(read) - 1]?.state !== read.state;
}
