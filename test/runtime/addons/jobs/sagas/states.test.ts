/** The states of a saga agree with the tables in `runtime/addons/jobs/README.md`, for every combination of facts. */

import { readFileSync } from "node:fs";
import type { Head } from "../../../../../runtime/addons/jobs/sagas/layout.js";
import {
  type ChildFacts,
  nextAction,
  type SagaFacts,
  stageOf,
  stateOf,
} from "../../../../../runtime/addons/jobs/sagas/states.js";
import type { JobSummary } from "../../../../../runtime/addons/jobs/selection/summary.js";
import { t } from "../../../../tap.js";

/** `stage` is that of the saga's only child. */
type Case = SagaFacts & { stage: string; isEnding: boolean };
type Condition = (saga: Case) => boolean;

const OPEN: Head = { run: "run", sentAt: 1, state: "open" };
const PLANS: Pick<SagaFacts, "outcome" | "stops">[] = [
  { outcome: "expire" },
  ...(["open", "tentative", "undo"] as const).flatMap((outcome) =>
    ([undefined, "active", "all"] as const).map((stops) => ({ outcome, stops })),
  ),
];
const LEASES = [
  undefined,
  { sentAt: 1, isCancelled: true, isExpired: true },
  { sentAt: 1, isCancelled: true, isExpired: false },
  { sentAt: 1, isCancelled: false, isExpired: false },
];

function childWith(state: JobSummary["state"] | undefined, head?: Head, isReported = false): ChildFacts {
  const child = { queue: "parts", parent: { queue: "sagas", id: "a" }, ...(isReported && { endedAt: 2 }) };
  const row = { name: "part", kind: "child", state: "waiting", order: 1, startedAt: 1, child } as const;
  const newest = state && ({ state } as JobSummary);
  return { queue: "parts", id: "part", row, head, newest, isUndoing: false, isBlocking: false };
}

const CHILDREN: Record<string, ChildFacts[]> = {
  "has succeeded": [childWith("done"), childWith(undefined, undefined, true)],
  "waits or runs": [childWith("waiting"), childWith("running", OPEN)],
  "is dead-lettered, holds up a group, and may not be retried": [{ ...childWith("failed"), isBlocking: true }],
  "is dead-lettered": [childWith("failed"), childWith("failed", OPEN)],
  "is cancelled, and keeps its steps for a retry": [childWith("cancelled", { ...OPEN, parked: "cancelled" })],
  "is cancelled, but its saga has not ended": [childWith("cancelled", OPEN)],
  "is cancelled or deleted": [childWith(undefined), childWith("cancelled", { ...OPEN, state: "ended", keepMs: 1 })],
};
const CONDITIONS: Record<string, Condition> = {
  never: () => false,
  always: () => true,
  "if `stops` is set": ({ stops }) => stops !== undefined,
  "if `stops` is `all`": ({ stops }) => stops === "all",
  "if the outcome is `undo` or `expire`": ({ outcome }) => outcome === "undo" || outcome === "expire",
  "a child must be cancelled": (saga) => holds(stages.find(([stage]) => stage === saga.stage)?.[2], saga),
  "`stops` is set": ({ stops }) => stops !== undefined,
  "the outcome is `undo`, and a child or an `undoIfFailed` is ending": (saga) =>
    saga.outcome === "undo" && (saga.isEnding || saga.hasEarlyUndos),
  "the outcome is `undo`": ({ outcome }) => outcome === "undo",
  "the outcome is not `expire`, and a child is ending": ({ outcome, isEnding }) => outcome !== "expire" && isEnding,
  "the outcome is `tentative`": ({ outcome }) => outcome === "tentative",
  "no other row applies": () => true,
};

const readme = readFileSync(new URL("../../../../../../runtime/addons/jobs/README.md", import.meta.url), "utf8");
const [states, stages] = [rowsOf("State"), rowsOf("Stage of a child")];

function rowsOf(heading: string): string[][] {
  const table = readme.split("\n\n").find((block) => block.startsWith(`| ${heading} |`)) ?? "";
  const rows = table.split("\n").slice(2);
  return rows.map((row) =>
    row
      .slice(2, -2)
      .replace(/`(.*?)`/, "$1")
      .split(" | "),
  );
}

function holds(condition: string | undefined, saga: Case): boolean {
  return (CONDITIONS[condition ?? ""] as Condition)(saga);
}

function* casesOf(stage: string, child: ChildFacts): Iterable<Case> {
  for (const plan of PLANS)
    for (const lease of LEASES)
      for (const isUndoing of [false, true]) {
        const isEnding = isUndoing || lease === LEASES[2] || (lease === LEASES[3] && plan.outcome === "undo");
        const saga = { ...plan, stage, isEnding, children: [{ ...child, lease, isUndoing }] };
        yield* [false, true].map((hasEarlyUndos) => ({ ...saga, hasEarlyUndos }));
      }
}

const cases = stages.flatMap(([stage = "", job = ""]) =>
  (CHILDREN[job] ?? []).flatMap((child) => [...casesOf(stage, child)]),
);

t.test("each child has the stage of its row", async (t) => {
  t.same(
    stages.map(([stage, job]) => [job, [stage]]),
    Object.entries(CHILDREN).map(([job, children]) => [job, [...new Set(children.map(stageOf))]]),
  );
  t.equal(states.length, 7);
});

for (const row of states) {
  const [state, when, action = ""] = row;
  t.test(`${when}: ${state}`, async (t) => {
    const own = cases.filter((saga) => states.find(([, when]) => holds(when, saga)) === row);
    t.same(
      [...new Set(own.map((saga) => `${stateOf(saga)} ${nextAction(saga).kind}`))],
      [`${state} ${action.split("`")[1]}`],
    );
  });
}

t.test("an impossible combination fails an assertion", async (t) => {
  const saga = { outcome: "expire", children: [], hasEarlyUndos: false } satisfies SagaFacts;
  t.throws(() => stateOf({ ...saga, stops: "all" }), { message: /has succeeded stops its children/ });
  t.throws(() => stateOf({ ...saga, children: [childWith("failed", { ...OPEN, keepMs: 1 })] }), {
    message: /open saga is expiring/,
  });
});
