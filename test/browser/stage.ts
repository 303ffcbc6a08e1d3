/** A cluster of processes for a test in a browser, served as `ayes up` serves it, which may go away and come back. */

import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { until } from "../../cli/terminal/polling.js";
import type { NodeState, Status } from "../../runtime/api/cluster/status.js";
import { newId } from "../../runtime/encoding/ids.js";
import { Shell } from "../cli/shell.js";
import { temporaryFolder } from "../storage/folder.js";
import type { Test } from "../tap.js";

const JSON_TYPE = { "content-type": "application/json" };

export class Stage {
  readonly url: string;
  readonly data: string;
  readonly #shell: Shell;
  #server: ChildProcess | undefined;

  private constructor(url: string, folder: string, shell: Shell) {
    this.url = url;
    this.data = join(folder, "served");
    this.#shell = shell;
  }

  static async begin(t: Test, flags = ["--hosts", "processes"]): Promise<Stage> {
    const folder = temporaryFolder(t);
    const shell = new Shell(t, folder);
    const [url, server] = await shell.serve(...flags, "--chaos");
    const stage = new Stage(`${url}/`, folder, shell);
    stage.#server = server;
    return stage;
  }

  /** The server is killed; its nodes end with it. */
  async leave(): Promise<void> {
    const server = this.#server;
    if (!server) return;
    server.kill("SIGKILL");
    await once(server, "exit");
  }

  /** At the same address. */
  async comeBack(): Promise<void> {
    const [, server] = await this.#shell.serve("--hosts", "processes", "--chaos", "--port", new URL(this.url).port);
    this.#server = server;
  }

  async ask<Answer>(path: string): Promise<Answer> {
    return (await (await fetch(this.url + path)).json()) as Answer;
  }

  /** Changes something; does not wait longer for it than it takes to be on its way. */
  async tell(path: string, body: object, word = "chaos"): Promise<object> {
    const headers = { ...JSON_TYPE, "x-ayes": word };
    const answer = await fetch(this.url + path, { method: "POST", headers, body: JSON.stringify(body) });
    return (await answer.json()) as object;
  }

  /** Runs statements of the prompt. */
  async run(text: string): Promise<string> {
    return ((await this.tell("v1/statements", { text }, "statement")) as { text: string }).text;
  }

  /** Sends a transaction in which the coordinator crashes, and stays down. The plan names it, so that no expiry takes its place. */
  async crashDuring(operations: readonly object[], plan: object): Promise<void> {
    const id = newId();
    await this.tell("v1/nodes/c1/crash", { ...plan, txn: id, restart: false });
    void this.tell("v1/transactions", { id, operations, deadlineMs: 2000 }).catch(() => undefined);
  }

  /** Blocks a write to a key: its coordinator crashes after the decision, and stays down. */
  async block(key = "tea"): Promise<void> {
    await this.tell("v1/nodes/c1/crash", { at: "after-decision", restart: false });
    void this.tell("v1/transactions", { operations: [{ op: "put", key, value: 1 }] }).catch(() => undefined);
  }

  /** Resolves when a node is so. */
  async becomes(node: string, state: NodeState): Promise<void> {
    await until(`${node} is ${state}`, async () => {
      const { nodes } = await this.ask<Status>("v1/status");
      return nodes.some((found) => found.id === node && found.state === state);
    });
  }

  /** Resolves when so many transactions are in doubt. */
  async inDoubt(count: number): Promise<void> {
    await until(`${count} transactions in doubt`, async () => {
      return (await this.ask<Status>("v1/status")).inDoubt.length === count;
    });
  }
}
