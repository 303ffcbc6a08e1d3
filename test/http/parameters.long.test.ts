/** The server uses every parameter of its OpenAPI description, and has the default that the description states. */

import { isDeepStrictEqual } from "node:util";
import { until } from "../../cli/terminal/polling.js";
import { defaultDeadlines, open, serve, settled } from "../fixture.js";
import { repeatedAfterStalls } from "../limits.js";
import { t } from "../tap.js";
import { fill, REQUESTS, type Reply, TRIALS, type Trial } from "./trials.js";

type Parameter = { name: string; in: string; schema: { description?: string; enum?: string[] } };
type Operation = { operationId: string; method: string; path: string; parameters: Parameter[]; requestBody?: object };
type Values = Record<string, string | undefined>;

// A job fails on purpose.
process.removeAllListeners("warning");

// With a journal, the cluster traces every transaction. Without one, it skips those that arrive faster than 200 a second.
const cluster = await open({ temporary: true, replicas: 1, chaos: true, trace: true, journal: () => undefined });
const stalled = await defaultDeadlines.open({ temporary: true, replicas: 1, chaos: true, hosts: "processes" });
const [serving, stalledServing] = [await serve(cluster, { chaos: true }), await serve(stalled)];
let resume = () => true;
t.teardown(async () => {
  resume();
  await Promise.all([serving.close().then(cluster.close), stalledServing.close().then(stalled.close)]);
});
await fill(cluster);

const { paths } = JSON.parse(await (await fetch(`${serving.url}/v1/openapi.json`)).text());
const operations: Operation[] = Object.keys(paths).flatMap((path) =>
  Object.keys(paths[path]).map((method) => ({ method, path, parameters: [], ...paths[path][method] })),
);
const all = operations.flatMap((operation) =>
  operation.parameters.map((parameter) => ({
    ...{ operation, parameter, title: `${operation.operationId} ${parameter.name}` },
    stated: /Default: (.*?)\.( |$)/.exec(parameter.schema.description ?? "")?.[1],
  })),
);
const untried = new Set(all);

/** Returns the parameters that `isChosen` selects among those which no earlier test has taken. */
function take(isChosen: (parameter: Parameter) => boolean): typeof all {
  const taken = [...untried].filter(({ parameter }) => isChosen(parameter));
  for (const item of taken) untried.delete(item);
  if (taken.length === 0) throw new Error("the description has no such parameter");
  return taken;
}

async function send(operation: Operation, given: Values, url = serving.url): Promise<Reply> {
  const usual = REQUESTS[operation.operationId];
  const values: Values = { ...usual?.parameters, ...given };
  const [query, headers] = [new URLSearchParams(), new Headers()];
  for (const { name, in: place, schema } of operation.parameters) {
    const value = name === "x-ayes" && !(name in values) ? schema.enum?.[0] : values[name];
    if (name === "x-ayes") headers.set("content-type", "application/json");
    if (value !== undefined && place !== "path") (place === "query" ? query : headers).set(name, value);
  }
  const path = operation.path.replace(/\{(\w+)\}/, (_, name) => values[name] ?? "n1");
  const content = usual?.body ?? (operation.requestBody && "{}");
  const body = content === undefined ? null : Buffer.from(content);
  const response = await fetch(`${url}${path}?${query}`, { method: operation.method.toUpperCase(), headers, body });
  return { status: response.status, headers: response.headers, body: await bodyOf(response) };
}

function bodyOf(response: Response): Promise<unknown> {
  const type = response.headers.get("content-type") ?? "";
  if (type.includes("event-stream")) return firstEvent(response);
  return type.includes("json") ? response.json() : response.text();
}

async function firstEvent({ body }: Response): Promise<unknown> {
  await cluster.put("after the start", 1);
  let text = "";
  for await (const piece of body ?? []) {
    text += Buffer.from(piece).toString();
    const [, event] = /^data: (.*)\n/m.exec(text) ?? [];
    if (event) return JSON.parse(event);
  }
}

async function observed(operation: Operation, name: string, trial: Trial, isGiven: boolean): Promise<unknown> {
  await (trial.prepare ?? REQUESTS[operation.operationId]?.prepare)?.(cluster);
  const { value, others, see = ({ status }) => status } = trial;
  const given = isGiven ? await (typeof value === "string" ? value : value(cluster)) : undefined;
  const reply = await send(operation, { deadlineMs: "60000", ...others, [name]: given });
  await settled(cluster);
  return see(reply, cluster);
}

const waits = take(({ name }) => name === "deadlineMs");
const ofStalls = take(({ name }) => name === "read" || name === "quick");

t.test("a read of a locked key waits unless it asks for committed values", async (t) => {
  await stalled.transact([
    { op: "put", key: "k", value: 1 },
    { op: "writeFile", path: "f", content: "1" },
  ]);
  await stalled.constrain("c/", { min: -1 });
  await stalled.crash("c1", { at: "after-decision", restart: false });
  const cancel = new AbortController();
  const operations = [
    { op: "del", key: "k" },
    { op: "deleteFile", path: "f" },
  ] as const;
  const writing = stalled.transact(operations, { deadlineMs: 60_000, signal: cancel.signal });
  await until("the key and the file are locked", async () => (await stalled.locks()).length > 0);
  for (const { operation, title, stated } of ofStalls.filter(({ parameter }) => parameter.name === "read")) {
    const statusOf = async (values: Values) => (await send(operation, values, stalledServing.url)).status;
    t.equal(await statusOf({ read: "committed", deadlineMs: "60000" }), 200, title);
    t.same([await statusOf({ deadlineMs: "50" }), stated], [504, "linearizable"], title);
  }
  cancel.abort();
  t.equal((await writing).outcome, "unknown");
  await stalled.restart("c1");
  await settled(stalled);
});

t.test("a quick status keeps the last report of a stalled node", async (t) => {
  const [{ operation } = never()] = ofStalls.filter(({ parameter }) => parameter.name === "quick");
  const isKept = async (values: Values) =>
    JSON.stringify((await send(operation, values, stalledServing.url)).body).includes("unansweredMs");
  await stalled.files.write("f", "1");
  await isKept({ quick: "true" });
  const { pid = never() } = (await stalled.status()).nodes.find(({ id }) => id === "n1") ?? {};
  process.kill(pid, "SIGSTOP");
  resume = () => process.kill(pid, "SIGCONT");
  t.same([await isKept({ quick: "true" }), await isKept({})], [true, false]);
});

/** These requests wait while the other tests run. Only least durations count, so a slow machine changes nothing. */
let waited: Promise<{ title: string; isRight: boolean; ms: number[] }[]>;
t.test("requests begin to wait for a stalled node", async () => {
  const timed = async (operation: Operation, deadlineMs?: number) => {
    const began = performance.now();
    const isResult = operation.operationId === "readJobResult";
    const values = { deadlineMs: deadlineMs?.toString(), ...(isResult && { id: "waiting" }) };
    const { status } = await send(operation, values, isResult ? serving.url : stalledServing.url);
    const ms = performance.now() - began;
    // A write that waits for its turn gets 409 after nine tenths of its time. A request that reaches the stalled node ends a
    // second after its time. One pair can have both cases, so `fullMs` converts the first case into the second.
    return { ms, fullMs: status === 409 ? ms / 0.9 + 1000 : ms };
  };
  const check = async ({ operation, title, stated }: (typeof all)[number]) => {
    const [usual, longer] = [Number(stated), Number(stated) + 2000];
    const [first, second] = await Promise.all([timed(operation), timed(operation, longer)]);
    const isRight = first.ms > usual * 0.85 && second.ms > longer * 0.85 && second.fullMs - first.fullMs > 1000;
    return { title, ms: [first.ms, second.ms], isRight };
  };
  waited = Promise.all(
    waits.map((wait) =>
      repeatedAfterStalls(
        () => check(wait),
        ({ isRight }) => isRight,
      ),
    ),
  );
});

t.test("a parameter of the path names the subject, and the confirmation is required", async (t) => {
  for (const { operation, title } of take(({ name }) => name === "x-ayes"))
    t.match(
      await send(operation, { "x-ayes": undefined }),
      { status: 403, body: { error: { next: /x-ayes/ } } },
      title,
    );
  for (const { operation, parameter, title } of take((parameter) => parameter.in === "path")) {
    const reply = await send(operation, { [parameter.name]: "%E9" });
    t.match(reply, { status: 400, body: { error: { message: /percent-encoding/ } } }, title);
  }
});

t.test("every other parameter has its effect and its default", async (t) => {
  for (const { operation, parameter, title, stated } of take(() => true)) {
    const trial = TRIALS[title] ?? TRIALS[parameter.name] ?? never(`trials.ts has no trial of ${title}`);
    t.ok(!isDeepStrictEqual(trial.gives, trial.otherwise), title);
    t.same(await observed(operation, parameter.name, trial, true), trial.gives, `${title} has an effect`);
    t.same(await observed(operation, parameter.name, trial, false), trial.otherwise, `${title} can be left out`);
    t.equal(trial.default, stated, `${title} has the stated default`);
  }
});

t.test("each timeout has its effect and its default", async (t) => {
  const results = await waited;
  t.same(
    results.filter(({ isRight }) => !isRight),
    [],
  );
  t.equal(results.length, waits.length);
});

function never(message = "the description lacks a parameter"): never {
  throw new Error(message);
}
