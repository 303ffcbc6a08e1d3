/** The contract of `JobStore`, for all implementations. Each kind starts one server, and each rule has a queue of its own. */

import { openEtcdEngine } from "../../../runtime/addons/etcd/engine.js";
import { openSqlEngine } from "../../../runtime/addons/sql/engine.js";
import type { Engine } from "../../../runtime/engines/engine.js";
import { connectRemote } from "../../../runtime/engines/remote/engine.js";
import { open, serve } from "../../fixture.js";
import { DATABASES, type Database } from "../../runtime/addons/jobs/joined.js";
import { gateSample, sample } from "../../sample.js";
import { EtcdServer, NO_ETCD } from "../../servers/etcd-server.js";
import { SKIP, startSqlServer } from "../../servers/sql-servers.js";
import { type Test, t } from "../../tap.js";
import { CHANGE_RULES } from "./changes.js";
import { CLAIM_RULES } from "./claims.js";
import { LEASE_RULES } from "./leases.js";
import { FULL_POOL, Processes, Scene } from "./scene.js";
import { SEQUENCE_RULES } from "./sequences.js";

/** `start` resolves with a function that opens the engine for one more process. */
type Kind = { start(t: Test): Promise<() => Promise<Engine>>; skip?: string | false };

function joined({ start, skip }: Database): Kind {
  return {
    skip,
    async start(t) {
      const { stores, end } = await start();
      t.teardown(end);
      return () => openSqlEngine(stores(), {});
    },
  };
}

const KINDS: Record<string, Kind> = {
  "a cluster": {
    async start(t) {
      const cluster = await open({ temporary: true, replicas: 1 });
      const serving = await serve(cluster);
      t.teardown(() => serving.close().then(cluster.close));
      return () => connectRemote(serving.url);
    },
  },
  etcd: {
    skip: NO_ETCD,
    async start(t) {
      const server = await EtcdServer.start();
      t.teardown(() => server.stop());
      return () => openEtcdEngine(server.url(), {});
    },
  },
  ...Object.fromEntries(Object.entries(DATABASES).map(([name, database]) => [`tables in ${name}`, joined(database)])),
  "tables in MySQL": {
    skip: SKIP.MySQL,
    async start(t) {
      const database = await (await startSqlServer(t, "MySQL")).database();
      return () => openSqlEngine({ orders: database.store() }, {});
    },
  },
};

const RULES = Object.entries({ ...CLAIM_RULES, ...LEASE_RULES, ...CHANGE_RULES, ...SEQUENCE_RULES });

/** Kinds that run the same code share the rules. Outside the gate, each rule meets the keys and each dialect of SQL. */
const SHARES: Record<string, { stride: number; first: number }> = {
  "a cluster": { stride: 2, first: 0 },
  etcd: { stride: 2, first: 1 },
  "tables in MariaDB": { stride: 2, first: 0 },
  "tables in MySQL": { stride: 2, first: 1 },
  "tables in PGlite": { stride: 4, first: 0 },
};

// A printed warning fails the file. The warning of a full pool is also in `Processes.warnings`, where one rule may expect it.
const printers = process.listeners("warning");
process.removeAllListeners("warning").on("warning", (warning) => {
  if (!warning.message.includes(FULL_POOL)) for (const print of printers) print(warning);
});

/** Limits a run to the kinds whose name matches. */
const CHOSEN = new RegExp(process.env.AYES_JOB_STORES ?? "");

/** Two files share the kinds, because one file would come close to its time limit on a busy machine. */
export function testJobStores(on: "keys" | "tables"): void {
  for (const [name, { start, skip = false }] of Object.entries(KINDS)) {
    if (!CHOSEN.test(name) || name.startsWith("tables") !== (on === "tables")) continue;
    t.test(name, { skip }, async (t) => {
      const openEngine = await start(t);
      const processes = new Processes([await openEngine(), await openEngine()], false);
      try {
        if (name.startsWith("tables")) t.ok(processes.hasOwnStore, "the database keeps its jobs in tables");
        const share = SHARES[name] ?? { stride: 1 };
        // The gate takes half of each share. PostgreSQL and SQLite take different halves, so every rule still runs.
        const half = { first: name === "tables in SQLite" ? 1 : 0, outerStride: share.stride };
        for (const [rule, test] of gateSample(sample(RULES, share), half)) {
          await t.test(rule, (t) => test(t, new Scene(processes)));
        }
        t.strictSame(processes.warnings, [], "no background work has failed");
      } finally {
        await processes.close();
      }
    });
  }
}
