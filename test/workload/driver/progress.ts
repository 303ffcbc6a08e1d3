/** Waits for the progress that Ayes owes after a fault, and reads what is stored at the end. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Event, Send, StoredJob } from "../model/history.js";
import { keyOf, Model, sendsOf } from "../model/model.js";
import { queuesOf, SAGA_QUEUES, UNDO_QUEUE } from "../model/queues.js";
import type { Finding } from "../model/rule.js";
import { debtsOf } from "../model/saga-rules.js";
import type { Fleet } from "./fleet.js";
import { eventually, Overdue, POLL_MS, within } from "./patience.js";

const PROBE_PRIORITY = 100;
const SHOWN_JOBS = 3;

/** A queue moves when a job starts that was sent after the fault. The probes have a priority, so that no backlog delays them. */
export async function awaitMovement(fleet: Fleet, fault: string): Promise<void> {
  const { history, slots, recoveryMs } = fleet;
  const first = history.read().length;
  const queues = queuesOf(slots.length);
  const probes = new Map<string, string>();
  let count = 0;
  await eventually(`after the fault ${fault}, not all queues moved`, recoveryMs, async () => {
    const events = history.read().slice(first);
    const sent = new Set(
      events.flatMap((event) => (event.type === "called" ? sendsOf(event) : [])).map(({ token }) => token),
    );
    const moved = new Set(events.map((event) => event.type === "started" && sent.has(event.token) && event.queue));
    const failed = new Set(
      events.map((event) => event.type === "returned" && event.outcome !== "committed" && event.name),
    );
    const still = queues.filter((queue) => !moved.has(queue));
    for (const queue of still.filter((queue) => !probes.has(queue) || failed.has(probes.get(queue) ?? ""))) {
      count += 1;
      const token = `probe-${first}-${count}`;
      const send: Send = { kind: "send", queue, token, behavior: "return", workMs: 0, priority: PROBE_PRIORITY };
      probes.set(queue, token);
      fleet.at(count % slots.length)?.tell("perform", [{ name: token, operation: "send", requests: [send] }]);
    }
    if (still.length > 0)
      throw new Overdue(
        still.join(", "),
        still.slice(0, SHOWN_JOBS).map((queue) => probes.get(queue) ?? ""),
      );
  });
}

/** Waits until all calls have returned and all jobs have ended. The backlog may take any time, as long as parts of it keep ending. */
export async function awaitEnd(fleet: Fleet): Promise<void> {
  const seen = new Set<string>();
  const ended = new Set<string>();
  const requireProgress = async (): Promise<boolean> => {
    const calls = (await Promise.all(fleet.slots.map((slot) => fleet.at(slot)?.ask("pending") ?? []))).flat();
    const prepared = (await fleet.backend.prepared?.()) ? ["a prepared transaction"] : [];
    const jobs = await runnableJobs(fleet);
    await endBackoffs(fleet, jobs);
    const work = [...prepared, ...calls.map(({ name }) => name), ...jobs.map(({ token, id }) => `${token} (${id})`)];
    const debts = work.length === 0 ? await owedCompensations(fleet) : [];
    const left = [...work, ...debts.map(([text]) => text)];
    const endedBefore = ended.size;
    for (const name of seen) if (!left.includes(name)) ended.add(name);
    for (const name of left) seen.add(name);
    if (left.length === 0 || ended.size > endedBefore) return left.length === 0;
    const tokens = [...calls.flatMap(sendsOf), ...jobs, ...debts.flatMap(([, ...sagas]) => sagas)]
      .slice(0, SHOWN_JOBS)
      .map(({ token }) => token);
    throw new Overdue(`${left.length} calls or jobs are left, such as ${left.slice(0, SHOWN_JOBS).join(", ")}`, tokens);
  };
  // A job that changes its state between two listings can be missed, so the end must be seen twice in a row.
  for (let streak = 0; streak < 2;) {
    const milestones = milestonesIn(fleet.history.read());
    const isOver = await eventually("the remaining work made no progress", fleet.recoveryMs, requireProgress).catch(
      // On a slow machine, two listings can take longer than the deadline. The history then shows the progress.
      (error) => (milestonesIn(fleet.history.read()) > milestones ? false : Promise.reject(error)),
    );
    streak = isOver ? streak + 1 : 0;
    if (streak === 0) await sleep(POLL_MS);
  }
}

/** Counts what happens only once for each call, job or action, so that endless retries are no progress. */
function milestonesIn(events: readonly Event[]): number {
  const tokens = new Map(events.flatMap((event) => (event.type === "saga-started" ? [[event.run, event.token]] : [])));
  const names = events.map((event) => {
    if (event.type === "returned") return event.outcome === "committed" && event.name;
    if (event.type === "settled") return `${tokens.get(event.run)} ${event.action}`;
    return ["started", "saga-started", "undo-started"].includes(event.type) && `${event.type} ${Object(event).token}`;
  });
  return new Set(names).size;
}

/** The operator who was to end a long backoff may have been killed, or may have come too early. */
async function endBackoffs(fleet: Fleet, jobs: readonly StoredJob[]): Promise<void> {
  const queues = SAGA_QUEUES.filter((name) =>
    jobs.some(({ queue, state, error }) => queue === name && state === "waiting" && error),
  );
  await fleet.at(0)?.ask("endBackoffs", queues);
}

async function owedCompensations(fleet: Fleet): Promise<Finding[]> {
  const stored = await fleet.at(0)?.ask("sagas");
  if (!stored) return [];
  const model = new Model([...fleet.history.read(), { type: "sagas", ...stored, at: Date.now(), pid: process.pid }]);
  return [...debtsOf(model)];
}

/** A dead-lettered job holds up its group for ever. */
async function runnableJobs(fleet: Fleet): Promise<StoredJob[]> {
  const jobs =
    (await fleet
      .at(0)
      ?.ask("list", [...queuesOf(fleet.slots.length), ...SAGA_QUEUES, UNDO_QUEUE], ["waiting", "running", "failed"])) ??
    [];
  const failed = jobs.filter(({ state }) => state === "failed");
  const isBlocked = ({ queue, group }: StoredJob): boolean =>
    group !== undefined && failed.some((job) => job.queue === queue && job.group === group);
  return jobs.filter((job) => job.state === "running" || (job.state === "waiting" && !isBlocked(job)));
}

/** A new process reads the jobs, so that the safety rules can be checked even if the workers hang. */
export async function recordStored(fleet: Fleet): Promise<void> {
  const { history, backend, slots, recoveryMs } = fleet;
  await fleet.killAll();
  await fleet.awaitSessionsEnded();
  const sends = history.read().flatMap((event) => (event.type === "called" ? sendsOf(event) : []));
  const ids = new Map(
    sends.flatMap(({ queue, id }) => (id === undefined ? [] : [[keyOf({ queue, id }), { queue, id }]])),
  );
  const reader = await fleet.open();
  const { names, tokens, sagas, ...stored } = await eventually("the jobs were not read", 2 * recoveryMs, async () => {
    if (await backend.prepared?.()) throw new Error("a transaction is still prepared");
    return {
      listed: await reader.ask("list", queuesOf(slots.length), ["waiting", "running", "failed", "cancelled", "done"]),
      current: await reader.ask("get", [...ids.values()]),
      sagas: await reader.ask("sagas"),
      names: await reader.ask("witnesses"),
      tokens: await reader.ask("notices"),
    };
  });
  // The faults are over and this process has new connections, so no lost claim can use up the rate limit.
  const isDone = await within(recoveryMs, reader.ask("rationed"), () => new Overdue("")).then(
    () => true,
    (error) => (error instanceof Overdue ? false : Promise.reject(error)),
  );
  await reader.kill();
  history.record({ type: "rationed", isDone });
  await fleet.recordWitnesses();
  history.record({ type: "witnesses", place: "keys", names });
  history.record({ type: "notices", tokens });
  history.record({ type: "sagas", ...sagas });
  history.record({ type: "stored", ...stored });
}
