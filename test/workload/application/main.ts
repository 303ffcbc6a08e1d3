/** A process of the application. It carries out the commands of the driver, and exits when the driver has gone. */

import { setTimeout as sleep } from "node:timers/promises";
import type { FailureNotice, JobInfo, JobState } from "../../../runtime/client.js";
import { HistoryFile } from "../history-file.js";
import type { Call, StoredJob } from "../model/history.js";
import {
  DRAINED,
  FAILURES,
  PAUSED,
  PAUSED_SAGAS,
  privateQueue,
  SAGA_QUEUES,
  SHARED,
  UNDO_QUEUE,
} from "../model/queues.js";
import type { Effect } from "../model/saga-history.js";
import { Application, type Data, type Settings } from "./application.js";
import { OPERATIONS } from "./operations.js";
import { isSaturated } from "./saga-operator.js";
import { runRationed, startSagaWorkers, storedEffects } from "./sagas.js";
import { CLOSE_DEADLINE_MS, Workers } from "./workers.js";

/** Like a web server, the application sheds load when this many batches of calls are waiting. */
const MAX_BATCHES = 8;
const PAGE = 1000;
const PARALLEL_READS = 12;
const SAGA_PAUSE_INTERVAL_MS = 2000;
const SAGA_PAUSE_MS = 800;

const history = new HistoryFile(process.argv[2] ?? "");
let application: Application;
let workers: Workers;
let batches = 0;

const commands = {
  async open(settings: Settings): Promise<void> {
    application = await Application.open(settings, history);
    workers = new Workers(application);
  },

  /** The first use creates the tables, and decides which database holds the jobs. */
  async install(): Promise<void> {
    await application.store.put("installed", true);
    await application.store.send("installed", null);
  },

  async work(slot: number): Promise<void> {
    for (const queue of [...SHARED, privateQueue(slot)]) workers.start(queue);
    startSagaWorkers(application);
    if (slot !== 0) return;
    void workers.keepDraining(DRAINED);
    void workers.keepPausing(PAUSED);
    void workers.keepPausing(PAUSED_SAGAS, SAGA_PAUSE_INTERVAL_MS, SAGA_PAUSE_MS);
    void workers.keepCheckingHealth("rated");
  },

  async perform(calls: Call[]): Promise<void> {
    const perform = (call: Call): Promise<void> =>
      application.record(call, async () => OPERATIONS[call.operation]?.perform(call, application, workers));
    await Promise.all(calls.map(perform));
  },

  async offer(calls: Call[]): Promise<void> {
    if (batches >= MAX_BATCHES || (["saga", "outage"].includes(calls[0]?.operation ?? "") && isSaturated())) return;
    batches += 1;
    await commands.perform(calls);
    batches -= 1;
  },

  async fillPool(size: number, ms: number): Promise<void> {
    const ended = sleep(ms);
    const hold = async (): Promise<void> => {
      const connection = await application.databases.get("main")?.borrow?.();
      await ended;
      await connection?.release();
    };
    await Promise.allSettled(Array.from({ length: size }, hold));
  },

  async pending(): Promise<Call[]> {
    return [...application.pending];
  },

  async list(queues: string[], states: JobState[]): Promise<StoredJob[]> {
    const jobs: StoredJob[] = [];
    for (const state of states) jobs.push(...(await Promise.all(queues.map((queue) => listAll(queue, state)))).flat());
    return jobs;
  },

  async get(ids: { queue: string; id: string }[]): Promise<StoredJob[]> {
    const jobs: (JobInfo<Data> | undefined)[] = [];
    while (jobs.length < ids.length) {
      const some = ids.slice(jobs.length, jobs.length + PARALLEL_READS);
      jobs.push(...(await Promise.all(some.map(({ queue, id }) => application.store.queue<Data>(queue).get(id)))));
    }
    return jobs.filter((job) => job !== undefined).map(storedOf);
  },

  async notices(): Promise<string[]> {
    const notices = await application.store.queue<FailureNotice<Data>>(FAILURES).list({ limit: 10_000 });
    return notices.map(({ data }) => String(data.data?.token));
  },

  /** Each name occurs as often as its transaction has committed. */
  async witnesses(): Promise<string[]> {
    const names: string[] = [];
    for await (const { key, value } of application.store.scanAll({ prefix: ["witness"] }))
      names.push(...Array(Number(value)).fill(key[1]));
    return names;
  },

  async sagas(): Promise<{ jobs: StoredJob[]; effects: Effect[] }> {
    const jobs = await commands.list(
      [...SAGA_QUEUES, UNDO_QUEUE],
      ["waiting", "running", "failed", "cancelled", "done"],
    );
    return { jobs, effects: await storedEffects(application) };
  },

  async endBackoffs(queues: string[]): Promise<void> {
    for (const queue of queues) await application.store.queue(queue).runAll({ state: "retrying" });
  },

  rationed: () => runRationed(application),

  async close(): Promise<void> {
    workers.close();
    await application.store.close({ deadlineMs: CLOSE_DEADLINE_MS });
  },
};

export type Commands = typeof commands;
export type Message = { number: number; command: keyof Commands; values: unknown[] };
export type Reply = { number: number; value?: unknown; error?: string };

async function listAll(queue: string, state: JobState, offset = 0): Promise<StoredJob[]> {
  const page = await application.store.queue<Data>(queue).list({ state, limit: PAGE, offset });
  return [...page.map(storedOf), ...(page.length === PAGE ? await listAll(queue, state, offset + PAGE) : [])];
}

function storedOf({ data, ...job }: JobInfo<Data>): StoredJob {
  return { token: data?.token, ...job };
}

process.removeAllListeners("warning");
process.on("disconnect", () => process.kill(process.pid, "SIGKILL"));
process.on("message", async ({ number, command, values }: Message) => {
  const running: Promise<unknown> = Reflect.apply(commands[command], commands, values);
  const reply: Reply = await running.then(
    (value) => ({ number, value }),
    (error) => ({ number, error: String(error) }),
  );
  process.send?.(reply);
});
