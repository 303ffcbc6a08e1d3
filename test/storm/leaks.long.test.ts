/** A process that repeats the same work has a level heap. The server, its nodes and its clients share this process. */

import pg from "pg";
import { until } from "../../cli/terminal/polling.js";
import { postgres, type ReturningStore, sqlite } from "../../runtime/client.js";
import { connect, join, open, serve } from "../fixture.js";
import { sample } from "../sample.js";
import { EtcdServer, NO_ETCD } from "../servers/etcd-server.js";
import { FaultProxy } from "../servers/fault-proxy.js";
import { NO_POSTGRES, PostgresServer } from "../servers/postgres-server.js";
import { NO_SQLITE, openSqlite } from "../servers/sqlite-file.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import { leaksOf, runOnce, type Work } from "./heaps.js";
import { AT_SERVER, IN_APPLICATION } from "./kinds.js";
import { periodicWork } from "./timers.js";

type Engine = { skip: string | false; start(t: Test): Promise<ReturningStore> };

// Jobs fail on purpose.
process.removeAllListeners("warning");

const log = (): void => undefined;

function closing<T extends { close(): unknown }>(t: Test, resource: T): T {
  t.teardown(() => resource.close());
  return resource;
}

const ENGINES: Record<string, Engine> = {
  "join with PostgreSQL": {
    skip: NO_POSTGRES,
    async start(t) {
      const server = await PostgresServer.start();
      t.teardown(() => server.stop());
      const pool = new pg.Pool(server.options).on("error", log);
      t.teardown(() => pool.end());
      return closing(t, await join({ db: postgres(pool) }, { log }));
    },
  },
  "join with SQLite": {
    skip: NO_SQLITE,
    async start(t) {
      const file = `${temporaryFolder(t)}/shop.db`;
      return closing(t, await join({ db: sqlite(() => openSqlite(file)) }, { log }));
    },
  },
  etcd: {
    skip: NO_ETCD,
    async start(t) {
      const server = await EtcdServer.start();
      t.teardown(() => server.stop());
      return closing(t, await connect(server.url()));
    },
  },
};

/** Each concurrent repetition has a client of its own, whose watch and worker must also resume. */
function reconnecting(t: Test, port: number): Work {
  const free: { proxy: FaultProxy; client: ReturningStore }[] = [];
  const add = async (): Promise<(typeof free)[number]> => {
    const proxy = closing(t, await FaultProxy.to(port));
    const client = closing(t, await connect(proxy.url));
    client.work("quiet", log);
    void client.watch().next();
    return { proxy, client };
  };
  return async () => {
    const { proxy, client } = free.pop() ?? (await add());
    proxy.cut();
    await until("the client has reconnected", () => client.get("a").then(Boolean, () => false));
    free.push({ proxy, client });
  };
}

/** Uses every feature once, so that its background work runs. */
async function kindsIn(app: ReturningStore, folder: string): Promise<Work[]> {
  const kinds = Object.values(IN_APPLICATION).map((kind) => kind(app, folder));
  for (const work of kinds) await runOnce(work);
  return kinds;
}

t.test("a server, its clients and an application without a cluster", async (t) => {
  const [idling, folder] = [periodicWork(t), temporaryFolder(t)];
  const settings = { retainedOutcomes: 1000, retainedChanges: 1000 };
  const cluster = closing(t, await open({ temporary: true, replicas: 1, trace: true, settings, log }));
  const { url, port } = closing(t, await serve(cluster, { log }));
  const ofClient = await kindsIn(closing(t, await connect(url)), folder);
  const ofServer = Object.values(AT_SERVER).map((kind) => kind(url));
  const kinds = [...ofClient, ...ofServer, reconnecting(t, port)];
  for (const [name, { skip, start }] of sample(Object.entries(ENGINES), { stride: 3 })) {
    const uploads = temporaryFolder(t);
    if (skip) await t.test(name, { skip }, log);
    else kinds.push(...(await kindsIn(await start(t), uploads)));
  }
  t.same(await leaksOf([idling, ...sample(kinds, { stride: 5, first: 3 })]), []);
});
