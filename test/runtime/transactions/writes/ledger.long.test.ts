/** Keeps a ledger of what each caller was told while nodes are killed and connections are cut, and compares it with the data. */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import { poll } from "../../../../cli/terminal/polling.js";
import { type FunctionResult, type Operation, postgres, type ReturningStore } from "../../../../runtime/client.js";
import { killHard } from "../../../crash/kill-hard.js";
import { connect, GENEROUS, join, open, serve } from "../../../fixture.js";
import { timeLimit } from "../../../limits.js";
import { nextRandom } from "../../../random.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { type Test, t } from "../../../tap.js";
import { times, transactionsOf } from "../../engines/batches/engines.js";

const CALLERS = 16;
const KINDS = ["plain", "named", "function", "ordered", "cancelled", "named function"] as const;

/** Each write adds 1 to its own `mark`, so the data shows how often it has run. */
type Entry = { mark: string; kind: (typeof KINDS)[number]; outcome: string; txn: string | undefined; step: number };

const pick = <T>(list: readonly T[]) => list[Math.floor(nextRandom() * list.length)] as T;

async function write(
  app: ReturningStore,
  kind: Entry["kind"],
  step: number,
  how: { deadlineMs: number },
): Promise<Entry> {
  const mark = `mark/${step}`;
  const operations: Operation[] = [{ op: "add", key: mark, delta: 1 }];
  if (kind === "ordered") operations.push({ op: "put", key: `last/${step % 3}`, value: step });
  const options = kind === "named" || (kind === "ordered" && step % 2 === 0) ? { ...how, id: `id-${step}` } : how;
  const signal = kind === "cancelled" ? AbortSignal.timeout(Math.floor(nextRandom() * 40)) : undefined;
  const writing = kind.endsWith("function")
    ? app.transaction((t) => t.add(mark, 1), kind === "function" ? how : { ...how, id: `id-${step}` })
    : app.transact(operations, { ...options, signal });
  const { outcome, txn } = await writing.catch((error) => ({
    outcome: error.definite ? "aborted" : "unknown",
    txn: error.txn,
  }));
  return { mark, kind, outcome, txn, step };
}

/** `strikes` run one after the other under load. The last writes are called directly before `close`. */
async function judge(t: Test, app: ReturningStore, reader: ReturningStore, strikes: (() => unknown)[]) {
  const ledger: Entry[] = [];
  let [steps, isCalm] = [0, false];
  const inTime = timeLimit("the strikes have ended");
  const callers = times(CALLERS, async () => {
    while (!isCalm && inTime()) ledger.push(await write(app, pick(KINDS), steps++, { deadlineMs: pick([1000, 5000]) }));
  });
  const counting = countWhile(app, () => !isCalm && inTime());
  for (const strike of strikes) {
    const count = ledger.length;
    await poll(
      () => ledger.slice(count).filter(({ outcome }) => outcome === "committed").length,
      (commits) => commits >= 100,
    );
    await strike();
  }
  isCalm = true;
  const [counted] = await Promise.all([counting, ...callers]);
  await poll(
    () => write(app, "plain", steps++, GENEROUS).then((entry) => ledger[ledger.push(entry) - 1]),
    (entry) => entry?.outcome === "committed",
  );
  const last = Promise.all(times(200, (index) => write(app, index % 2 ? "plain" : "function", steps++, GENEROUS)));
  await app.close(GENEROUS);
  t.same(
    new Set((await last).map(({ outcome }) => outcome)),
    new Set(["committed"]),
    "close has finished the last writes",
  );
  ledger.push(...(await last));

  const data = new Map<unknown, { value: unknown; version: string }>();
  for await (const entry of reader.scanAll({})) data.set(entry.key, entry);
  const runsOf = ({ mark }: Entry) => Number(data.get(mark)?.value ?? 0);
  const allowed = { committed: [1], aborted: [0], unknown: [0, 1] } as Record<string, number[]>;
  t.same(
    ledger.filter((entry) => !allowed[entry.outcome]?.includes(runsOf(entry))),
    [],
    "each write has run as its caller was told",
  );
  for (const key of [0, 1, 2]) {
    const stored = ledger.filter((entry) => entry.kind === "ordered" && entry.step % 3 === key && runsOf(entry) > 0);
    t.equal(data.get(`last/${key}`)?.value, Math.max(...stored.map(({ step }) => step)), "the last call has won");
  }
  const commits = ledger.filter(({ outcome }) => outcome === "committed");
  t.ok(new Set(commits.map(({ txn }) => txn)).size < commits.length - 200, "writes have shared commits");
  judgeCounter(t, counted, Number(data.get("counter")?.value));
}

async function countWhile(app: ReturningStore, goesOn: () => boolean) {
  const counted: FunctionResult<number>[] = [];
  const count = async () => {
    while (goesOn()) {
      const counting = app.update<number>("counter", (before = 0) => before + 1, { deadlineMs: 5000 });
      counted.push(await counting.catch((error) => ({ outcome: error.definite ? "aborted" : "unknown" }) as never));
    }
  };
  await Promise.all(times(8, count));
  return counted;
}

function judgeCounter(t: Test, results: FunctionResult<number>[], stored: number) {
  const commits = results.filter((result) => result.outcome === "committed");
  const unknown = results.filter(({ outcome }) => outcome === "unknown").length;
  t.ok(
    stored >= commits.length && stored <= commits.length + unknown,
    `${commits.length} updates have counted to ${stored}`,
  );
  t.equal(new Set(commits.map(({ value }) => value)).size, commits.length, "no two updates have got the same number");
  t.ok(transactionsOf(commits) < commits.length, "updates have shared commits");
}

/** The requests of this moment are carried out, and their responses are lost. */
const loseResponses = (proxy: FaultProxy) => sleep(300, proxy.mute()).then((cut) => cut());

t.test("a cluster behind a connection", async (t) => {
  await using cluster = await open({ temporary: true, hosts: "processes", replicas: 2 });
  const serving = await serve(cluster);
  const proxy = await FaultProxy.to(serving.port);
  t.teardown(() => Promise.all([proxy.close(), serving.close()]));
  const kills = ["n1", "c1", "n2"].map((node) => async () => killHard(await cluster.status(), node));
  const cuts = [
    () => proxy.cut(),
    () => loseResponses(proxy),
    () => sleep(300, proxy.mute("both")).then((cut) => cut()),
  ];
  await judge(t, await connect(proxy.url), cluster, [...kills, ...cuts]);
});

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const proxy = await FaultProxy.to(`${server.options.host}/.s.PGSQL.5432`);
  const direct = new Pool(server.options);
  const pool = new Pool({ ...server.options, ...proxy.options, application_name: "ledger" }).on(
    "error",
    () => undefined,
  );
  t.teardown(() => Promise.all([pool.end(), direct.end()]).then(() => Promise.all([proxy.close(), server.stop()])));
  await using reader = await join({ db: postgres(direct) });
  await reader.put("first", 1);
  const kill = () =>
    direct.query("select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'ledger'");
  const app = await join({ db: postgres(pool) }, { log: () => undefined });
  await judge(t, app, reader, [kill, () => proxy.cut(), () => loseResponses(proxy), kill]);
});
