/** The engines of the contract: how to start each one, how to reach it through a proxy, and how to fill its storage. */

import { execFile } from "node:child_process";
import { chmodSync, existsSync } from "node:fs";
import { join as joinPath } from "node:path";
import { promisify } from "node:util";
import { createPool } from "mysql2/promise";
import { Pool } from "pg";
import { type EtcdUrl, mysql, postgres, type Store } from "../../../runtime/client.js";
import { textOf } from "../../documents/pages.js";
import { connect, join, open, serve } from "../../fixture.js";
import { timeLimit } from "../../limits.js";
import { skipWithout } from "../../requirements.js";
import { EtcdServer, NO_ETCD } from "../../servers/etcd-server.js";
import type { Target } from "../../servers/fault-proxy.js";
import { MariadbServer, NO_MARIADB } from "../../servers/mariadb-server.js";
import { NO_POSTGRES, PostgresServer } from "../../servers/postgres-server.js";
import { CAN_FILL_DISKS } from "../../servers/server-faults.js";
import { fillUp, smallDisk } from "../../small-disk.js";
import { temporaryFolder } from "../../storage/folder.js";
import type { Test } from "../../tap.js";

/** `carryOut` does what an error with this advice asks for. */
export type Remedy = { advice: RegExp; carryOut(): unknown };

export type Running = {
  target: Target;
  /** The URL for a proxy on this port. */
  urlAt(port: number): string;
  open(url: string): Promise<{ app: Store; end?(): Promise<unknown> }>;
  /** Uses up the storage. It is missing if that needs a small disk, which only root can mount. */
  fill: (() => Promise<Remedy>) | undefined;
  stop(): Promise<unknown>;
};

const QUIET = { aborts: "throw", log: () => undefined } as const;
const DISK_MB = 128;
const SERVER_DISK_MB = CAN_FILL_DISKS ? DISK_MB : undefined;
const MANUAL = "docs/operations/beyond-one-machine.md";
const QUOTA_BYTES = 24 * 1024 * 1024;

export const ENGINES: Record<string, { skip: string | false; start(t: Test): Promise<Running> }> = {
  etcd: { skip: NO_ETCD || skipWithout("etcdctl", existsSync("/usr/bin/etcdctl")), start: startEtcd },
  PostgreSQL: { skip: NO_POSTGRES, start: startPostgres },
  MariaDB: { skip: NO_MARIADB, start: startMariadb },
  connect: { skip: false, start: startCluster },
};

async function startEtcd(): Promise<Running> {
  const server = await EtcdServer.start(1, { settings: { "quota-backend-bytes": QUOTA_BYTES } });
  const { host, port } = new URL(server.url());
  const [, steps = "false"] = /### When etcd is full.*?```sh\n(.*?)```/s.exec(textOf(MANUAL)) ?? [];
  const carryOut = () => promisify(execFile)("bash", ["-ec", steps.replace(/10\.0\.0\.1\S+/, host)]);
  return {
    target: Number(port),
    urlAt: (port) => `etcd://127.0.0.1:${port}/shop`,
    open: async (url) => ({ app: await connect(url as EtcdUrl, QUIET) }),
    async fill() {
      const client = server.client("ballast");
      const write = () => client.transact({ do: [{ put: "a", value: "x".repeat(1_000_000) }] });
      const isFull = ({ code }: { code: string }): boolean => code === "disk-full";
      for (const inTime = timeLimit("etcd is full"); !(await write().then(() => false, isFull));) inTime();
      client.close();
      return { advice: /Compact and defragment it.*etcdctl alarm disarm/, carryOut };
    },
    stop: () => server.stop(),
  };
}

async function startPostgres(): Promise<Running> {
  // PostgreSQL stops if its write-ahead log needs another file. The contract writes less than the first file holds.
  const server = await PostgresServer.start({ wal_compression: "on" }, SERVER_DISK_MB);
  return {
    target: server.socketPath,
    urlAt: (port) => `postgres://ayes@127.0.0.1:${port}/postgres`,
    async open(connectionString) {
      const pool = new Pool({ connectionString }).on("error", () => undefined);
      return { app: await join({ db: postgres(pool) }, QUIET), end: () => pool.end() };
    },
    fill: fillerOf(CAN_FILL_DISKS ? server.folder : undefined),
    stop: () => server.stop(),
  };
}

async function startMariadb(t: Test): Promise<Running> {
  // As the manual says, MariaDB answers some reads only if it has room for temporary tables.
  const tmpdir = temporaryFolder(t);
  chmodSync(tmpdir, 0o777);
  // With a file for each table, MariaDB 10.11 can crash on a full disk when it rolls back any large row.
  const settings = { innodb_file_per_table: 0, innodb_autoextend_increment: 1 };
  const server = await MariadbServer.start(settings, SERVER_DISK_MB, tmpdir);
  return {
    target: server.options.socketPath,
    urlAt: (port) => `mysql://root@127.0.0.1:${port}/test`,
    async open(url) {
      const pool = createPool(url);
      return { app: await join({ db: mysql(pool) }, QUIET), end: () => pool.end() };
    },
    fill: fillerOf(CAN_FILL_DISKS ? server.folder : undefined),
    stop: () => server.stop(),
  };
}

async function startCluster(t: Test): Promise<Running> {
  const disk = smallDisk(t, DISK_MB);
  const cluster = await open({ data: joinPath(disk ?? temporaryFolder(t), "data"), replicas: 1, log: QUIET.log });
  const serving = await serve(cluster);
  return {
    target: Number(new URL(serving.url).port),
    urlAt: (port) => `http://127.0.0.1:${port}`,
    open: async (url) => ({ app: await connect(url, QUIET) }),
    fill: fillerOf(disk),
    stop: () => serving.close().then(() => cluster.close()),
  };
}

function fillerOf(disk: string | undefined): Running["fill"] {
  return disk === undefined ? undefined : async () => ({ advice: /free some space/i, carryOut: fillUp(disk) });
}
