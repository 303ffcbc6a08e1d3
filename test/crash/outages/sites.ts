/** A cluster of real processes that can suffer an outage: one server with its nodes, or a coordinator and its participants. */

import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ReturningCluster } from "../../../runtime/client.js";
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
  survey(app: ReturningCluster): Promise<void>;
  pids(): number[];
  freeze(node: string): Promise<void>;
  thaw(node: string): void;
  crash(app: ReturningCluster, node: string): Promise<unknown>;
  restart(app: ReturningCluster, node: string): Promise<unknown>;
  diskOf(node: string): string;
};

/** What a freeze stops: a node's whole process, or only its thread. */
export type Hosts = "processes" | "threads";

const WITH_HANGS = { NODE_OPTIONS: `--import ${new URL("./hang-preload.js", import.meta.url)}` };

/** The thread begins to hang a moment after `freeze` has resolved. */
function threadFaults(folder: string, pidOf: (node: string) => number | undefined): Pick<Site, "freeze" | "thaw"> {
  return {
    async freeze(node) {
      writeFileSync(join(folder, `${node}.hangs`), "");
      process.kill(Number(pidOf(node)), "SIGUSR2");
    },
    thaw: (node) => rmSync(join(folder, `${node}.hangs`), { force: true }),
  };
}

export async function oneServer(folder: string, flags: string[], hosts: Hosts = "processes"): Promise<Site> {
  const [port] = await freePorts(1);
  let server: Awaited<ReturnType<typeof startAyes>> | undefined;
  const pids = new Map<string, number>();
  const signal = (node: string, name: NodeJS.Signals) => void process.kill(Number(pids.get(node)), name);
  return {
    url: `http://127.0.0.1:${port}`,
    async start() {
      const words = ["up", "--data", "data", "--port", `${port}`, "--hosts", hosts, "--watchdog-ms", "0", ...flags];
      server = await startAyes(folder, words, hosts === "threads" ? WITH_HANGS : {});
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
    pids: () => [...new Set([Number(server?.pid), ...pids.values()])],
    freeze: async (node) => signal(node, "SIGSTOP"),
    thaw: (node) => signal(node, "SIGCONT"),
    ...(hosts === "threads" && threadFaults(folder, () => server?.pid)),
    crash: (app, node) => app.crash(node, { restart: false }),
    restart: (app, node) => app.restart(node),
    diskOf: (node) => join(folder, "data", "nodes", node),
  };
}

export async function machines(folder: string, flags: string[], hosts: Hosts = "processes"): Promise<Site> {
  const processes = new Processes(folder, ["B", "C"], await freePorts(3));
  if (hosts === "threads") processes.environment = WITH_HANGS;
  return {
    url: processes.url,
    async start() {
      await Promise.all(processes.members.map((node) => processes.start(node)));
      await processes.start("A", "--watchdog-ms", "0", ...flags);
    },
    kill: () => processes.close(),
    survey: async () => undefined,
    pids: () => ["A", ...processes.members].map((node) => Number(processes.pid(node))),
    freeze: (node) => processes.hang(node),
    thaw: (node) => processes.resume(node),
    ...(hosts === "threads" && threadFaults(folder, (node) => processes.pid(node))),
    crash: (_app, node) => processes.stop(node),
    restart: (_app, node) => processes.start(node),
    diskOf: (node) => join(folder, node),
  };
}
