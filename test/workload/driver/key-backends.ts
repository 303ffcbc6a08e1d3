/** The backends that keep jobs as keys: a cluster and etcd. */

import { join } from "node:path";
import { freePorts } from "../../contract/ports.js";
import { EtcdServer } from "../../servers/etcd-server.js";
import { FaultProxy } from "../../servers/fault-proxy.js";
import { ServerProcess } from "../../servers/server-process.js";
import type { Backend, Heal } from "./backend.js";
import type { Build } from "./build.js";
import { PostgresBackend } from "./postgres-backend.js";

export async function startEtcd(): Promise<Backend> {
  // Without flushes, etcd keeps acknowledged writes in its own memory, where a kill loses them.
  const server = await EtcdServer.start(1, { flushes: true });
  const proxy = await FaultProxy.to(Number(new URL(server.url()).port));
  let generation = 0;
  return {
    proxy,
    addressFor: async () => ({ databases: {}, url: `etcd://127.0.0.1:${proxy.options.port}/jobs${generation}` }),
    crash: () => crash(server.members[0] as ServerProcess),
    async relocate() {
      generation += 1;
      return { from: [server.url(`jobs${generation - 1}`)], to: [server.url(`jobs${generation}`)] };
    },
    stop: () => server.stop().then(() => proxy.close()),
  };
}

export async function startCluster({ cli }: Build): Promise<Backend> {
  const servers: ServerProcess[] = [];
  const serve = async (): Promise<number> => {
    const [port = 0] = await freePorts(1);
    const server = new ServerProcess("cluster");
    servers.push(server);
    const up = [process.execPath, cli, "up", "--data", "data", "--replicas", "2", "--port", String(port)];
    // `ServerProcess` reads only standard error.
    const words = ["-c", 'exec "$@" >&2', "sh", ...up];
    await server.startWith({ program: "sh", words, ready: /http:\/\/127\.0\.0\.1/, stillThere: /already in use/ });
    return port;
  };
  const proxy = await FaultProxy.to(await serve());
  return {
    proxy,
    addressFor: async () => ({ databases: {}, url: proxy.url }),
    crash: () => crash(servers.at(-1) as ServerProcess),
    async relocate() {
      const from = [`http://127.0.0.1:${proxy.target}`];
      proxy.target = await serve();
      return { from, to: [`http://127.0.0.1:${proxy.target}`] };
    },
    stop: () => Promise.all(servers.map((server) => server.stop())).then(() => proxy.close()),
  };
}

/** The application opens the cluster itself, so the cluster dies and freezes with it. */
export function embeddedIn(folder: string): Backend {
  return { addressFor: async () => ({ databases: {}, data: join(folder, "data") }), stop: async () => undefined };
}

/** Adds a database that takes part in each transaction function. */
export async function withPostgres(backend: Backend): Promise<Backend> {
  const postgres = await PostgresBackend.start("pg");
  return {
    ...backend,
    addressFor: async (name) => ({ ...(await backend.addressFor(name)), ...(await postgres.addressFor(name)) }),
    witnesses: () => postgres.witnesses(),
    sessions: () => postgres.sessions(),
    prepared: () => postgres.prepared(),
    stop: () => backend.stop().then(() => postgres.stop()),
  };
}

async function crash(server: ServerProcess): Promise<Heal> {
  await server.kill();
  return () => server.restart();
}
