/** Runs each cell of the manual's table of ids in every engine, and compares the result with the words of that cell. */

import { randomUUID } from "node:crypto";
import { join as joinPath } from "node:path";
import { SETTINGS } from "../../actors/waits/timeouts.js";
import { until } from "../../cli/terminal/polling.js";
import { endOfLease, revokeLease } from "../../runtime/addons/etcd/leases.js";
import {
  AyesError,
  type Check,
  type Result,
  type ReturningCluster,
  type ReturningStore,
  sqlite,
} from "../../runtime/client.js";
import { idAt } from "../../runtime/encoding/ids.js";
import { RETENTION_MS } from "../../runtime/engines/idempotency.js";
import { connect, GENEROUS, join, open, serve } from "../fixture.js";
import { gateSample } from "../sample.js";
import { EtcdServer, NO_ETCD } from "../servers/etcd-server.js";
import { type Kind, SKIP, startSqlServer } from "../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../servers/sqlite-file.js";
import { temporaryFolder } from "../storage/folder.js";
import { contains, type Test, t } from "../tap.js";
import { textOf } from "./pages.js";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const ALMOST_A_DAY_MS = DAY_MS - HOUR_MS;
/** etcd shares one lease of two days among the outcomes of a day. */
const TOO_LATE_MS = 2 * DAY_MS + HOUR_MS;
const RETAINED = 20;
const FAMILIES = ["cluster", "database", "etcd"] as const;
const { now } = Date;

type Engine = {
  app: ReturningStore;
  family: (typeof FAMILIES)[number];
  http(request: Request): Promise<Response>;
  url?: string;
  /** Lets this much more time pass on the clock of the database. */
  age?(ms: number): Promise<unknown>;
};

/** A request that adds `amount` to the key with the name of its id. */
type Payment = { id: string; amount?: number; checks?: Check[]; keepMs?: number };
type Answer = { outcome?: string; code?: string | undefined; status?: number; value?: unknown };
type Send = (engine: Engine, payment: Payment) => Promise<Answer>;
type Cell = { engine: Engine; column: string; text: string; send(payment: Payment): Promise<Answer> };
/** A row sends its first requests, and returns the checks that run when those requests have the age `ageMs`. */
type Row = { ageMs: number; begin(cell: Cell, id: string): Promise<(t: Test) => Promise<void>> };
type Repetition = { first: Answer; again: Answer; hasRun: boolean };

const FUNCTION = "A transaction function's `id`";
const WRITE = "A write's `id`";
const HEADER = "The header `Idempotency-Key`";

const COLUMNS: Record<string, Send> = {
  [FUNCTION]: ({ app }, { id, amount = 1, checks = [], keepMs }) =>
    answerOf(
      app.transaction(
        (transaction) => {
          for (const check of checks) transaction.check(check);
          transaction.add(id, amount);
          return randomUUID();
        },
        { id, ...(keepMs && { keepMs }) },
      ),
    ),
  [WRITE]: ({ app }, { id, amount = 1, checks = [] }) =>
    answerOf(app.transact([{ op: "add", key: id, delta: amount }], { id, checks })),
  async [HEADER]({ http, url = "http://127.0.0.1" }, { id, amount = 1, checks = [] }) {
    const body = JSON.stringify({ operations: [{ op: "add", key: id, delta: amount }], checks, ...GENEROUS });
    const headers = { "idempotency-key": id };
    const response = await http(new Request(`${url}/v1/transactions`, { method: "POST", headers, body }));
    const { outcome, error } = JSON.parse(await response.text());
    return { outcome, code: error?.code, status: response.status };
  },
};

async function answerOf(call: Promise<Pick<Result, "outcome"> & { why?: { code: string } }>): Promise<Answer> {
  try {
    const result = await call;
    return { ...result, code: result.why?.code };
  } catch (error) {
    if (error instanceof AyesError) return { code: error.code };
    throw error;
  }
}

const ROWS: Record<string, Row> = {
  "What is remembered": atOnce(async (t, cell, id) => {
    const said = saidIn(cell);
    const first = await commit(cell, { id });
    t.match(await cell.engine.app.outcome(id), { outcome: "committed" });
    const { again } = await repeat(cell, first, { id, checks: [{ key: "unused", is: "absent" }] });
    t.equal(first.value !== undefined && again.value === first.value, said.includes("return value"), said);
    t.equal(again.code === "id-reused", said.includes("hash of its request"), said);
    t.equal(!(await repeatAbort(cell, `${id}/aborted`)).hasRun, said.includes("an abort"), said);
  }),
  "For how long": {
    ageMs: ALMOST_A_DAY_MS,
    async begin(cell, id) {
      const said = saidIn(cell);
      const first = await commit(cell, { id });
      return async (t) => {
        if (said.includes("outcomes")) return keepsLastOutcomes(t, cell, said, `${id}/latest`);
        t.match([said, RETENTION_MS], [/ a day\.$/, DAY_MS]);
        if (cell.engine.family === "cluster") await dropOutcomes(cell.engine.app);
        t.match(await repeat(cell, first, { id }), { hasRun: false, again: { outcome: "committed" } });
      };
    },
  },
  "A repetition after a commit": atOnce(async (t, cell, id) => {
    const repetition = await repeat(cell, await commit(cell, { id }), { id });
    t.equal(repetition.again.outcome, "committed");
    compare(t, saidIn(cell), repetition);
  }),
  "A repetition after an abort": atOnce(async (t, cell, id) => {
    compare(t, saidIn(cell), await repeatAbort(cell, id));
    if (!cell.text.includes("exception")) return;
    const thrown = { id: `${id}/thrown` };
    const error = new Error("out of stock");
    const fail = (): Promise<never> => Promise.reject(error);
    await t.rejects(cell.engine.app.transaction(fail, thrown), error);
    compare(t, saidIn(cell), await repeat(cell, {}, thrown));
  }),
  "Another request with that id": atOnce(async (t, cell, id) =>
    compare(t, saidIn(cell), await repeat(cell, await commit(cell, { id }), { id, amount: 2 })),
  ),
  "A repetition that is too late": {
    ageMs: TOO_LATE_MS,
    async begin(cell, plain) {
      const { engine, column } = cell;
      const ulid = { id: idAt(now()), form: "ULID" };
      const ids = [{ id: plain, form: undefined }, ulid, { id: uuidAt(now()), form: "version 7 UUID" }];
      const committed: { id: string; said: string; first: Answer }[] = [];
      for (const { id, form } of ids)
        committed.push({ id, said: saidIn(cell, form), first: await commit(cell, { id }) });
      const lasting = { id: `${plain}/lasting`, keepMs: 3 * DAY_MS };
      const kept = column === FUNCTION && (await commit(cell, lasting));
      return async (t) => {
        if (engine.family === "cluster") await dropOutcomes(engine.app);
        for (const { id, said, first } of committed) compare(t, said, await repeat(cell, first, { id }));
        if (!kept) return;
        t.match(textIn("For how long", FUNCTION), contains("`keepMs`"));
        t.match(await repeat(cell, kept, lasting), { hasRun: false, again: { value: kept.value } });
      };
    },
  },
};

function atOnce(check: (t: Test, cell: Cell, id: string) => Promise<void>): Row {
  return { ageMs: 0, begin: async (cell, id) => (t) => check(t, cell, id) };
}

async function commit(cell: Cell, payment: Payment): Promise<Answer> {
  const answer = await cell.send(payment);
  if (answer.outcome !== "committed") throw new Error(`${payment.id} did not commit: ${JSON.stringify(answer)}`);
  return answer;
}

async function repeat({ engine: { app }, send }: Cell, first: Answer, payment: Payment): Promise<Repetition> {
  const before = await app.get(payment.id);
  const again = await send(payment);
  return { first, again, hasRun: (await app.get(payment.id)).value !== before.value };
}

/** Lets a check abort the first request, and removes the cause before the repetition. */
async function repeatAbort(cell: Cell, id: string): Promise<Repetition> {
  const key = `${id}/allowed`;
  const payment: Payment = { id, checks: [{ key, is: "exists" }] };
  const first = await cell.send(payment);
  if (first.code !== "check-failed") throw new Error(`${id} did not abort: ${JSON.stringify(first)}`);
  await cell.engine.app.put(key, true);
  return repeat(cell, first, payment);
}

async function keepsLastOutcomes(t: Test, cell: Cell, said: string, id: string): Promise<void> {
  t.match(said, contains(`last ${SETTINGS.retainedOutcomes.toLocaleString("en-US")} outcomes`));
  const first = await commit(cell, { id });
  await writeOthers(cell.engine.app, RETAINED - 1);
  t.match(await repeat(cell, first, { id }), { hasRun: false, again: { outcome: "committed" } });
}

/** Each outcome, code and status that the words name must be in the answer. A repetition runs only if they say so. */
function compare(t: Test, said: string, { first, again, hasRun }: Repetition): void {
  const named = [...said.matchAll(/`([^`]+)`|\b(\d{3})\b/g)].map(([, word, status]) => word ?? Number(status));
  const seen: unknown[] = [again.outcome, again.code, again.status];
  const claims = {
    hasRun: /runs (it )?again/.test(said),
    hasStoredValue: said.includes("stored value"),
    named,
  };
  const hasStoredValue = first.value !== undefined && again.value === first.value;
  t.same({ hasRun, hasStoredValue, named: named.filter((word) => seen.includes(word)) }, claims, `${said} (${seen})`);
  t.ok(hasRun || hasStoredValue || named.length > 0, `"${said}" says what the repetition gets`);
}

/** The sentences of a cell that apply to its engine. A sentence about a form of id replaces the others for such an id. */
function saidIn({ text, engine }: Cell, form?: string): string {
  const sentences = text.split(/(?<=\.) /);
  const ofForm = form && sentences.find((sentence) => sentence.includes(form));
  const applies = (sentence: string): boolean =>
    sentence.includes(engine.family) || ![...FAMILIES, "ULID"].some((word) => sentence.includes(word));
  return ofForm || sentences.filter(applies).join(" ");
}

function uuidAt(time: number): string {
  const hex = time.toString(16).padStart(12, "0");
  return `${hex.slice(0, 8)}-${hex.slice(8)}-7${randomUUID().slice(15)}`;
}

async function writeOthers(app: ReturningStore, count: number): Promise<void> {
  for (let number = 0; number < count; number += 1) await app.put("other", number, { id: randomUUID() });
}

/** Commits until the cluster has dropped the outcomes of all earlier transactions. */
async function dropOutcomes(app: ReturningStore): Promise<void> {
  const { txn } = await app.put("other", 0, { id: randomUUID() });
  await until("the cluster has dropped its outcomes", async () => {
    await writeOthers(app, RETAINED);
    return (await app.outcome(txn)).outcome === "expired";
  });
}

/** Sets the clock of this thread ahead of the real time, until the test ends. */
function setClockAhead(t: Test, ms: number): void {
  Date.now = () => now() + ms;
  t.teardown(() => {
    Date.now = now;
  });
}

async function inCluster(t: Test): Promise<Engine & { url: string }> {
  const cluster: ReturningCluster = await open({
    temporary: true,
    replicas: 2,
    settings: { retainedOutcomes: RETAINED },
  });
  const serving = await serve(cluster);
  t.teardown(() => serving.close().then(() => cluster.close()));
  return { app: cluster, family: "cluster", http: fetch, url: serving.url };
}

function withDashboard(t: Test, app: ReturningStore, family: Engine["family"]): Engine {
  t.teardown(() => app.close());
  return { app, family, http: app.dashboard({ authorize: () => true }) };
}

/** No test can set the clock of a database, so the expiries move instead. */
function agingBy(ms: number): string {
  return `update ayes_keys set expires = expires - ${ms}`;
}

function inServer(kind: Kind) {
  const start = async (t: Test): Promise<Engine> => {
    const { store, query } = await (await startSqlServer(t, kind)).database();
    return { ...withDashboard(t, await join({ shop: store({}, true) }), "database"), age: (ms) => query(agingBy(ms)) };
  };
  return { start, skip: SKIP[kind] };
}

const ENGINES: Record<string, { start(t: Test): Promise<Engine>; skip?: string | false }> = {
  "a cluster": { start: inCluster },
  "a client of a cluster": {
    start: async (t) => withDashboard(t, await connect((await inCluster(t)).url), "cluster"),
  },
  PostgreSQL: inServer("PostgreSQL"),
  MariaDB: inServer("MariaDB"),
  SQLite: {
    skip: NO_SQLITE,
    async start(t) {
      const file = joinPath(temporaryFolder(t), "shop.db");
      const app = await join({ shop: sqlite(() => openSqlite(file)) });
      const age = (ms: number) =>
        app.transaction(async (transaction) => void (await transaction.join("shop")).exec(agingBy(ms)));
      return { ...withDashboard(t, app, "database"), age };
    },
  },
  etcd: {
    skip: NO_ETCD,
    async start(t) {
      const server = await EtcdServer.start();
      const etcd = server.client();
      t.teardown(() => {
        etcd.close();
        return server.stop();
      });
      // The clock of this thread is already ahead, and `endOfLease` counts from it. Short leases are heartbeats.
      const age = async (): Promise<void> => {
        const { leases } = await etcd.gateway.ask<{ leases: { ID: string }[] }>(
          "/v3/lease/leases",
          {},
          { isRepeatable: true },
        );
        for (const { ID } of leases) {
          const leftMs = (await endOfLease(etcd, ID)) - Date.now();
          if (leftMs > HOUR_MS && leftMs < Date.now() - now()) await revokeLease(etcd, ID);
        }
      };
      return { ...withDashboard(t, await connect(server.url()), "etcd"), age };
    },
  },
};

const SECTION = /^## The three kinds of id$(.*?)^#/ms.exec(textOf("docs/guides/idempotency.md"))?.[1] ?? "";
const [HEADINGS = [], ...TABLE] = SECTION.split("\n")
  .filter((line) => line.startsWith("| "))
  .map((line) => line.split("|").slice(1, -1))
  .map((cells) => cells.map((cell) => cell.trim()));

function textIn(row: string, column: string): string {
  return TABLE.find(([name]) => name === row)?.[HEADINGS.indexOf(column)] ?? "";
}

function cellOf(engine: Engine, row: string, column: string): Cell {
  return { engine, column, text: textIn(row, column), send: (payment) => (COLUMNS[column] as Send)(engine, payment) };
}

t.test("each row and column of the table has a test", async (t) => {
  t.same(HEADINGS, ["", ...Object.keys(COLUMNS)]);
  t.same(
    TABLE.map(([name]) => name),
    Object.keys(ROWS),
  );
});

for (const [name, { start, skip = false }] of gateSample(Object.entries(ENGINES), { first: 1 })) {
  t.test(`the table is true in ${name}`, { skip }, async (t) => {
    const engine = await start(t);
    const begun: { title: string; ageMs: number; check(t: Test): Promise<void> }[] = [];
    for (const [row, { ageMs, begin }] of Object.entries(ROWS)) {
      for (const column of Object.keys(COLUMNS)) {
        const check = await begin(cellOf(engine, row, column), `payment-${begun.length}`);
        begun.push({ title: `${row}: ${column}`, ageMs, check });
      }
    }
    let passedMs = 0;
    for (const { title, ageMs, check } of begun.sort((one, other) => one.ageMs - other.ageMs)) {
      if (ageMs > passedMs) {
        setClockAhead(t, ageMs);
        await engine.age?.(ageMs - passedMs);
        passedMs = ageMs;
      }
      await t.test(title, check);
    }
  });
}
