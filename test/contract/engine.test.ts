/** The contract of `Engine`, for all engines. `store.test.ts` tests what is built on it, through the package's entry. */

import { poll } from "../../cli/terminal/polling.js";
import { openEtcdEngine } from "../../runtime/addons/etcd/engine.js";
import type { FolderCapabilities } from "../../runtime/addons/folders/capabilities.js";
import type { JobCapabilities } from "../../runtime/addons/jobs/capabilities.js";
import { openSqlEngine } from "../../runtime/addons/sql/engine.js";
import type { Value } from "../../runtime/api/operations.js";
import type { KeyOperation } from "../../runtime/api/store.js";
import type { ClusterEngine, Engine } from "../../runtime/engines/engine.js";
import { connectRemote } from "../../runtime/engines/remote/engine.js";
import { openEmbedded } from "../../runtime/open-embedded.js";
import { EngineStore } from "../../runtime/transactions/store.js";
import { checkTransaction } from "../../runtime/validation/transactions.js";
import { open, serve } from "../fixture.js";
import { timeLimit } from "../limits.js";
import { DATABASES } from "../runtime/addons/jobs/joined.js";
import { exportOf } from "../runtime/cluster/expiry/dates.js";
import { EtcdServer, NO_ETCD } from "../servers/etcd-server.js";
import { type Test, t } from "../tap.js";

type Kind = {
  open(t: Test): Promise<Engine>;
  has: (keyof (FolderCapabilities & JobCapabilities))[];
  skip?: string | false;
};

const OF_CLUSTERS: Kind["has"] = [
  "commitDelayMs",
  "constraints",
  "count",
  "files",
  "listKeys",
  "maxBatchEntries",
  "outlookOf",
  "turns",
];
const OF_SQL: Kind["has"] = [
  "commitInBranch",
  "export",
  "files",
  "functionFiles",
  "hasJobTables",
  "hasTables",
  "jobStore",
  "lockTurn",
  "minBatchDeadlineMs",
  "maxBatchEntries",
  "forgetsAborts",
  "participants",
];

const KINDS: Record<string, Kind> = {
  "an embedded cluster": {
    has: [...OF_CLUSTERS, "folders"],
    open: () => openEmbedded({ temporary: true, replicas: 2 }),
  },
  "a remote cluster": {
    has: [...OF_CLUSTERS, "jobCalls"],
    async open(t) {
      const cluster = await open({ temporary: true, replicas: 2 });
      const serving = await serve(cluster);
      t.teardown(() => serving.close().then(cluster.close));
      return connectRemote(serving.url);
    },
  },
  etcd: {
    has: ["expiresByClientClocks", "export", "files", "maxBatchEntries", "requireFit", "sortsReverseScans"],
    skip: NO_ETCD,
    async open(t) {
      const server = await EtcdServer.start();
      t.teardown(() => server.stop());
      return openEtcdEngine(server.url(), {});
    },
  },
};
for (const [name, { start, skip }] of Object.entries(DATABASES)) {
  KINDS[name] = {
    has: OF_SQL,
    skip,
    async open(t) {
      const { stores, end } = await start();
      t.teardown(end);
      return openSqlEngine(stores(), {});
    },
  };
}

const put = (key: string, value: number) => ({ op: "put", key, value }) as const;
const valuesOf = async (engine: Engine, ...keys: string[]) =>
  (await engine.snapshot({ keys })).entries.map(({ value }) => value);
/** A refusal can be an exception or an aborted result. */
const codeOf = (ending: Promise<object>) =>
  ending.then(
    (result) => (result as { why?: { code: string } }).why?.code,
    (error) => error.code,
  );

/** What an operation makes of a key. An undefined value is an absent key, and `code` is the reason for an abort. */
type Case<Of> = { fields: Omit<Of, "op" | "key">; before: Value | undefined; after: Value | undefined; code?: string };

/** A new kind of operation does not compile without a case, so every engine has to show what it does with that kind. */
const CASES: { [Of in KeyOperation as Of["op"]]: [Case<Of>, ...Case<Of>[]] } = {
  put: [
    { fields: { value: "new" }, before: undefined, after: "new" },
    { fields: { value: Uint8Array.of(0, 255) }, before: 1, after: Buffer.of(0, 255) },
  ],
  del: [
    { fields: {}, before: undefined, after: undefined },
    { fields: {}, before: 1, after: undefined },
  ],
  add: [
    { fields: { delta: 2 }, before: undefined, after: 2 },
    { fields: { delta: -2 }, before: 5, after: 3 },
    { fields: { delta: 1 }, before: "text", after: "text", code: "not-a-number" },
    { fields: { delta: 1 }, before: Number.MAX_SAFE_INTEGER, after: Number.MAX_SAFE_INTEGER, code: "out-of-range" },
  ],
};

const transact = async (engine: Engine, operations: readonly unknown[], options?: object) =>
  engine.commit(checkTransaction(operations, options));

const RULES: Record<string, (t: Test, engine: Engine) => Promise<void>> = {
  "transact commits all operations or none": async (t, engine) => {
    const { outcome, txn } = await transact(engine, [put("a/1", 1), put("a/2", 2)]);
    t.equal(outcome, "committed");
    t.match((await engine.snapshot({ keys: ["a/1", "a/2"] })).entries, [{ version: txn }, { version: txn }]);
    const failed = await transact(engine, [put("a/1", 3), put("a/3", 3)], { checks: [{ key: "a/2", is: "absent" }] });
    t.match(failed, { outcome: "aborted", why: { code: "check-failed", key: "a/2" } });
    t.strictSame(await valuesOf(engine, "a/1", "a/2", "a/3"), [1, 2, undefined]);
  },

  "each kind of operation has the same result in every engine": async (t, engine) => {
    const cases = Object.entries(CASES).flatMap(([op, cases]) => cases.map((one) => ({ op, ...one })));
    // PostgreSQL computes results in a stored function, unless the transaction also changes a file.
    for (const others of [[], [{ op: "deleteFile", path: "absent" }]] as const) {
      const keys = cases.map((_, index) => `kinds/${others.length}/${index}`);
      await transact(
        engine,
        cases.flatMap(({ before: value }, index) =>
          value === undefined ? [] : { op: "put", key: `${keys[index]}`, value },
        ),
      );
      for (const [index, { op, fields, code }] of cases.entries()) {
        const operation = { op, key: keys[index], ...fields } as KeyOperation;
        const why = { code, key: operation.key };
        t.match(
          await transact(engine, [operation, ...others]),
          code ? { outcome: "aborted", why } : { outcome: "committed" },
        );
      }
      t.strictSame(
        await valuesOf(engine, ...keys),
        cases.map(({ after }) => after),
      );
    }
  },

  "snapshot reads keys and ranges together, and checks earlier reads": async (t, engine) => {
    const { txn: version } = await transact(engine, [put("b/1", 1), put("b/2", 2)]);
    const query = { keys: ["b/2"], scans: [{ prefix: "b/" }], held: [{ key: "b/1", is: "version", version }] } as const;
    t.match(await engine.snapshot(query), {
      entries: [{ value: 2 }],
      pages: [{ entries: [{ value: 1 }, { value: 2 }] }],
    });
    await transact(engine, [put("b/1", 3)]);
    await t.rejects(engine.snapshot(query), { code: "check-failed" });
  },

  "changes lists the commits after a position, in order": async (t, engine) => {
    let { position } = await engine.changes({ prefix: "c/" });
    const txns = [];
    for (const key of ["c/1", "other", "c/2"]) txns.push((await transact(engine, [put(key, 1)])).txn);
    const seen: string[] = [];
    const inTime = timeLimit("both commits are listed");
    while (seen.length < 2 && inTime()) {
      const page = await engine.changes({ prefix: "c/", since: position, deadlineMs: 1000 });
      seen.push(...page.events.map(({ txn }) => txn));
      position = page.position;
    }
    t.strictSame(seen, [txns[0], txns[2]]);
  },

  "an idempotency key commits once, and outcome knows it": async (t, engine) => {
    const add = (delta: number) => transact(engine, [{ op: "add", key: "d", delta }], { id: "request 1" });
    t.match([await add(1), await add(1)], [{ outcome: "committed" }, { outcome: "committed" }]);
    t.equal(await codeOf(add(2)), "id-reused");
    t.strictSame(await valuesOf(engine, "d"), [1]);
    await new EngineStore(engine).transaction((t) => t.put("e", 1), { id: "function 1" });
    for (const id of ["request 1", "function 1"]) t.match(await engine.outcome(id), { outcome: "committed", txn: id });
    t.match((await engine.outcome("never sent")).outcome, /^(expired|not-found)$/);
  },

  "a key has the expiry of its last put, also in an export": async (t, engine) => {
    const [soon, later] = [Date.now() + 3_600_000, Date.now() + 7_200_000];
    const until = (key: string, expiresAt: number) => ({ ...put(key, 1), expiresAt });
    await transact(engine, [until("x/1", later), ...["x/2", "x/3", "x/4", "x/5"].map((key) => until(key, soon))]);
    await transact(engine, [
      until("x/1", soon),
      until("x/2", later),
      put("x/3", 2),
      { op: "add", key: "x/4", delta: 1 },
    ]);
    await transact(engine, [until("x/5", 1), until("x/6", 1)]);
    await transact(engine, [{ op: "add", key: "x/6", delta: 5 }]);
    t.strictSame(await valuesOf(engine, "x/4", "x/5", "x/6"), [2, undefined, 5]);
    const { export: exporter } = engine.capabilities;
    const expiries = exporter ? {} : await exportOf((engine as ClusterEngine).admin.backup());
    for await (const { key, expiresAt } of exporter?.entries() ?? [])
      Object.assign(expiries, { [String(key)]: expiresAt });
    t.strictSame(Object.fromEntries(Object.entries(expiries).filter(([key]) => key.startsWith("x/"))), {
      "x/1": soon,
      "x/2": later,
      "x/3": undefined,
      "x/4": soon,
      "x/6": undefined,
    });
  },

  "bad input rejects, and writes nothing": async (t, engine) => {
    await t.rejects(transact(engine, [put("f", 1), put("f", 2)]), { code: "invalid" });
    await t.rejects(async () => engine.snapshot({ keys: [7 as never] }), { code: "invalid" });
    await t.rejects(engine.changes({ since: "nowhere" }), { code: "invalid" });
    t.strictSame(await valuesOf(engine, "f"), [undefined]);
    // A cluster may still be removing a key that has expired in an earlier case.
    const open = await poll(
      () => engine.doubt.list(),
      (list) => list.length === 0,
    );
    t.strictSame(open, []);
  },

  "each declared capability works": async (t, engine) => {
    const { count, listKeys, constraints, export: exporting, hasTables, requireFit } = engine.capabilities;
    await transact(engine, [put("g/1", 1), put("g/2", 2)]);
    if (count) t.equal(await count("g/"), 2);
    if (listKeys) t.strictSame(await listKeys("g/", 1), ["g/1"]);
    if (hasTables) t.equal(await hasTables(), true);
    if (constraints) {
      await constraints.constrain("g/", { min: 0 });
      t.match(await transact(engine, [put("g/1", -1)]), { outcome: "aborted" });
    }
    if (exporting) {
      const keys = [];
      for await (const { key } of exporting.entries()) if (String(key).startsWith("g/")) keys.push(key);
      t.strictSame(keys, ["g/1", "g/2"]);
    }
    const many = Array.from({ length: 5000 }, (_, index) => put(`h/${index}`, 1));
    if (requireFit) t.throws(() => requireFit(many, []), { code: "too-large" });
  },

  "after close, every call rejects with closed": async (t, engine) => {
    await engine.close();
    await engine.close();
    await t.rejects(transact(engine, [put("z", 1)]), { code: "closed" });
    await t.rejects(async () => engine.snapshot({ keys: ["z"] }), { code: "closed" });
    await t.rejects(engine.changes(), { code: "closed" });
    await t.rejects(async () => engine.capabilities.files.openFile("z"), { code: "closed" });
    await t.rejects(engine.outcome("request 1"), { code: "closed" });
  },
};

for (const [name, { open, has, skip }] of Object.entries(KINDS)) {
  t.test(name, { skip: skip ?? false }, async (t) => {
    const engine = await open(t);
    const declared = Object.entries(engine.capabilities).flatMap(([name, value]) => (value === undefined ? [] : name));
    t.strictSame(declared.sort(), has.toSorted(), "it declares its capabilities");
    for (const [rule, check] of Object.entries(RULES)) await t.test(rule, (t) => check(t, engine));
  });
}
