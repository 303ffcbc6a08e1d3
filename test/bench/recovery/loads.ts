/** What an application does all the time. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Operation } from "../../../runtime/client.js";
import type { Request } from "./open-loop.js";
import type { Setting, Store, Target, TargetName } from "./targets.js";

type Load = { except?: readonly TargetName[]; start(target: Target, setting: Setting): Request | Promise<Request> };

/** The loads on many keys write those that the large reads cover. */
export const SESSIONS = { prefix: "session/", count: 10_000 };
const CONTENT = Buffer.alloc(20_000, 1);

function clientOf({ clients }: Target, number: number): Store {
  return clients[number % clients.length] as Store;
}

function sessionOf(number: number): string {
  return SESSIONS.prefix + ((number * 7919) % SESSIONS.count);
}

function writing(operationOf: (number: number) => Operation): Load {
  const start: Load["start"] =
    (target, { deadlineMs }) =>
    async (number) => {
      const operations = [operationOf(number)];
      if (target.http) await target.http("POST", "/v1/transactions", JSON.stringify({ operations, deadlineMs }));
      else await clientOf(target, number).transact(operations, { deadlineMs });
      return 1;
    };
  return { start };
}

function functions(target: Target, { deadlineMs }: Setting): Request {
  return async (number) => {
    let attempts = 0;
    await clientOf(target, number).transaction(
      async (t) => {
        attempts += 1;
        t.put("limit", ((await t.get<number>("limit")).value ?? 0) + 1);
      },
      { deadlineMs },
    );
    return attempts;
  };
}

function files(target: Target, { deadlineMs }: Setting): Request {
  return async (number) => {
    const path = `pictures/${number % 2000}`;
    if (target.http) await target.http("PUT", `/v1/files/${path}?deadlineMs=${deadlineMs}`, CONTENT);
    else await clientOf(target, number).files.write(path, CONTENT, { deadlineMs });
    return 1;
  };
}

async function attachedFolder(target: Target, { folder, deadlineMs }: Setting): Promise<Request> {
  const app = target.operator;
  mkdirSync(join(folder, "uploads"));
  await app.folders.attach("uploads", join(folder, "uploads"));
  return async (number) => {
    let attempts = 0;
    await app.transaction(
      async (t) => {
        attempts += 1;
        await t.folder("uploads").write(`${number % 2000}.jpg`, CONTENT);
      },
      { deadlineMs },
    );
    return attempts;
  };
}

/** A job succeeds when its handler has run. */
function jobs(target: Target): Request {
  const waiting = new Map<number, (attempts: number) => void>();
  let count = 0;
  for (const client of target.clients) {
    client.queue<number>("mails").work(({ data, attempt }) => void waiting.get(data)?.(attempt), { concurrency: 16 });
  }
  return async (number) => {
    count += 1;
    const data = count;
    const handled = new Promise<number>((resolve) => waiting.set(data, resolve));
    if (target.http) await target.http("POST", "/v1/jobs/mails", JSON.stringify({ data }));
    else await clientOf(target, number).queue<number>("mails").send(data);
    return handled.finally(() => waiting.delete(data));
  };
}

export const LOADS = {
  puts: writing((number) => ({ op: "put", key: sessionOf(number), value: number })),
  "puts-to-one-key": writing((number) => ({ op: "put", key: "progress", value: number })),
  additions: writing(() => ({ op: "add", key: "visits", delta: 1 })),
  functions: { except: ["http"], start: functions },
  sessions: writing((number) => ({ op: "put", key: sessionOf(number), value: number, ttlMs: 2000 })),
  files: { except: ["join"], start: files },
  "attached-folder": { except: ["connect", "http", "join"], start: attachedFolder },
  jobs: { start: jobs },
} satisfies Record<string, Load> as Record<string, Load>;
