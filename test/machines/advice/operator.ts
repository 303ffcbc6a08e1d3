/** An operator who knows which processes run, and otherwise does only what the status or a failed start advises. */

import { setTimeout as sleep } from "node:timers/promises";
import { PATIENCE_MS } from "../../../cli/terminal/polling.js";
import type { NodeStatus } from "../../../runtime/api/cluster/status.js";
import type { Application } from "./application.js";
import type { Processes } from "./processes.js";
import { COORDINATOR } from "./stories.js";

const MAX_COMMANDS = 4;
const POLL_MS = 400;
const HOPELESS = "cannot be repaired";

/** The backup that the advice leads to, and the number of undecided transactions that its command has left out. */
export type Salvage = { file: string; undecided: number };
type Advice = { node: string; text: string };

export class Operator {
  readonly commands: string[] = [];
  readonly #processes: Processes;
  readonly #application: Application;
  readonly #removes: boolean;
  /** The advice that has been followed. */
  readonly #followed = new Set<string>();
  #nodes: NodeStatus[] = [];

  constructor(processes: Processes, application: Application, removes: boolean) {
    this.#processes = processes;
    this.#application = application;
    this.#removes = removes;
  }

  /** Resolves when writes commit again, or with the saved data if the advice gives the cluster up. */
  async recover(): Promise<Salvage | undefined> {
    for (let advice = await this.#awaitAdvice(); advice; advice = await this.#awaitAdvice()) {
      const said = `${advice.node}: ${advice.text}`;
      if (this.#followed.has(said)) throw new Error(`the advice goes in a circle: ${said}`);
      this.#followed.add(said);
      for (const command of this.#commandsFor(advice)) {
        if (this.commands.push(command) > MAX_COMMANDS) throw new Error(`too many commands: ${said}`);
        const salvage = await this.#run(command);
        if (salvage) return salvage;
      }
    }
    return undefined;
  }

  /** Resolves with undefined once a write commits. */
  async #awaitAdvice(): Promise<Advice | undefined> {
    const hasCommitted = this.#application.fromNow();
    for (const end = performance.now() + PATIENCE_MS; performance.now() < end; await sleep(POLL_MS)) {
      const advice = await this.#read();
      if (hasCommitted()) return undefined;
      if (advice) return advice;
    }
    const shown = this.#nodes.map(({ id, state, reason, next }) => ({ id, state, reason, next }));
    throw new Error(`no write commits, and there is no advice: ${JSON.stringify(shown)}`);
  }

  async #read(): Promise<Advice | undefined> {
    const processes = this.#processes;
    const state = processes.state(COORDINATOR);
    const lastLine = processes.log(COORDINATOR).trim().split("\n").at(-1) ?? "";
    if (state !== "running") return { node: COORDINATOR, text: state === "refused" ? lastLine : "it does not answer" };
    this.#nodes = (await this.#application.cluster.status().catch(() => undefined))?.nodes ?? [];
    // A status is out of date while it cannot reach a process that runs, or has not noticed that one has ended.
    const isCurrent = ({ id, state: shown }: NodeStatus): boolean =>
      (processes.state(id) === "running") !== ["starting", "down", "silent"].includes(shown) || shown === "held";
    const failing = this.#nodes.every(isCurrent) ? this.#nodes.find(({ next }) => next !== undefined) : undefined;
    return failing && { node: failing.id, text: failing.next ?? "" };
  }

  /** The operator has no newer folder to put back, and no other coordinator. */
  #commandsFor({ node, text }: Advice): string[] {
    const quoted = [...text.matchAll(/`ayes ([^`]+)`/g)].map(([, command = ""]) => command);
    const [, awaited] = /start participant (\w+)/i.exec(text) ?? [];
    const rebuild = `start ${COORDINATOR} --rebuild`;
    if (text === "it does not answer") return [`start ${node}`];
    if (awaited) return [`start ${awaited}`, ...(/repeat the rebuild/.test(text) ? [rebuild] : [])];
    const backup = quoted.find((command) => command.startsWith("backup"));
    if (text.includes(HOPELESS) && backup) return [backup.replace(/DATA(?=\/nodes\/(\w+))/, "$1")];
    if (text.includes(HOPELESS) && quoted.includes("restore")) return ["restore"];
    if (text.includes("--rebuild")) return [rebuild];
    if (text.includes("the participant on its machine") && !(this.#removes && quoted[0])) return [`start ${node}`];
    if (quoted[0]) return [quoted[0]];
    throw new Error(`the advice names no command: ${text}`);
  }

  async #run(command: string): Promise<Salvage | undefined> {
    const processes = this.#processes;
    const [verb, object = "", ...rest] = command.split(" ");
    if (verb === "start") return void (await processes.start(object, ...rest));
    if (verb === "restore") return { file: "latest.ayes", undecided: 0 };
    const { err } = await processes.run(command);
    if (object === "remove") processes.members = processes.members.filter((name) => name !== rest[0]);
    if (verb !== "backup") return undefined;
    return { file: rest.join(), undecided: Number(/left out: (\d+)/.exec(err)?.[1] ?? 0) };
  }
}
