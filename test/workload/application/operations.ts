/** The operations of the workload. The driver draws the calls of an operation, and a process of the application performs them. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Answer, Call, Request, Send } from "../model/history.js";
import { sendsOf } from "../model/model.js";
import { SHARED } from "../model/queues.js";
import { type Application, type Data, dataOf, optionsOf, RolledBack, witnessStatement } from "./application.js";
import { changeGroup, expire, sweep } from "./bulk-operations.js";
import { type Database, SCHEMA } from "./libraries.js";
import type { Requests } from "./requests.js";
import { sendTree } from "./saga-operator.js";
import type { Workers } from "./workers.js";

/** `own-transaction`: the jobs are in the application's only database. `sql`: that database has the function `send`. */
export type Feature = "own-transaction" | "sql";

type Draft = Omit<Call, "name" | "operation">;
type Operation = {
  /** How often the operation is drawn, relative to the others. */
  weight: number;
  needs?: Feature;
  /** The calls start at the same time. */
  draw(requests: Requests): Draft[];
  perform(call: Call, application: Application, workers: Workers): Promise<Answer | undefined>;
};

/** Workers poll, and faults arrive, while a transaction of the application is open. */
const OPEN_MS = 20;

export const OPERATIONS: Record<string, Operation> = {
  send: { weight: 20, draw: (requests) => separately(requests.sends(4)), perform: sendAlone },
  burst: {
    weight: 1,
    draw: (requests) => separately(Array.from({ length: 150 }, () => requests.quickSend())),
    perform: sendAlone,
  },
  transaction: {
    weight: 20,
    draw: (requests) =>
      together(requests, [...requests.random.some([requests.about("cancel")], 0.2), ...requests.sends(5)]),
    perform: sendInFunction,
  },
  "try-send": { weight: 6, draw: (requests) => separately(requests.rivals()), perform: trySend },
  "own-try-send": {
    weight: 3,
    needs: "own-transaction",
    draw: (requests) => requests.rivals().flatMap((send) => together(requests, [send])),
    perform: async (call, application) => {
      let isAdded: boolean | undefined;
      await inOwnTransaction(call, application, async (_, handle) => {
        isAdded = await trySend(call, application, undefined, handle);
      });
      return isAdded;
    },
  },
  "send-many": {
    weight: 6,
    draw: (requests) => [{ requests: batchOf(requests) }],
    perform: (call, application) => sendBatch(call, application),
  },
  "own-send-many": {
    weight: 4,
    needs: "own-transaction",
    draw: (requests) => together(requests, batchOf(requests)),
    perform: (call, application) =>
      inOwnTransaction(
        call,
        application,
        async (send, handle) => send === call.requests[0] && sendBatch(call, application, handle),
      ),
  },
  savepoints: { weight: 4, needs: "own-transaction", draw: withSavepoints, perform: sendInFunction },
  "own-transaction": {
    weight: 16,
    needs: "own-transaction",
    draw: (requests) => together(requests, requests.sends(5), requests.random.chance(0.6)),
    perform: sendWithOption,
  },
  "own-savepoints": { weight: 4, needs: "own-transaction", draw: withSavepoints, perform: sendWithOption },
  "own-sql": {
    weight: 8,
    needs: "sql",
    draw: (requests) =>
      together(
        requests,
        requests.sends(3).map(({ maxAttempts: _, ...send }) => ({ ...send, replace: false })),
      ),
    perform: (call, application) =>
      inOwnTransaction(call, application, (send, handle, { execute }) => execute(handle, sqlOf(send))),
  },
  cancel: {
    weight: 10,
    // Cancellations that arrive together share their commits.
    draw: (requests) =>
      separately(Array.from({ length: requests.random.pick([1, 1, 3]) }, () => requests.about("cancel"))),
    perform: (call, { store }) => store.queue(targetOf(call).queue).cancel(targetOf(call).id),
  },
  retry: {
    weight: 8,
    draw: (requests) => separately([requests.about("retry", ["fail", "throw"])]),
    perform: (call, { store }) => store.queue(targetOf(call).queue).retry(targetOf(call).id),
  },
  bulk: { weight: 4, draw: (requests) => separately([requests.aboutGroup()]), perform: changeGroup },
  sweep: { weight: 1, draw: () => [{ requests: [] }], perform: sweep },
  expire: { weight: 1, draw: () => [{ requests: [] }], perform: expire },
  get: {
    weight: 6,
    draw: (requests) => separately([requests.about("get")]),
    perform: async (call, { store }) =>
      (await store.queue<Data>(targetOf(call).queue).get(targetOf(call).id))?.data.token ?? null,
  },
  saga: { weight: 12, draw: ({ sagas }) => [sagas.tree()], perform: sendTree },
  outage: { weight: 4, draw: ({ sagas }) => [sagas.outage()], perform: sendTree },
  reuse: { weight: 6, draw: ({ sagas }) => [sagas.reuse()], perform: sendTree },
  close: {
    weight: 4,
    draw: ({ random }) => separately([{ kind: "close", queue: random.pick(SHARED) }]),
    perform: (call, _application, workers) => workers.restart(targetOf(call).queue),
  },
};

function separately(requests: readonly Request[]): Draft[] {
  return requests.map((request) => ({ requests: [request] }));
}

function together({ random }: Requests, requests: Request[], isParallel = false): Draft[] {
  return [{ requests, hasWitness: true, isParallel, rollsBack: random.chance(0.15) }];
}

function withSavepoints(requests: Requests): Draft[] {
  const sends = requests
    .sends(4)
    .map((send): Send => ({ ...send, savepoint: requests.random.pick(["released", "undone"] as const) }));
  return together(requests, sends);
}

function batchOf(requests: Requests): Send[] {
  return requests.sends(5).filter(({ queue }, _, [first]) => queue === first?.queue);
}

async function sendBatch(call: Call, { store }: Application, transaction?: object): Promise<undefined> {
  const jobs = sendsOf(call).map((send) => ({ data: dataOf(send), ...optionsOf(send) }));
  await store.queue<Data>(targetOf(call).queue).sendMany(jobs, { transaction });
}

function targetOf({ requests: [request] }: Call): { queue: string; id: string } {
  return { queue: request?.queue ?? "", id: request?.id ?? "" };
}

async function sendAlone(call: Call, { store }: Application): Promise<undefined> {
  for (const send of sendsOf(call)) await store.send(send.queue, dataOf(send), optionsOf(send));
}

async function trySend(call: Call, { store }: Application, _?: Workers, transaction?: object): Promise<boolean> {
  const [send] = sendsOf(call) as [Send];
  const options = { ...optionsOf(send), id: send.id ?? "", transaction };
  return (await store.queue<Data>(send.queue).trySend(dataOf(send), options)) !== undefined;
}

async function sendInFunction(call: Call, application: Application): Promise<undefined> {
  await application.store.transaction(async (t) => {
    await application.witness(t, call);
    const execute = async (text: string): Promise<unknown> =>
      mainOf(application).execute(await t.join("main" as never), text);
    for (const request of call.requests) {
      if (request.kind !== "send") t.cancel(request.queue, request.id ?? "");
      else await inSavepoint(request, execute, () => t.send(request.queue, dataOf(request), optionsOf(request)));
    }
    if (call.rollsBack) throw new RolledBack();
  });
}

function sendWithOption(call: Call, application: Application): Promise<undefined> {
  return inOwnTransaction(call, application, (send, transaction) =>
    application.store.send(send.queue, dataOf(send), { ...optionsOf(send), transaction }),
  );
}

async function inOwnTransaction(
  call: Call,
  application: Application,
  sendOne: (send: Send, handle: object, database: Database) => Promise<unknown>,
): Promise<undefined> {
  const database = mainOf(application);
  let isCommitting = false;
  const work = async (handle: object): Promise<void> => {
    const execute = (text: string): Promise<unknown> => database.execute(handle, text);
    await execute(witnessStatement(call));
    const sending: Promise<void>[] = [];
    for (const send of sendsOf(call)) {
      sending.push(inSavepoint(send, execute, () => sendOne(send, handle, database)));
      if (!call.isParallel) await sending.at(-1);
    }
    // The manual requires that every send has ended before the transaction does.
    await Promise.all(sending).finally(() => Promise.allSettled(sending));
    await sleep(OPEN_MS);
    if (call.rollsBack) throw new RolledBack();
    isCommitting = true;
  };
  await database.transact(work).catch((cause) => {
    throw isCommitting ? cause : new RolledBack("", { cause });
  });
}

async function inSavepoint(
  { savepoint }: Send,
  execute: (text: string) => unknown,
  send: () => unknown,
): Promise<void> {
  if (savepoint) await execute("savepoint one_job");
  await send();
  if (savepoint === "undone") await execute("rollback to savepoint one_job");
  if (savepoint) await execute("release savepoint one_job");
}

function mainOf({ databases }: Application): Database {
  return databases.get("main") as Database;
}

function sqlOf(send: Send): string {
  const { queue, id, group, priority, delayMs } = send;
  const named = Object.entries({ id, group_name: group, priority, delay: delayMs && `${delayMs} milliseconds` });
  const rest = named.map(([name, value]) => (value === undefined ? "" : `, ${name} => '${value}'`));
  return `select ${SCHEMA}.send('${queue}', '${JSON.stringify(dataOf(send))}'${rest.join("")})`;
}
