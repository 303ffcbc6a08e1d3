/** Sends a tree, and follows the scripts of its operators. They record each state that they read. */

import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { JobInfo, Queue } from "../../../runtime/client.js";
import type { Answer, Call } from "../model/history.js";
import { type Command, EVENT, type Move, OUTAGE, type Plan, plansIn } from "../model/saga-history.js";
import type { Application } from "./application.js";
import { optionsOfPlan, repairFileOf } from "./sagas.js";
import type { Workers } from "./workers.js";

const POLL_MS = 120;
const SLOW_POLL_MS = 500;
const PATIENCE_MS = 15_000;
/** Only a long backoff ends later than this. */
const FAR_MS = 300_000;
/** A tree causes dozens of commits after its send has returned. Without this limit, a slow machine would never catch up. */
const MAX_TREES = 3;

const ignore = (): void => undefined;
let trees = 0;

/** Whether this process has so many unfinished trees that it should send no further one. */
export function isSaturated(): boolean {
  return trees >= MAX_TREES;
}

/** The scripts go on after the call has returned, because the model takes a long call for a sign of a slow machine. */
export async function sendTree(call: Call, application: Application, workers: Workers): Promise<undefined> {
  const { name, command, scripts = [] } = call;
  if (!command?.plan) return;
  const follow = async (moves: readonly Move[], index: number): Promise<void> => {
    const script: Call = { name: `${name}-script-${index}`, operation: "script", requests: [] };
    application.pending.add(script);
    await new Operator(script.name, command, application, workers).follow(moves);
    application.pending.delete(script);
  };
  const sending = perform(command, name, application);
  const weight = Number(plansIn(command.plan).length > 1 || command.plan.shapes !== undefined);
  trees += weight;
  void sending
    .then(() => Promise.all(scripts.map(follow)), ignore)
    .then(() => (weight > 0 ? new Operator(name, command, application, workers).awaitEnd() : undefined))
    .then(() => (trees -= weight));
  await sending;
}

async function perform(command: Command, name: string, { store }: Application): Promise<Answer | undefined> {
  const { kind, id = "", group = "", plan, replace, deduplicateMs } = command;
  const queue = store.queue<Plan>(command.queue);
  if (kind === "cancel" || kind === "remove") return queue[kind](id);
  if (kind === "retry") return retry(queue, command);
  if (kind === "notify") return queue.notify(id, EVENT, name);
  if (kind === "t.notify") await store.transaction((t) => t.notify(queue, id, EVENT, name));
  else if (kind === "t.cancel") await store.transaction((t) => t.cancel(queue, id));
  else if (kind === "send")
    await queue.send(plan as Plan, { ...optionsOfPlan(plan as Plan), id, replace, deduplicateMs });
  else if (kind === "runAll") await queue.runAll({ state: "retrying", ...(group && { group }) });
  else if ((await queue[kind]({ group })) === 0) return false;
  return undefined;
}

/** Resolves with false if a final failure prevents the retry. */
async function retry(queue: Pick<Queue, "retry">, { id = "", reopens }: Command): Promise<boolean> {
  try {
    return await queue.retry(id);
  } catch (error) {
    const [, names] = /reopen: (\[.*?\])/.exec(String(error)) ?? [];
    if (names === undefined) throw error;
    return reopens === true && queue.retry(id, { reopen: JSON.parse(names) });
  }
}

class Operator {
  readonly #name: string;
  readonly #application: Application;
  readonly #workers: Workers;
  readonly #root: string;
  readonly #plans: Map<string, Plan>;
  readonly #ids = new Map<string, string>();

  constructor(name: string, { id = "", plan }: Command, application: Application, workers: Workers) {
    this.#name = name;
    this.#application = application;
    this.#workers = workers;
    this.#plans = new Map(plansIn(plan as Plan).map((one) => [one.token, one]));
    this.#root = (plan as Plan).token;
    this.#ids.set(this.#root, id);
  }

  async follow(moves: readonly Move[]): Promise<void> {
    for (const [index, move] of moves.entries()) {
      if (move.awaits) await this.#await(move.awaits);
      await sleep(move.afterMs);
      await this.#make(move, `${this.#name}-move-${index}`);
    }
  }

  /** Waits until the root has ended, or no longer has its id. */
  awaitEnd(): Promise<void> {
    return this.#await({ token: this.#root, state: "done" }, SLOW_POLL_MS);
  }

  /** The interval grows with the time that a read takes, so that polling does not slow down a slow machine further. */
  async #await({ token, state }: NonNullable<Move["awaits"]>, pollMs = POLL_MS): Promise<void> {
    for (const endsAt = Date.now() + PATIENCE_MS; Date.now() < endsAt;) {
      const startedAt = Date.now();
      const job = await this.#get(token);
      const { state: current = "done" } = job ?? (await this.#get(this.#root)) ?? {};
      if (job?.state === state || (current !== "waiting" && current !== "running")) return;
      await sleep(pollMs + Math.min(Date.now() - startedAt, 4 * SLOW_POLL_MS));
    }
  }

  async #make({ kind, token, send, reopens }: Move, name: string): Promise<void> {
    const application = this.#application;
    if (kind === "end-outage") {
      writeFileSync(repairFileOf(application, token), "");
      return application.history.record({ type: "outage-ended", token: this.#root });
    }
    if (kind === "runAll") await this.#listBackoff(token);
    // The model needs to know which failures were stored before a retry, and whether a job was running when it was replaced.
    for (const other of this.#plans.keys())
      if (other === token || (kind === "retry" && other.startsWith(token))) await this.#get(other);
    const command = send ?? this.#commandOf(kind, token);
    if (!command || this.#workers.isClosed) return;
    if (reopens && command.kind === "retry") command.reopens = true;
    await application.record({ name, operation: kind, requests: [], command }, () =>
      perform(command, name, application),
    );
    if (kind.endsWith("All")) await this.#get(token);
  }

  /** A bulk action selects a group, so a job without a group gets the action for one job. */
  #commandOf(kind: Command["kind"], token: string): Command | undefined {
    const { queue, group } = this.#plans.get(token) as Plan;
    if (kind === "runAll" || (kind.endsWith("All") && group)) return { kind, queue, ...(group && { group }) };
    const id = this.#ids.get(token);
    return id === undefined ? undefined : { kind: kind.replace("All", "") as Command["kind"], queue, id };
  }

  async #listBackoff(token: string): Promise<void> {
    const { store, history } = this.#application;
    const backoffOf = (job: JobInfo<Plan> | undefined): string | undefined => {
      const step = job?.steps?.find(
        ({ retryAt = 0, error }) => retryAt > Date.now() + FAR_MS && error?.includes(OUTAGE),
      );
      const isSuspended = job?.state === "waiting" && Number(job.dueAt) > Date.now() + FAR_MS;
      return step && isSuspended ? `${job.startedAt} ${job.dueAt} ${step.retryAt}` : undefined;
    };
    const before = backoffOf(await this.#get(token));
    if (before === undefined || this.#workers.isClosed) return;
    const queue = store.queue<Plan>((this.#plans.get(token) as Plan).queue);
    const listed = await queue.list({ state: "retrying", error: OUTAGE, limit: 10_000 }).catch(() => undefined);
    if (listed && before === backoffOf(await this.#get(token)))
      history.record({ type: "backoff", token, isListed: listed.some(({ data }) => data?.token === token) });
  }

  /** Finds the id of a child in the steps of its parent. Resolves with undefined if the job does not exist or cannot be read. */
  async #get(token: string): Promise<JobInfo<Plan> | undefined> {
    const { store, history } = this.#application;
    if (!this.#ids.has(token)) await this.#get(token.slice(0, token.lastIndexOf(".")));
    const [id, from] = [this.#ids.get(token), Date.now()];
    if (id === undefined || this.#workers.isClosed) return undefined;
    const queue = store.queue<Plan>((this.#plans.get(token) as Plan).queue);
    const job = await queue.get(id).catch(() => undefined);
    if (job?.data?.token !== token) return undefined;
    history.record({ type: "seen", token, id, from, state: job.state, error: job.error?.split("\n")[0] });
    for (const { name, child } of job.steps ?? []) if (child) this.#ids.set(`${token}.${name}`, child.id);
    return job;
  }
}
