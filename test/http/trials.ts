/** For each parameter of the OpenAPI description: a value, what a request shows with that value, and what it shows without it. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { poll } from "../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../runtime/client.js";
import { GENEROUS } from "../fixture.js";

export type Reply = { status: number; headers: Headers; body: ReturnType<typeof JSON.parse> };
export type Trial = {
  value: string | ((cluster: ReturningCluster) => Promise<string>);
  /** Further parameters. `undefined` removes one that the operation has in `REQUESTS`. */
  others?: Record<string, string | undefined>;
  prepare?: Usual["prepare"];
  /** The default is the status. */
  see?(reply: Reply, cluster: ReturningCluster): unknown;
  gives: unknown;
  otherwise: unknown;
  /** The default that `otherwise` shows, in the words of the description. */
  default?: string;
};
/** A request that succeeds after `prepare`. */
export type Usual = {
  parameters?: Record<string, string>;
  body?: string;
  prepare?(cluster: ReturningCluster): Promise<unknown>;
};

const MANY = Array.from({ length: 120 }, (_, index) => String(100 + index));
const WITH_ARRAYS = [
  ["r", 1],
  ["r", 2],
  ["r", 3],
  ["s", 1],
];
const OLD = new Date(0).toUTCString();
const OTHER_DIGEST = `sha-256=:${"A".repeat(43)}=:`;
const put = (keys: unknown[]) => (cluster: ReturningCluster) =>
  cluster.transact(keys.map((key) => ({ op: "put", key: key as string, value: 1 })));
const writeFile = (cluster: ReturningCluster) => cluster.files.write("f", "hello");
const etag = `"${createHash("sha256").update("hello").digest("hex")}"`;
let serial = 0;
const newId = async () => `id-${++serial}`;

/** Leaves more keys, files, jobs, log records and traces than any default limit. */
export async function fill(cluster: ReturningCluster): Promise<void> {
  for (const name of MANY) await cluster.put(`many/${name}`, 1);
  await cluster.transact(MANY.map((name) => ({ op: "writeFile", path: `many/${name}`, content: "" })));
  await cluster.transaction((t) => {
    for (const name of MANY) t.send("many", 1, { id: name });
  });
  await cluster.send("mixed", 1, { id: "failing", group: "g" });
  await cluster.send("mixed", 1, { id: "done" });
  const worker = cluster.work("mixed", (job) => (job.id === "done" ? 7 : job.fail("declined")));
  await poll(
    () => cluster.queue("mixed").counts(),
    ({ failed, waiting, running }) => failed === 1 && waiting + running === 0,
  );
  await worker.close();
  await cluster.send("mixed", 1, { id: "waiting" });
  const refused = await cluster.transact([], { id: "refused", checks: [{ key: "nothing", is: "exists" }] });
  assert.equal(refused.outcome, "aborted");
  await cluster.queue("reports").schedule("0 3 * * *", { name: "eu" });
}

export const REQUESTS: Record<string, Usual> = {
  readKey: { parameters: { key: "k" }, prepare: put(["k"]) },
  putKey: { parameters: { key: "k" }, body: "2" },
  deleteKey: { parameters: { key: "k" }, prepare: put(["k"]) },
  readAnyKey: { parameters: { key: '"k"' }, prepare: put(["k"]) },
  putAnyKey: { parameters: { key: '"k"' }, body: "2" },
  deleteAnyKey: { parameters: { key: '"k"' }, prepare: put(["k"]) },
  scan: { prepare: put(WITH_ARRAYS) },
  clear: { parameters: { prefix: '["r"]' }, prepare: put(WITH_ARRAYS) },
  readFile: { parameters: { path: "f" }, prepare: writeFile },
  writeFile: { parameters: { path: "f" }, body: "other", prepare: writeFile },
  deleteFile: { parameters: { path: "f" }, prepare: writeFile },
  stageContent: { body: "other" },
  transact: { body: '{"operations":[{"op":"put","key":"k","value":2}]}' },
  readJobs: { parameters: { queue: "mixed" } },
  sendJob: { parameters: { queue: "sent" }, body: "{}" },
  removeJob: { parameters: { queue: "sent", id: "1" }, prepare: (cluster) => cluster.send("sent", 1, { id: "1" }) },
  readJobResult: { parameters: { queue: "mixed", id: "done" } },
  removeSchedule: {
    parameters: { queue: "daily" },
    prepare: (cluster) => cluster.queue("daily").schedule("0 3 * * *"),
  },
  readLog: { parameters: { id: "n1" } },
  watch: { parameters: { since: "begin" } },
  putConstraint: { body: '{"prefix":"c/","min":0}', prepare: (cluster) => cluster.constrain("c/", { min: -1 }) },
  deleteConstraint: { parameters: { prefix: "c/" }, prepare: (cluster) => cluster.constrain("c/", { min: 0, max: 9 }) },
};

const status = (value: Trial["value"], gives: number, otherwise = 200): Trial => ({ value, gives, otherwise });
const limit = (list: string): Trial => ({
  ...{ value: "3", see: ({ body }) => body[list].length },
  ...{ gives: 3, otherwise: 100, default: "100" },
});
const ids = ({ body }: Reply) => body.jobs?.map(({ id }: { id: string }) => id);
const jobs = (value: Trial["value"], gives: string[]): Trial => ({
  value,
  see: ids,
  gives,
  otherwise: ["failing", "waiting"],
});
const traces = (value: string, most: number, least = 1): Trial => ({
  ...{ value, others: { limit: "5000" }, gives: true, otherwise: false },
  see: ({ body }) => body.traces.length >= least && body.traces.length <= most,
});
const scanned = (value: string, gives: unknown): Trial => ({
  ...{ value, see: ({ body }) => [body.entries[0].key, body.entries.length] },
  ...{ gives, otherwise: [["r", 1], 100] },
});
const cleared = (value: string, gives: number, others: Trial["others"], otherwise: number): Trial => ({
  ...{ value, others: { prefix: undefined, ...others }, gives, otherwise },
  see: ({ body }) => body.deleted ?? -1,
});
const watched = (value: Trial["value"], gives: unknown): Trial => ({
  ...{ value, see: ({ body }) => body.changes[0].key, gives, otherwise: "many/100" },
});
const id: Trial = {
  value: newId,
  see: ({ body }) => (body.id ?? body.txn) === `id-${serial}`,
  gives: true,
  otherwise: false,
};
const SCAN = {
  prefix: scanned('["s"]', [["s", 1], 1]),
  start: scanned('["r",3]', [["r", 3], 100]),
  end: scanned('["r",3]', [["r", 1], 2]),
};
const CLEAR = {
  prefix: cleared('["r"]', 3, {}, -1),
  start: cleared('["r",2]', 2, { end: '["s"]' }, 3),
  end: cleared('["r",3]', 2, { startJson: '["r"]', limit: "4" }, 4),
};
const withJson = (operation: string, trials: Record<string, Trial>) =>
  Object.fromEntries(
    Object.entries(trials).flatMap(([name, trial]) =>
      [name, `${name}Json`].map((both) => [`${operation} ${both}`, trial]),
    ),
  );

/** A name without an operation stands for that parameter in every other operation. The test has the trials that need a stalled node. */
export const TRIALS: Record<string, Trial> = {
  id,
  "idempotency-key": {
    ...id,
    see: async ({ body }, cluster) =>
      body.id === `id-${serial}` || (await cluster.outcome(`id-${serial}`)).txn === body.txn,
  },
  key: status('"k"', 200, 400),
  protocol: {
    ...{ value: "3pc", gives: "3pc", otherwise: "2pc", default: "the protocol of the cluster" },
    see: async (_, cluster) => (await cluster.tracing.traces({ limit: 1, internal: false }))[0]?.protocol,
  },
  replica: status("nobody", 404),
  ttlMs: {
    ...{ value: "1", gives: true, otherwise: false },
    async see(_, cluster) {
      await cluster.put("clock", 1, { ttlMs: 50 });
      await poll(
        () => cluster.get("clock"),
        ({ value }) => value === undefined,
      );
      return (await cluster.get("k", GENEROUS)).value === undefined;
    },
  },
  expiresAt: {
    ...{ value: "1", gives: true, otherwise: false },
    see: async (_, cluster) => (await cluster.get("k", GENEROUS)).value === undefined,
  },
  existed: { value: "true", see: ({ body }) => body.existed, gives: true, otherwise: undefined },
  ...withJson("scan", SCAN),
  "scan limit": limit("entries"),
  "scan reverse": scanned("true", ["many/219", 100]),
  "scan values": { value: "false", see: ({ body }) => body.entries[0].value, gives: undefined, otherwise: 1 },
  "scan expiries": {
    ...{ value: "true", others: { prefix: "lease" }, gives: Date.UTC(2099, 0), otherwise: undefined },
    prepare: (cluster) => cluster.put("lease", 1, { expiresAt: Date.UTC(2099, 0) }),
    see: ({ body }) => body.entries[0].expiresAt,
  },
  ...withJson("clear", CLEAR),
  "clear limit": {
    ...cleared("3", 3, { prefix: "more/" }, MANY.length),
    prepare: put(MANY.map((name) => `more/${name}`)),
    default: "all",
  },
  "clear all": cleared("true", 2, { limit: "2" }, -1),
  "clear reverse": {
    ...{ value: "true", others: { limit: "2" }, gives: [["r", 1]], otherwise: [["r", 3]] },
    see: (_, cluster) => cluster.keys(["r"]),
  },
  "listFiles prefix": { value: "many/21", see: ({ body }) => body.files.length, gives: 10, otherwise: 100 },
  "listFiles after": { value: "many/217", see: ({ body }) => body.files.length, gives: 2, otherwise: 100 },
  "listFiles limit": limit("files"),
  range: status("bytes=1-2", 206),
  "if-range": { ...status('"other"', 200, 206), others: { range: "bytes=1-2" } },
  "if-modified-since": status(
    async (cluster) => new Date((await cluster.files.stat("f")).modifiedAt).toUTCString(),
    304,
  ),
  "if-match": status('"other"', 412),
  "readFile if-none-match": status(etag, 304),
  "if-none-match": status(etag, 412),
  "if-unmodified-since": status(OLD, 412),
  "content-type": {
    ...{ value: "image/png", gives: "image/png", otherwise: undefined },
    see: async (_, cluster) => (await cluster.files.stat("f")).type,
  },
  "content-digest": status(OTHER_DIGEST, 400),
  "stageContent content-digest": status(OTHER_DIGEST, 400, 201),
  "readQueueStatistics job": {
    value: "failing",
    see: ({ body }) => body.queues.length === 1,
    gives: true,
    otherwise: false,
  },
  "readJobs limit": { ...limit("jobs"), others: { queue: "many" } },
  "readJobs id": jobs("waiting", ["waiting"]),
  "readJobs state": { ...jobs("done", ["done"]), default: "failed, running and waiting jobs" },
  "readJobs offset": { ...jobs("1", []), others: { state: "failed" }, otherwise: ["failing"] },
  "readJobs group": jobs("g", ["failing"]),
  "readJobs error": jobs("clin", ["failing"]),
  "readJobs cause": jobs("another cause", []),
  "readJobs view": { value: "brief", see: ({ body }) => "preview" in body.jobs[0], gives: true, otherwise: false },
  "removeJob id": status("1", 200, 400),
  "removeJob state": { ...status("done", 404), default: "failed, running and waiting jobs" },
  "readJobResult id": status("done", 200, 400),
  "readSchedules queue": {
    value: "mixed",
    see: ({ body }) => body.schedules.length > 0,
    gives: false,
    otherwise: true,
  },
  "removeSchedule name": { ...status("eu", 404), default: "the unnamed schedule" },
  "readLog limit": limit("records"),
  ...withJson("watch", { prefix: watched('["r"]', ["r", 1]) }),
  "watch since": { ...watched("begin", "many/100"), otherwise: "after the start", default: "now" },
  "watch last-event-id": watched(async (cluster) => (await cluster.get("k")).position ?? "", "after the start"),
  "readBallots node": status("nobody", 404),
  "deleteConstraint prefix": status("c/", 200, 400),
  "deleteConstraint prefixJson": { ...status('"c/"', 200, 400), others: { prefix: undefined } },
  "deleteConstraint kinds": {
    ...{ value: "min", gives: [{ prefix: "c/", max: 9 }], otherwise: [], default: "all" },
    see: (_, cluster) => cluster.constraints(),
  },
  "traces limit": limit("traces"),
  "traces id": traces("refused", 1),
  "traces key": traces("after the start", 50),
  "traces node": traces("nobody", 0, 0),
  "traces outcome": traces("aborted", 50),
  "traces reason": traces("check-failed", 50),
  "traces olderThanMs": traces("86400000", 0, 0),
  "traces internal": {
    ...{ value: "false", others: { limit: "5000" }, gives: false, otherwise: true, default: "true" },
    see: ({ body }) => body.traces.some(({ internal }: { internal?: true }) => internal),
  },
};
