/** A database server of a test's own, in a temporary folder: killed, started again, and gone with the test, however that ends. */

import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chownSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { archiveOf } from "./archives.js";
import { killProcesses } from "./kill-processes.js";

export type ServerParts = {
  program: string;
  words: readonly string[];
  /** What it says when it answers. */
  ready: RegExp;
  /** What it says when one that was killed is still there: then it is tried again. */
  stillThere: RegExp;
  /** A shell command that frees what the killed server leaves outside of its folder. `$1` is the folder. */
  release?: string;
};

/** `.ci/run` keeps the SQL servers' files in memory, where they are cheaper. They survive a killed server there as well. */
export const SQL_FOLDER = process.env.AYES_TEST_SQL_FOLDER || tmpdir();

/** Kills the server when the test is gone, which closes this input, and clears up. */
const GUARD = 'read _; kill -9 "$0"; eval "$2"; umount -l "$1" 2>/dev/null; rm -rf "$1"';

export class ServerProcess {
  /** Holds the data, and the socket: the server listens nowhere else. */
  readonly folder: string;
  /** Servers refuse to run as root: then they run as the user that their package has made. */
  readonly #owner: { uid?: number; gid?: number };
  #parts: ServerParts | undefined;
  #process: ChildProcess | undefined;
  #guard: ChildProcess | undefined;
  #hasDisk = false;

  /** `user` is the one to run as when the test is root; without it, it runs as the test does. */
  constructor(name: string, user?: string, parent = tmpdir()) {
    this.folder = mkdtempSync(join(parent, `ayes-${name}-`));
    const [uid, gid] = user !== undefined && process.getuid?.() === 0 ? idsOf(user) : [];
    this.#owner = uid === undefined || gid === undefined ? {} : { uid, gid };
    if (uid !== undefined && gid !== undefined) chownSync(this.folder, uid, gid);
    process.on("exit", this.#clear);
  }

  /** Gives it a disk of its own, with so much room. It needs root, and comes before anything is prepared. */
  limitDisk(megabytes: number): void {
    const { uid = 0, gid = 0 } = this.#owner;
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${megabytes}m,uid=${uid},gid=${gid}`, "tmpfs", this.folder]);
    this.#hasDisk = true;
  }

  /** Runs a program that prepares the folder. */
  prepare(program: string, words: readonly string[]): void {
    execFileSync(program, words, { ...this.#owner, stdio: ["ignore", "ignore", "pipe"], cwd: this.folder });
  }

  /** Creates the subfolder `data` as this command does. The command runs only if no earlier server has archived its result. */
  async initialize(program: string, words: readonly string[]): Promise<void> {
    const data = join(this.folder, "data");
    const command = [program, ...words].map((word) => word.replaceAll(this.folder, ""));
    const archive = await archiveOf([command, statSync(program).mtimeMs, this.#owner], (path) => {
      this.prepare(program, words);
      execFileSync("tar", ["-cf", path, "-C", this.folder, "data"]);
      rmSync(data, { recursive: true });
    });
    execFileSync("tar", ["-xf", archive, "-C", this.folder]);
  }

  /** Resolves when it answers. */
  async startWith(parts: ServerParts): Promise<void> {
    this.#parts = parts;
    const { program, words, ready, stillThere } = parts;
    for (;;) {
      const child = spawn(program, words, { ...this.#owner, cwd: this.folder, stdio: ["ignore", "ignore", "pipe"] });
      this.#process = child;
      this.#watch(child);
      const said = await untilReady(child, ready);
      if (said === undefined) return;
      if (!stillThere.test(said)) throw new Error(`${program} does not start: ${said}`);
    }
  }

  /** Sends the server SIGKILL, and starts it again. */
  async restart(): Promise<void> {
    await this.kill();
    if (this.#parts) await this.startWith(this.#parts);
  }

  async kill(): Promise<void> {
    const child = this.#process;
    this.#process = undefined;
    if (!child || child.exitCode !== null || child.signalCode !== null) return;
    child.kill("SIGKILL");
    await once(child, "exit");
  }

  /** Kills the server together with its child processes, as the loss of its machine does. */
  async killAll(): Promise<void> {
    // A stopped server neither starts nor reaps children, so the list stays valid.
    this.pause();
    await Promise.all([killProcesses(this.processes.slice(1)), this.kill()]);
  }

  /** The server's processes. */
  get processes(): number[] {
    const id = this.#process?.pid;
    if (id === undefined) return [];
    const children = readFileSync(`/proc/${id}/task/${id}/children`, "utf8").split(" ").filter(Boolean);
    return [id, ...children.map(Number)];
  }

  /** Passes on what the server writes to its log from now on. */
  onLog(listener: (text: string) => void): void {
    this.#process?.stderr?.on("data", (chunk) => listener(String(chunk)));
  }

  get isRunning(): boolean {
    return this.#process !== undefined;
  }

  /** Stops its process for a while, as a machine does that hangs. */
  pause(): void {
    this.#process?.kill("SIGSTOP");
  }

  resume(): void {
    this.#process?.kill("SIGCONT");
  }

  async stop(): Promise<void> {
    process.off("exit", this.#clear);
    await this.kill();
    this.#clear();
  }

  #watch({ pid }: ChildProcess): void {
    this.#guard?.kill("SIGKILL");
    if (pid === undefined) return;
    const words = ["-c", GUARD, String(pid), this.folder, this.#parts?.release ?? ""];
    const guard = spawn("sh", words, { stdio: ["pipe", "ignore", "ignore"], detached: true });
    guard.unref();
    (guard.stdin as Socket).unref();
    this.#guard = guard;
  }

  readonly #clear = (): void => {
    this.#guard?.kill("SIGKILL");
    this.#process?.kill("SIGKILL");
    if (this.#parts?.release) spawnSync("sh", ["-c", this.#parts.release, "sh", this.folder], { stdio: "ignore" });
    if (this.#hasDisk) execFileSync("umount", ["-l", this.folder]);
    this.#hasDisk = false;
    rmSync(this.folder, { recursive: true, force: true });
  };
}

/** Resolves with undefined once it answers, or with what it has said when it ends before. */
function untilReady(child: ChildProcess, ready: RegExp): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    const said: string[] = [];
    child.on("error", reject);
    // Not at its exit: what it has said may still be on its way.
    child.on("close", () => resolve(said.join("\n")));
    createInterface({ input: child.stderr as Readable }).on("line", (line) => {
      if (ready.test(line)) resolve(undefined);
      else said.push(line);
    });
  });
}

function idsOf(user: string): number[] {
  return ["-u", "-g"].map((what) => Number(execFileSync("id", [what, user])));
}
