/** Kills a process that writes files, and compares what the next process finds with what was acknowledged. */

import { runChild } from "../kill-loop.js";
import type { Story } from "./file-load.js";
import type { Line } from "./files-program.js";

const PROGRAM = new URL("./files-program.js", import.meta.url);

/** The violations that a process found at its start, and the number of versions that it then committed. */
export type Round = { violations: string[]; committed: number };

export type KillerOptions = {
  /** The folder of a cluster, or the URL of a database or of etcd. */
  data: string;
  hosts: "threads" | "processes";
  /** How many files change in one transaction. */
  files: number;
  /** The folder for the sockets that killed processes leave behind. */
  temporary: string;
};

export class FileKiller {
  readonly #options: KillerOptions;
  /** For each story, the versions that the next process may find. */
  readonly #possible: Record<Story, Set<number>> = { site: new Set([0]), turn: new Set([0]) };

  constructor(options: KillerOptions) {
    this.#options = options;
  }

  /** Runs one process. `killDelay` is called when the process starts to write, and the process is killed when it resolves. */
  async round(killDelay: () => Promise<void>): Promise<Round> {
    const { data, hosts, files, temporary } = this.#options;
    const options = { env: { TMPDIR: temporary }, killWhen: () => true, killDelay };
    const { lines, code } = await runChild<Line>(PROGRAM, [data, hosts, String(files)], options);
    const round: Round = { violations: ["the process reported nothing"], committed: 0 };
    for (const line of lines) this.#record(line, round);
    if (code !== null) round.violations.push(`the process exited by itself, with code ${code}`);
    return round;
  }

  #record(line: Line, round: Round): void {
    if ("found" in line) {
      round.violations = line.found;
      for (const [story, version] of Object.entries(line.versions) as [Story, number][]) {
        const possible = this.#possible[story];
        if (!possible.has(version)) round.violations.push(`${story} is at ${version}, not at one of ${[...possible]}`);
        this.#possible[story] = new Set([version]);
      }
      return;
    }
    const { story, version, outcome } = line;
    if (outcome === "begun") this.#possible[story].add(version);
    if (outcome === "aborted") this.#possible[story].delete(version);
    if (outcome === "committed") {
      this.#possible[story] = new Set([version]);
      round.committed += 1;
    }
  }
}
