/** One run of the workload: starts the servers and processes, makes calls while it injects faults, and has the history checked. */

import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Random } from "../../../cli/prove/simulation/random.js";
import { HistoryFile } from "../history-file.js";
import { check } from "../model/check.js";
import type { Event, Violation } from "../model/history.js";
import { RECOVERY_MS } from "../model/queues.js";
import type { Backend } from "./backend.js";
import { buildIn } from "./build.js";
import { FAULTS } from "./faults.js";
import { Fleet } from "./fleet.js";
import { Overdue } from "./patience.js";
import { batchesOf, type Choice, type Plan, planOf } from "./plan.js";
import { awaitEnd, awaitMovement, recordStored } from "./progress.js";
import { SETUPS } from "./setups.js";

/** Beyond its pool, a process may have a reserved connection and a connection that ends abandoned sessions. */
const EXTRA_SESSIONS = 2;
const SAMPLE_MS = 1000;
/** The calls slow down this long after a fault has begun, so that a long wait builds no large backlog and costs little processor time. */
const BUSY_MS = 2000;
const SLOWDOWN = 5;

/** `stretch` multiplies the intervals between the calls. Default: 1. */
export type Options = Choice & { package?: string | undefined; recoveryMs?: number; stretch?: number };
/** `file` has the whole history. It exists only if there are violations. */
export type Result = { options: Options; events: readonly Event[]; violations: Violation[]; file: string };

export async function runWorkload(options: Options): Promise<Result> {
  const { setup, seed, recoveryMs = RECOVERY_MS } = options;
  const build = buildIn(options.package);
  const plan = planOf(options);
  const folder = mkdtempSync(join(tmpdir(), `ayes-workload-${setup}-${seed}-`));
  const removeFolder = (): void => rmSync(folder, { recursive: true, force: true });
  process.on("exit", removeFolder);
  const backend = await SETUPS[setup].start(folder, build);
  const history = new HistoryFile(join(folder, "history.jsonl"));
  const fleet = new Fleet({ ...plan, backend, build, history, recoveryMs });
  const noteFailure = (error: Error): void =>
    history.record({ type: "overdue", what: error.message, tokens: error instanceof Overdue ? error.tokens : [] });
  try {
    await exercise(fleet, plan, options).catch(noteFailure);
    await recordStored(fleet).catch(noteFailure);
    const events = history.read();
    const violations = check(events);
    const file = `${folder}.jsonl`;
    if (violations.length > 0) copyFileSync(history.path, file);
    return { options, events, violations, file };
  } finally {
    await fleet.killAll();
    await backend.stop();
    history.close();
    process.off("exit", removeFolder);
    removeFolder();
  }
}

async function exercise(fleet: Fleet, plan: Plan, { stretch = 1, ...choice }: Options): Promise<void> {
  await fleet.install();
  await fleet.fill();
  const batches = batchesOf(choice, plan.processes);
  let busyUntil = 0;
  const keepBusy = (ms: number): Promise<void> => {
    busyUntil = Date.now() + ms + BUSY_MS;
    return sleep(ms);
  };
  const call = async (): Promise<void> => {
    const { afterMs, slot, calls } = batches.next().value;
    await sleep(stretch * (Date.now() < busyUntil ? afterMs : SLOWDOWN * afterMs));
    fleet.at(slot)?.tell("offer", calls);
  };
  const sample = async (): Promise<void> => {
    // The server cannot be asked while it restarts.
    const counts = await fleet.backend.sessions?.().catch(() => undefined);
    if (counts) fleet.history.record({ type: "sessions", counts, allowed: plan.poolSize + EXTRA_SESSIONS });
    await sleep(SAMPLE_MS);
  };
  await repeatDuring(sample, async () => {
    await repeatDuring(call, () => injectFaults(fleet, plan, new Random(choice.seed, "faults"), keepBusy));
    await awaitEnd(fleet);
  });
  await fleet.closeAll();
}

async function injectFaults(
  fleet: Fleet,
  { steps, calmMs }: Plan,
  random: Random,
  keepBusy: (ms: number) => Promise<void>,
): Promise<void> {
  const { history } = fleet;
  await keepBusy(calmMs);
  for (const step of steps) {
    const { afterMs, fault, slot, ms, awaitsRecovery } = step;
    await keepBusy(afterMs);
    history.record({ type: "fault", fault });
    const heal = await FAULTS[fault].begin({ fleet, backend: fleet.backend as Required<Backend>, slot, ms, random });
    await sleep(ms);
    await heal?.();
    history.record({ type: "healed", fault });
    await fleet.fill();
    if (awaitsRecovery || step === steps.at(-1)) await awaitMovement(fleet, fault);
  }
}

async function repeatDuring(step: () => Promise<void>, work: () => Promise<void>): Promise<void> {
  let isOver = false;
  const repeating = (async () => {
    while (!isOver) await step();
  })();
  await work().finally(() => {
    isOver = true;
    return repeating;
  });
}
