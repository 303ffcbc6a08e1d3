/** A coordinator and its participants as processes on the loopback interface, each with a folder as its disk. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../cli/terminal/polling.js";
import { onExit } from "../../../runtime/support/on-exit.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { type Ended, MAIN, runAyes } from "../../cli/ayes.js";
import { COORDINATOR } from "./stories.js";

/** `refused`: the process has ended by itself, and its log says why. */
type State = "starting" | "running" | "hung" | "stopped" | "refused";
type Server = { child: ChildProcess; ended: Promise<unknown>; state: State; log: string };

export class Processes {
  readonly folder: string;
  /** The participants that the operator lists when the coordinator starts. */
  members: string[];
  environment: Record<string, string> = {};
  readonly #ports: readonly number[];
  readonly #servers = new Map<string, Server>();

  constructor(folder: string, members: readonly string[], ports: readonly number[]) {
    this.folder = folder;
    this.members = [...members];
    this.#ports = ports;
  }

  get url(): string {
    return `http://${this.address(COORDINATOR)}`;
  }

  address(name: string): string {
    return `127.0.0.1:${this.#port(name)}`;
  }

  state(name: string): State {
    return this.#servers.get(name)?.state ?? "stopped";
  }

  pid(name: string): number | undefined {
    return this.#servers.get(name)?.child.pid;
  }

  log(name: string): string {
    return this.#servers.get(name)?.log ?? "";
  }

  /** Kills the machine's process if it has one. Resolves when the new process is ready or has refused to start. */
  async start(name: string, ...flags: string[]): Promise<void> {
    await this.stop(name);
    const list = this.members.map((member) => `${member}=${this.address(member)}`).join();
    const role = name === COORDINATOR ? ["coordinator", "--participants", list] : ["participant"];
    const words = [...role, "--id", name, "--port", this.#port(name), "--data", name, ...flags];
    const child = spawn(process.execPath, [MAIN, ...words], {
      cwd: this.folder,
      env: this.environment,
    });
    const server: Server = { child, ended: once(child, "close"), state: "starting", log: "" };
    this.#servers.set(name, server);
    child.once(
      "close",
      onExit(() => child.kill("SIGKILL")),
    );
    child.stderr.on("data", (text) => (server.log += text));
    child.stdout.once("data", () => (server.state = "running"));
    child.once("close", () => (server.state = server.state === "stopped" ? "stopped" : "refused"));
    await until(`${name} has started or said why not`, () => server.state !== "starting");
  }

  async stop(name: string, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    const server = this.#servers.get(name);
    if (!server) return;
    server.state = "stopped";
    server.child.kill(signal);
    await server.ended;
  }

  /** Resolves when every thread has stopped, so that the folder no longer changes. */
  async hang(name: string): Promise<void> {
    const server = this.#servers.get(name);
    if (server?.state !== "running") return;
    server.state = "hung";
    server.child.kill("SIGSTOP");
    const tasks = `/proc/${server.child.pid}/task`;
    const isStopped = (task: string): boolean =>
      tryOr(true, () => /\) T /.test(readFileSync(`${tasks}/${task}/stat`, "utf8")));
    await until(`${name} hangs`, () => readdirSync(tasks).every(isStopped));
  }

  resume(name: string): void {
    const server = this.#servers.get(name);
    if (server?.state !== "hung") return;
    server.state = "running";
    server.child.kill("SIGCONT");
  }

  async snapshot(name: string): Promise<void> {
    await this.hang(name);
    cpSync(join(this.folder, name), join(this.folder, `${name}.snapshot`), { recursive: true });
    this.resume(name);
  }

  /** Kills the process, and leaves its disk empty or with the snapshot. */
  async loseDisk(name: string, isRestored = false): Promise<void> {
    await this.stop(name);
    rmSync(join(this.folder, name), { recursive: true });
    if (isRestored) cpSync(join(this.folder, `${name}.snapshot`), join(this.folder, name), { recursive: true });
  }

  /** Runs a command of `ayes`, and throws if the command fails. */
  async run(command: string): Promise<Ended> {
    const ended = await runAyes(this.folder, command.split(" "), { AYES_URL: this.url });
    if (ended.code !== 0) throw new Error(`\`ayes ${command}\` has failed: ${ended.err}`);
    return ended;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#servers.keys()].map((name) => this.stop(name)));
  }

  #port(name: string): string {
    return String(this.#ports["ABCD".indexOf(name)]);
  }
}
