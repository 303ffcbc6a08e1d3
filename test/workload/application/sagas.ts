/** A checkout with a race, a child, an event and compensations. Each of its commits counts itself in a key, for the model to check. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Job, StoreTransaction } from "../../../runtime/client.js";
import type { Call, StoredSaga } from "../model/history.js";
import { BACKOFF_MS, LEASE_MS, SAGA_QUEUES } from "../model/queues.js";
import type { Application } from "./application.js";

type Data = { token: string; ending?: Call["sagaEnding"] };

const [SAGAS, PARTS] = SAGA_QUEUES;
const CALL_MS = 2000;

export async function sendSaga({ name, sagaEnding }: Call, { store }: Application): Promise<undefined> {
  await store.send<Data>(SAGAS, { token: name, ending: sagaEnding }, { id: name });
  if (sagaEnding !== "cancelled from outside") return;
  await sleep(200);
  await store.queue(SAGAS).cancel(name);
}

export function startSagaWorkers(application: Application): void {
  const options = { concurrency: 2, leaseMs: LEASE_MS, backoffMs: BACKOFF_MS };
  application.store.work<Data>(SAGAS, (job) => checkout(job, application), options);
  // A dead-lettered compensation would rightly leave its saga half undone.
  application.store.work<Data>(PARTS, packOrUndo, { ...options, maxAttempts: 1000 });
}

async function checkout(job: Job<Data>, { history }: Application): Promise<void> {
  const { token, ending } = job.data;
  const undo = { queue: PARTS, data: { token } };
  const step = (name: string) => job.step(name, (t) => count(t, token, name), { undo });
  const ask = (carrier: string, ms: number) => {
    const work = ({ key }: { key: string }) => {
      history.record({ type: "asked", call: `${token} ${carrier}`, key });
      return sleep(ms, carrier);
    };
    return job.call(carrier, work, { deadlineMs: CALL_MS, retry: { backoffMs: BACKOFF_MS } });
  };
  await step("reserve");
  await step(`book ${await Promise.race([ask("rail", 150), ask("road", 0)])}`);
  await Promise.all([job.child("pack", PARTS, { token }), job.waitFor("packed"), job.sleep("pause", 100)]);
  if (ending === "fail" || ending === "cancel") job[ending]("declined");
  await job.transaction((t) => count(t, token, "ship"));
}

function packOrUndo({ data: { token }, undoing, transaction }: Job<Data>): Promise<unknown> {
  return transaction((t) => {
    count(t, token, undoing ? `undo ${undoing.step}` : "pack");
    if (!undoing) t.notify(SAGAS, token, "packed");
  });
}

function count(t: StoreTransaction, token: string, effect: string): void {
  t.add(["effects", token, effect], 1);
}

export async function storedSagas({ store }: Application): Promise<StoredSaga[]> {
  const jobs = await store.queue(SAGAS).list({ limit: 10_000 });
  const sagas = new Map(jobs.map(({ id, state }): [unknown, StoredSaga] => [id, { id, state, effects: [] }]));
  for await (const { key, value } of store.scanAll({ prefix: ["effects"] }))
    sagas.get(key[1])?.effects.push(...Array(Number(value)).fill(key[2]));
  return [...sagas.values()];
}
