/**
 * The coordinator of a participant that somebody else has written: plays a script with it, kills it, and answers when it asks
 * for outcomes. The README has its messages.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { poll } from "../../../../runtime/async/polling.js";
import { messageOf, tryOr } from "../../../../runtime/support/thrown-values.js";
import { signal } from "../../../prove/torture/nodes.js";
import { until } from "../../../terminal/polling.js";
import { type Case, environmentOf, WrongLine } from "../grading.js";
import type { Outcome, Script, Step } from "./script.js";

export type ParticipantOptions = {
  /** How long it may take until it listens. */
  startMs: number;
  /** How long an answer may take, and until it has done what it does by itself. */
  patienceMs: number;
};

const LAST_WORDS = 300;
/** The system assigns no port below 32768 by itself, so no other program gets a participant's port while that participant is down. */
const FIRST_PORT = 29_000;
const PORTS = 32_768 - FIRST_PORT;

/** The count starts at random, so that two graders on one machine use different ports. */
let portsTaken = randomInt(PORTS);

export function caseOf({ name, steps }: Script, options: ParticipantOptions): Case {
  const play = async (folder: string) => {
    const coordinator = new Coordinator(folder, options);
    await coordinator.listen();
    try {
      for (const step of steps) await coordinator.take(step);
    } finally {
      await coordinator.close();
    }
  };
  return { name, play };
}

class Coordinator {
  readonly #folder: string;
  readonly #options: ParticipantOptions;
  readonly #outcomes = new Map<string, Outcome>();
  /** Transactions that the participant has asked for since it was started. */
  readonly #asked = new Set<string>();
  readonly #server: Server;
  #port = 0;
  #child: ChildProcess | undefined;
  #said = "";

  constructor(folder: string, options: ParticipantOptions) {
    this.#folder = folder;
    this.#options = options;
    this.#server = createServer(({ url = "" }, response) => {
      const txn = /^\/outcome\/(\w+)$/.exec(url)?.[1];
      if (txn !== undefined) this.#asked.add(txn);
      const body =
        txn === undefined ? { error: `unknown path ${url}. Use /outcome/TXN` } : { outcome: this.#outcomeOf(txn) };
      response.writeHead(txn === undefined ? 404 : 200, { "content-type": "application/json" });
      response.end(JSON.stringify(body));
    });
  }

  async listen(): Promise<void> {
    this.#port = await freePort();
    this.#server.listen(0, "127.0.0.1");
    await once(this.#server, "listening");
  }

  async close(): Promise<void> {
    await this.#kill();
    this.#server.closeAllConnections();
    this.#server.close();
  }

  /** Rejects with the line if the participant does not do what it expects. */
  async take(step: Step): Promise<void> {
    // The script's comment explains a wrong answer. It does not explain a crash or a malformed response.
    const { why, mistake } = await this.#do(step).then(
      (why) => ({ why, mistake: step.mistake }),
      (error: unknown) => ({ why: messageOf(error), mistake: undefined }),
    );
    if (why === undefined) return;
    const said = this.#said.trim().slice(-LAST_WORDS);
    throw new WrongLine(step.number, step.text, said === "" ? why : `${why}. Its last output was: ${said}`, mistake);
  }

  #outcomeOf(txn: string): Outcome | "undecided" {
    return this.#outcomes.get(txn) ?? "undecided";
  }

  /** Returns what is wrong. */
  async #do(step: Step): Promise<string | undefined> {
    if (step.does === "start") return this.#start();
    if (step.does === "kill") return this.#kill();
    if (step.does === "get") return this.#get(step.key, step.expected);
    if (step.does === "asked") return this.#untilAsked(step.txn);
    if (step.does === "prepare") {
      const { vote } = await this.#send("prepare", { txn: step.txn, puts: step.puts });
      if (vote === step.expected) return undefined;
      const why = `the participant voted ${JSON.stringify(vote)}`;
      if (vote !== "yes" && vote !== "no") throw new Error(why);
      return why;
    }
    this.#outcomes.set(step.txn, step.outcome);
    if (step.does === "tell") await this.#send(step.outcome, { txn: step.txn });
    return undefined;
  }

  async #start(): Promise<string | undefined> {
    const { port } = this.#server.address() as AddressInfo;
    // An inquiry of the killed process must not count for the new one. Its connection is accepted before this one.
    await fetch(`http://127.0.0.1:${port}`, { method: "HEAD", headers: { connection: "close" } });
    this.#server.closeAllConnections();
    this.#asked.clear();
    this.#said = "";
    const words = [String(this.#port), `http://127.0.0.1:${port}`];
    const env = environmentOf();
    const child = spawn("./participant", words, {
      cwd: this.#folder,
      env,
      detached: true,
      stdio: ["ignore", "pipe", "pipe"],
    });
    this.#child = child;
    let problem: string | undefined;
    child.on("error", (error) => {
      problem = `cannot start the participant: ${error.message}. Make sure that it is executable: chmod +x participant`;
    });
    child.on("exit", (code, killedBy) => {
      if (child === this.#child)
        problem ??= `the participant exited with ${code === null ? `signal ${killedBy}` : `code ${code}`}`;
    });
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on("data", (chunk) => {
        this.#said = (this.#said + chunk).slice(-2 * LAST_WORDS);
      });
    }
    const { startMs } = this.#options;
    const listens = () =>
      this.#ask("GET", "values/a").then(
        () => true,
        () => false,
      );
    const isListening = async () => problem === undefined && (await listens());
    if (await poll(isListening, (isUp) => isUp || problem !== undefined, startMs)) return undefined;
    return (
      problem ??
      `the participant did not respond on port ${this.#port} within ${startMs / 1000} s. If it starts slowly, raise --start`
    );
  }

  async #kill(): Promise<undefined> {
    const child = this.#child;
    this.#child = undefined;
    if (child?.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const gone = once(child, "exit");
    signal(-child.pid, "SIGKILL");
    await gone;
  }

  /** Asks again while the answer may still change: after a crash it has to ask for the outcome itself. */
  async #get(key: string, expected: string): Promise<string | undefined> {
    let value: unknown;
    const isRight = async () => {
      ({ value } = await this.#ask("GET", `values/${key}`));
      return expected === "nothing" ? value === null : value === expected;
    };
    const { patienceMs } = this.#options;
    const why = await until("the participant returns the expected value", isRight, patienceMs).then(
      () => undefined,
      (error: Error) => error.message,
    );
    if (why === undefined) return undefined;
    if (value === undefined) throw new Error(why);
    return `the participant returned ${value === null ? "no value" : JSON.stringify(value)}`;
  }

  async #untilAsked(txn: string): Promise<string | undefined> {
    const { patienceMs } = this.#options;
    if (await poll(() => this.#asked.has(txn), Boolean, patienceMs)) return undefined;
    return `the participant did not ask for the outcome within ${patienceMs / 1000} s`;
  }

  #send(path: string, body: object): Promise<Record<string, unknown>> {
    return this.#ask("POST", path, body);
  }

  async #ask(method: string, path: string, body?: object): Promise<Record<string, unknown>> {
    const { patienceMs } = this.#options;
    const headers = { "content-type": "application/json", connection: "close" };
    const sent = {
      method,
      headers,
      signal: AbortSignal.timeout(patienceMs),
      ...(body && { body: JSON.stringify(body) }),
    };
    const response = await fetch(`http://127.0.0.1:${this.#port}/${path}`, sent).catch((error: Error) => {
      const isLate = error.name === "TimeoutError";
      throw new Error(
        isLate
          ? `the participant did not respond within ${patienceMs / 1000} s`
          : "the connection to the participant was refused or lost",
      );
    });
    const text = await response.text();
    if (!response.ok)
      throw new Error(`the participant responded with HTTP ${response.status} ${text.slice(0, LAST_WORDS)}`);
    const answer: unknown = tryOr(undefined, () => JSON.parse(text));
    if (typeof answer !== "object" || answer === null)
      throw new Error(`the participant's response is not a JSON object: ${text.slice(0, LAST_WORDS)}`);
    return answer as Record<string, unknown>;
  }
}

/** The ports are taken in turn, because the port of another script is free until its participant has started. */
async function freePort(): Promise<number> {
  for (let tries = 1; ; tries += 1) {
    const port = FIRST_PORT + (portsTaken++ % PORTS);
    const server = createServer().listen(port, "127.0.0.1");
    try {
      await once(server, "listening");
      await new Promise((resolve) => server.close(resolve));
      return port;
    } catch (error) {
      if (tries === PORTS) throw error;
    }
  }
}
