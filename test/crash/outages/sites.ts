/** A cluster of real processes that can suffer an outage: one server with its nodes, or a coordinator and its participants. */

import { join } from "node:path";
import type { Cluster } from "../../../runtime/client.js";
import { startAyes } from "../../cli/ayes.js";
import { freePorts } from "../../contract/ports.js";
import { Processes } from "../../machines/advice/processes.js";
import { killProcesses } from "../../servers/kill-processes.js";

export type Site = {
  url: string;
  start(): Promise<void>;
  /** Kills every process, so that unflushed records and messages in flight are lost. */
  kill(): Promise<void>;
  /** Notes the processes of the nodes, which a frozen node could not report later. */
  survey(app: Cluster): Promise<void>;
  freeze(node: string): Promise<void>;
  thaw(node: string): void;
  crash(app: Cluster, node: string): Promise<unknown>;
  restart(app: Cluster, node: string): Promise<unknown>;
  diskOf(node: string): string;
};

export async function oneServer(folder: string, flags: string[]): Promise<Site> {
  const [port] = await freePorts(1);
  let server: Awaited<ReturnType<typeof startAyes>> | undefined;
  const pids = new Map<string, number>();
  const signal = (node: string, name: NodeJS.Signals) => void process.kill(Number(pids.get(node)), name);
  return {
    url: `http://127.0.0.1:${port}`,
    async start() {
      server = await startAyes(folder, ["up", "--data", "data", "--port", `${port}`, "--hosts", "processes", ...flags]);
    },
    async kill() {
      // A node that has crashed has no process to kill.
      const ended = (error: NodeJS.ErrnoException) => (error.code === "ESRCH" ? undefined : Promise.reject(error));
      await Promise.all([server?.kill(), ...[...pids.values()].map((pid) => killProcesses([pid]).catch(ended))]);
      pids.clear();
    },
    async survey(app) {
      for (const { id, pid } of (await app.status()).nodes) if (pid !== undefined) pids.set(id, pid);
    },
    freeze: async (node) => signal(node, "SIGSTOP"),
    thaw: (node) => signal(node, "SIGCONT"),
    crash: (app, node) => app.crash(node, { restart: false }),
    restart: (app, node) => app.restart(node),
    diskOf: (node) => join(folder, "data", "nodes", node),
  };
}

export async function machines(folder: string, flags: string[]): Promise<Site> {
  const processes = new Processes(folder, ["B", "C"], await freePorts(3));
  return {
    url: processes.url,
    async start() {
      await Promise.all(processes.members.map((node) => processes.start(node)));
      await processes.start("A", ...flags);
    },
    kill: () => processes.close(),
    survey: async () => undefined,
    freeze: (node) => processes.hang(node),
    thaw: (node) => processes.resume(node),
    crash: (_app, node) => processes.stop(node),
    restart: (_app, node) => processes.start(node),
    diskOf: (node) => join(folder, node),
  };
}
