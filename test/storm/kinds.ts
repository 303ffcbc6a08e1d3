/** The kinds of work that a process repeats for months. Each uses new keys and ids every time, and leaves no data behind. */

import assert from "node:assert/strict";
import { EventEmitter, once, setMaxListeners } from "node:events";
import { Agent, type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import { disk, type ReturningStore } from "../../runtime/client.js";
import { connect, GENEROUS } from "../fixture.js";
import type { Work } from "./heaps.js";

/** Like an application's shutdown signal, it outlives all calls. */
const { signal } = new AbortController();
setMaxListeners(0, signal);

const WORKER = { concurrency: 20, keepMs: 0, backoffMs: () => 0, leaseMs: GENEROUS.deadlineMs };

async function committed(writing: Promise<{ outcome: string }>): Promise<void> {
  const result = await writing;
  assert.equal(result.outcome, "committed", JSON.stringify(result));
}

/** Each function starts what lives as long as the application, and returns one repetition. */
export const IN_APPLICATION = {
  "writes and reads": (app) => async (index) => {
    const key = `keys/${index}`;
    await committed(app.put(key, index, { signal, id: `put-${index}`, ttlMs: 3_600_000 }));
    assert.equal((await app.get(key, { signal })).value, index);
    await committed(app.del(key));
  },

  "transaction functions": (app) => async (index) => {
    const prefix = `functions/${index}/`;
    const ending = app.transaction(
      async (t) => {
        await t.scan({ prefix });
        if (index % 4 === 0) t.abort("declined on purpose");
        if (index % 4 === 1) throw new RangeError("thrown on purpose");
        t.put(`${prefix}expiring`, index, { ttlMs: 1 });
      },
      { signal },
    );
    if (index % 4 === 0) assert.equal((await ending).outcome, "aborted");
    else await (index % 4 === 1 ? assert.rejects(ending, RangeError) : committed(ending));
  },

  watches: (app) => {
    const [lasting, changed] = [app.watch({ prefix: "watched/" }), new EventEmitter()];
    // The writes of concurrent repetitions can share an event.
    const follow = async (): Promise<void> => {
      for await (const { changes } of lasting) for (const { key } of changes) changed.emit(String(key));
    };
    void follow();
    return async (index) => {
      const prefix = `watched/${index}/`;
      const watch = app.watch({ prefix });
      await Promise.all([watch.started, lasting.started]);
      await Promise.all([once(changed, prefix), watch.next(), committed(app.put(prefix, index))]);
      await Promise.all([once(changed, prefix), committed(app.del(prefix))]);
      await watch.return();
    };
  },

  jobs: (app) => {
    const ended = new EventEmitter();
    const queue = app.queue<number>("mails");
    queue.work(async (job) => {
      if (job.data % 10 === 0 && job.attempt === 1) throw new Error("failed on purpose");
      if (job.data % 10 === 1) await job.progress(1);
      if (job.data % 10 === 2) await job.transaction((t) => t.del(job.id));
      ended.emit(job.id);
    }, WORKER);
    return (index) => {
      const id = `mail-${index}`;
      const group = index % 10 === 3 ? id : undefined;
      return Promise.all([
        once(ended, id),
        committed(app.transaction((t) => t.send(queue, index, { id, group, deduplicateMs: 0 }))),
      ]);
    };
  },

  sagas: (app) => {
    const ended = new EventEmitter();
    const queue = app.queue<number>("orders");
    app.work<string>("refunds", (job) => void ended.emit(job.data), WORKER);
    app.work("parcels", () => "shipped", WORKER);
    queue.work(
      async (job) => {
        await job.call("charge", () => job.data, { undo: { queue: "refunds", data: job.id } });
        if (job.data % 10 === 0) throw new Error("failed on purpose");
        if (job.data % 10 === 1) await job.waitFor("approval");
        if (job.data % 10 === 2) await job.child("ship", "parcels", null);
        if (job.data % 10 === 3) await job.sleep("rest", 1);
        if (job.data % 10 === 4) await job.step("book", (t) => t.del(job.id));
        ended.emit(job.id);
      },
      { ...WORKER, maxAttempts: 1, keepFailedMs: 0 },
    );
    return async (index) => {
      const id = `order-${index}`;
      const ending = once(ended, id);
      await committed(queue.send(index, { id, deduplicateMs: 0 }));
      if (index % 10 === 1) await queue.notify(id, "approval");
      await ending;
    };
  },

  uploads: (app, folder) => {
    const uploads = app.uploads("pictures", disk(folder));
    return async (index) => {
      const { key } = await uploads.write((id) => `${id}.png`, "picture", { signal });
      await committed(app.transaction((transaction) => uploads.keep(key, { transaction })));
      await committed(app.transaction((transaction) => uploads.delete(key, { transaction })));
      if (index % 20 === 0) await uploads.sweep();
    };
  },

  metrics: (app) => () => app.metrics(),
} satisfies Record<string, (app: ReturningStore, folder: string) => Work>;

const agent = new Agent({ keepAlive: true });
const DEADLINE = `deadlineMs=${GENEROUS.deadlineMs}`;

function begin(url: string, method = "GET", body?: unknown): Promise<IncomingMessage> {
  const headers = body === undefined ? {} : { "content-type": "application/json" };
  return new Promise((resolve, reject) => {
    const sending = request(url, { method, agent, headers }, resolve);
    // The server may close an idle connection just as it is reused.
    const retry = (error: Error): void => (sending.reusedSocket ? resolve(begin(url, method, body)) : reject(error));
    sending.on("error", retry).end(JSON.stringify(body));
  });
}

async function expectStatus(statuses: number[], url: string, method?: string, body?: unknown): Promise<void> {
  const response = await begin(url, method, body);
  const answer = await text(response);
  assert.ok(statuses.includes(response.statusCode ?? 0), `${url}: ${response.statusCode} ${answer}`);
}

export const AT_SERVER = {
  scrapes: (url) => async () => {
    for (const path of ["metrics", "v1/status", "v1/locks", "readyz"]) await expectStatus([200, 503], `${url}/${path}`);
  },

  "HTTP requests": (url) => async (index) => {
    const key = `${url}/v1/keys/http/${index}?${DEADLINE}`;
    await expectStatus([200], key, "PUT", index);
    await expectStatus([200], key, "DELETE");
    await expectStatus([404], key);
    await expectStatus([404], `${url}/v1/unknown-${index}`);
  },

  files: (url) => async (index) => {
    const file = `${url}/v1/files/${index}.json`;
    await expectStatus([200, 201], file, "PUT", String(index).padEnd(index % 10 === 0 ? 70_000 : 0));
    await expectStatus([200], file);
    await expectStatus([200], file, "DELETE");
  },

  "abandoned event streams": (url) => async (index) => {
    const response = await begin(`${url}/v1/${index % 4 === 0 ? "live" : `watch?prefix=quiet/${index}`}`);
    assert.equal(response.statusCode, 200);
    response.destroy();
  },

  "new clients": (url) => async (index) => {
    await using client = await connect(url);
    client.work("quiet", () => undefined);
    await client.watch({ prefix: `quiet/${index}` }).started;
  },
} satisfies Record<string, (url: string) => Work>;
