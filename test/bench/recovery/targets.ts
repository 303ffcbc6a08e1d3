/** The ways in which an application reaches Ayes. Each target runs the built package of a checkout, which may be an older one. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { Agent, request } from "node:http";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import pg from "pg";
import type * as ayes from "../../../runtime/client.js";
import { PostgresServer } from "../../servers/postgres-server.js";

/** A joined database lacks some of these methods, and no trial calls them there. */
export type Store = ayes.Cluster;
export type Setting = { checkout: string; folder: string; deadlineMs: number; protocol: "2pc" | "3pc"; trace: boolean };

export type Target = {
  /** The instances of an application. The requests take turns among them. */
  clients: Store[];
  /** Is used for disturbances and counters, so that these do not share a connection with the load. */
  operator: Store;
  /** Sends a request over HTTP instead of through a client. */
  http?: (method: string, path: string, body: string | Buffer) => Promise<void>;
  database?: PostgresServer;
  close(): Promise<unknown>;
};

const THROWS = { aborts: "throw" } as const;

function libraryOf({ checkout }: Setting): Promise<typeof ayes> {
  return import(pathToFileURL(join(checkout, "dist/bundled/runtime-client.js")).href);
}

async function embedded(setting: Setting): Promise<Target> {
  const { folder, protocol } = setting;
  const { open } = await libraryOf(setting);
  const app = await open({ data: join(folder, "data"), hosts: "processes", protocol, ...THROWS });
  return { clients: [app], operator: app, close: () => app.close() };
}

async function served(setting: Setting): Promise<Target & { url: string }> {
  const { checkout, folder, protocol, trace } = setting;
  const words = ["up", "--data", "data", "--port", "0", "--hosts", "processes", "--protocol", protocol];
  if (!trace) words.push("--no-trace");
  const server = spawn(process.execPath, [join(checkout, "dist/bundled/cli-main.cjs"), ...words], { cwd: folder });
  server.stderr.resume();
  let url: string | undefined;
  while (!url) url = /http:\/\/[\d.:]+/.exec(String(await once(server.stdout, "data")))?.[0];
  server.stdout.resume();
  const { connect } = await libraryOf(setting);
  const operator = await connect(url, THROWS);
  const clients = await Promise.all([1, 2, 3].map(() => connect(url, THROWS)));
  return { url, clients, operator, close: () => Promise.all([once(server, "exit"), server.kill("SIGKILL")]) };
}

async function overHttp(setting: Setting): Promise<Target> {
  const target = await served(setting);
  const options = { agent: new Agent({ keepAlive: true }), headers: { "content-type": "application/json" } };
  const http: Target["http"] = (method, path, body) =>
    new Promise((resolve, reject) => {
      const sending = request(target.url + path, { method, ...options }, (response) => {
        const { statusCode = 0 } = response.resume();
        if (statusCode < 300) resolve();
        else reject(new Error(`status ${statusCode}`));
      });
      sending.on("error", reject).end(body);
    });
  return { ...target, http };
}

async function joined(setting: Setting): Promise<Target> {
  const library = await libraryOf(setting);
  const database = await PostgresServer.start({ fsync: "on" });
  const instance = async () => {
    const pool = new pg.Pool(database.options).on("error", () => {});
    return (await library.join({ shop: library.postgres(pool) }, THROWS)) as unknown as Store;
  };
  const operator = await instance();
  return { clients: [await instance(), await instance()], operator, database, close: () => database.stop() };
}

export const TARGETS = { open: embedded, connect: served, http: overHttp, join: joined };
export type TargetName = keyof typeof TARGETS;
