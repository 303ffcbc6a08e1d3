/** Turns typed steps into operations and checks: loads values, and sends contents of files ahead. */

import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { FileTraffic } from "../../runtime/api/files.js";
import type { Check, Operation } from "../../runtime/api/operations.js";
import { type Sent, send } from "../../runtime/encoding/file-sources.js";
import { compact } from "../../runtime/support/defined-properties.js";
import { isStaged } from "../../runtime/transactions/files/files.js";
import { claimInput, isPipe, openInput } from "../terminal/input.js";
import { Problem } from "../terminal/problem.js";
import { type FileReader, load } from "../terminal/values.js";
import { contentTypeOf } from "./families/files/content-type.js";
import { lookAt, readSteadily } from "./families/files/ordinary.js";
import type { Body, FileStep } from "./families/files.js";
import type { KeyStep } from "./families/writes.js";
import type { Step } from "./statement.js";

export function isFileStep(step: Step): step is FileStep {
  return !("key" in step);
}

/** Loads the value of an operation on a key. */
export async function loadOperation(
  step: Exclude<KeyStep, { kind: "check" }>,
  readFile: FileReader,
): Promise<Operation> {
  const { key } = step;
  if (step.kind === "put") {
    return { op: "put", key, value: await load(step.value, readFile), ...compact({ ttlMs: step.ttlMs }) };
  }
  return step.kind === "del"
    ? { op: "del", key }
    : { op: "add", key, delta: step.delta, ...compact({ ttlMs: step.ttlMs }) };
}

/** Loads the value that a check compares with. */
export async function loadCheck(step: Extract<KeyStep, { kind: "check" }>, readFile: FileReader): Promise<Check> {
  const { key, is } = step;
  if (is === "equals") return { key, is, value: await load(step.value, readFile) };
  return is === "version" ? { key, is, version: step.version } : { key, is };
}

/** Sends contents of files to the cluster, ahead of the transaction that writes them. */
export class Bodies {
  readonly #stdin: AsyncIterable<Uint8Array> | undefined;

  /** `stdin` is undefined when the standard input holds the statements. */
  constructor(stdin?: AsyncIterable<Uint8Array>) {
    this.#stdin = stdin;
  }

  async send(traffic: FileTraffic, body: Body): Promise<Sent> {
    if ("text" in body) return send(traffic, body.text, {});
    claimInput(body.file, this.#stdin);
    if (body.file === "-") {
      if (this.#stdin) return send(traffic, this.#stdin, {});
      throw new Problem("cannot read content from - because standard input holds the statements");
    }
    if (isPipe(body.file)) return send(traffic, openInput(body.file), {});
    if (!(await lookAt(body.file))) {
      const name = JSON.stringify(body.file);
      throw new Problem(`there is no local file ${name}. To write a string, put it in quotes or use --text`);
    }
    return readSteadily(
      body.file,
      (bytes, size) => send(traffic, bytes, { size }),
      async (sent) => {
        if (isStaged(sent)) await traffic.dropUpload(sent.staged);
      },
    );
  }
}

/** Contents that are sent ahead for one transaction. */
export class SentContents {
  readonly #bodies: Bodies;
  readonly #cluster: () => Promise<ReturningCluster>;
  readonly #sent: Sent[] = [];

  constructor(bodies: Bodies, cluster: () => Promise<ReturningCluster>) {
    this.#bodies = bodies;
    this.#cluster = cluster;
  }

  readonly send = async (body: Body): Promise<Sent> => {
    const sent = await this.#bodies.send((await this.#cluster()).traffic, body);
    this.#sent.push(sent);
    return sent;
  };

  /** Drops what no transaction has taken over, after the transaction. A lost connection has dropped it already. */
  async release(): Promise<void> {
    const staged = this.#sent.filter(isStaged);
    if (staged.length === 0) return;
    try {
      const { traffic } = await this.#cluster();
      await Promise.all(staged.map((content) => traffic.dropUpload(content.staged)));
    } catch {
      // The outcome of the transaction counts.
    }
  }
}

export type Interruptible = { signal?: AbortSignal };

/** Calls that change files, of a cluster or within an open transaction. */
type FileChanges<T> = {
  write(path: string, content: Sent, options: Interruptible & { type?: string }): Promise<T>;
  delete(path: string, options?: Interruptible): Promise<T>;
  rename(source: string, target: string, options?: Interruptible): Promise<T>;
  copy(source: string, target: string, options?: Interruptible): Promise<T>;
};

/** Changes a file as a step says. */
export async function changeFile<T>(
  files: FileChanges<T>,
  step: FileStep,
  { send }: SentContents,
  options?: Interruptible,
): Promise<T> {
  if (step.kind === "rm") return files.delete(step.path, options);
  if (step.kind === "mv") return files.rename(step.source, step.target, options);
  if (step.kind === "cp") return files.copy(step.source, step.target, options);
  return files.write(step.path, await send(step.body), { ...options, ...typeOf(step) });
}

/** Turns an operation on a file into operations of a `tx`, with the checks that they need. */
export async function operationsOf(
  step: FileStep,
  { send }: SentContents,
): Promise<{ operations: Operation[]; checks: Check[] }> {
  if (step.kind === "write") {
    const content = await send(step.body);
    return { operations: [{ op: "writeFile", path: step.path, content, ...typeOf(step) }], checks: [] };
  }
  if (step.kind === "rm") {
    return { operations: [{ op: "deleteFile", path: step.path }], checks: [{ path: step.path, is: "exists" }] };
  }
  const { source, target } = step;
  return {
    operations: [
      { op: "copyFile", path: target, source },
      ...(step.kind === "mv" ? [{ op: "deleteFile", path: source } as const] : []),
    ],
    checks: [{ path: source, is: "exists" }],
  };
}

function typeOf({ path, type = contentTypeOf(path) }: Extract<FileStep, { kind: "write" }>): { type?: string } {
  return type === undefined ? {} : { type };
}
