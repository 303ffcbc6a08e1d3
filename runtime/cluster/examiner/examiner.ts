/** Examines stores through processes of their own, so that reading all rows does not hold up the application. */

import { fork } from "node:child_process";
import type { Key, NodeId, TxnId } from "../../../actors/transaction.js";
import { unpacked } from "../../../storage/codec.js";
import type { Copy } from "../../../storage/maintenance/copy.js";
import type { StoreHistory, Wanted } from "../../../storage/maintenance/history.js";
import { type Pin, pinForReader } from "../../../storage/maintenance/pins.js";
import type { Target } from "../../../storage/maintenance/snapshot.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import { deferred } from "../../async/deferred.js";
import { HEAP_FLAGS } from "../../nodes/hosts/host.js";
import { type NodeSpec, targetOf } from "../../nodes/node-spec.js";
import { LACK } from "../../nodes/supervisor/restart-policy.js";
import { childFlags, crashOf, hasAnyField, killChild, nodeEnvironment } from "../../support/child-programs.js";
import { programOf } from "../../support/entry-files.js";
import { messageOf, tryOr } from "../../support/thrown-values.js";
import { storedSpecsOf } from "../data-folder/specs.js";
import type { Answers, ExaminerMessage, Order } from "./examiner-entry.js";

const ENTRY = new URL("./examiner-entry.js", import.meta.url);

type Waiting = { onProgress(done: number): void; resolve(answer: unknown): void; reject(error: AyesError): void };

export type ExaminerEvents = {
  hear(message: ExaminerMessage): void;
  fail(error: AyesError): void;
  exit(error: AyesError): void;
};
/** The way to an examiner. `isIdle`: no call is under way. */
export type ExaminerChannel = { send(order: Order): void; close(isIdle: boolean): void };
export type StartExaminer = (events: ExaminerEvents) => ExaminerChannel;

/** Starts an examiner in a process of this machine. */
export const examineHere: StartExaminer = ({ hear, fail, exit }) => {
  let folder = "";
  const child = fork(programOf(ENTRY), [], {
    execArgv: [...childFlags(), ...HEAP_FLAGS],
    env: nodeEnvironment(),
    serialization: "advanced",
    // LMDB writes why it ends the process. `reasonOf` says it in plainer words.
    stdio: ["ignore", "ignore", "ignore", "ipc"],
  });
  child.on("message", (message: ExaminerMessage) => {
    if (hasAnyField(message, "ready", "progress", "done", "failed")) hear(message);
  });
  child.on("error", (error) => {
    // A process that could not be created has no exit event.
    if (child.pid === undefined) exit(notStarted(error));
    else fail(new AyesError("storage-failed", error.message));
  });
  child.on("exit", (code, signal) => exit(reasonOf(folder, code, signal)));
  return {
    send: (order) => {
      if ("open" in order) folder = order.open.folder;
      if ("scrub" in order) folder = order.scrub.folder;
      if (child.pid !== undefined) child.send(order);
    },
    close: (isIdle) => {
      if (isIdle && child.connected) child.disconnect();
      else killChild(child);
    },
  };
};

/** Starts an examiner for nodes that run in threads of this process, and pins each store while the examiner reads it. */
const examineThreads: StartExaminer = (events) => {
  let pin: Pin | undefined;
  let isLastOrder = false;
  const release = (): void => {
    pin?.release();
    pin = undefined;
  };
  const pinned = (target: Target): Target => {
    release();
    // No node can run on a store that cannot be pinned, and the examiner reports what is wrong with it.
    pin = tryOr(undefined, () => pinForReader(target.folder));
    return pin ? { ...target, pinned: pin.inode } : target;
  };
  const channel = examineHere({
    ...events,
    hear: (message) => {
      if (isLastOrder && ("done" in message || "failed" in message)) release();
      events.hear(message);
    },
    exit: (error) => {
      release();
      events.exit(error);
    },
  });
  return {
    send: (order) => {
      isLastOrder = "scrub" in order || "compact" in order;
      if ("contents" in order) release();
      if ("open" in order) return channel.send({ open: pinned(order.open) });
      channel.send("scrub" in order ? { ...order, scrub: pinned(order.scrub) } : order);
    },
    close: (isIdle) => {
      release();
      channel.close(isIdle);
    },
  };
};

function notStarted(error: unknown): AyesError {
  const detail = `the process that reads the storage could not be started: ${messageOf(error)}`;
  return new AyesError(LACK.test(detail) ? "overloaded" : "storage-failed", detail);
}

function reasonOf(folder: string, code: number | null, signal: NodeJS.Signals | null): AyesError {
  const crash = crashOf(code, signal);
  if (crash) {
    const detail = `the storage in ${folder} has a damaged page: the process that read it crashed with ${crash}`;
    return new AyesError("damaged-store", detail);
  }
  return new AyesError(
    "storage-failed",
    `the process that was checking ${folder} ended unexpectedly (${signal ?? `exit code ${code}`})`,
  );
}

export class Examiner {
  readonly #ready = deferred();
  readonly #ended = deferred();
  /** Resolves when the process runs, or has ended. */
  readonly ready: Promise<void> = this.#ready.promise;
  readonly ended: Promise<void> = this.#ended.promise;
  readonly #channel: ExaminerChannel | undefined;
  #waiting: Waiting | undefined;
  #over: AyesError | undefined;

  constructor(start: StartExaminer = examineHere) {
    const exit = (error: AyesError): void => {
      this.#end(error);
      this.#ended.resolve();
    };
    try {
      this.#channel = start({ hear: (message) => this.#hear(message), fail: (error) => this.#end(error), exit });
    } catch (error) {
      exit(notStarted(error));
    }
  }

  /** Opens a snapshot in place of the last one. Rejects with what is wrong with the store as a whole. */
  open(target: Target): Promise<Answers["open"]> {
    return this.#ask({ open: target }) as Promise<Answers["open"]>;
  }

  scrub(target: Target, cursor: Answers["scrub"], ms: number): Promise<Answers["scrub"]> {
    return this.#ask({ scrub: target, cursor, ms }) as Promise<Answers["scrub"]>;
  }

  examine(onRows: (rows: number) => void = () => undefined): Promise<Answers["examine"]> {
    return this.#ask({ examine: true }, onRows) as Promise<Answers["examine"]>;
  }

  entries(parts: number[]): Promise<Answers["entries"]> {
    return this.#ask({ entries: parts }) as Promise<Answers["entries"]>;
  }

  /** The position at which each key was changed last; 0 where the store does not know. */
  latest(keys: Key[]): Promise<Answers["latest"]> {
    return this.#ask({ latest: keys }) as Promise<Answers["latest"]>;
  }

  async past(wanted: Wanted): Promise<StoreHistory> {
    return unpacked((await this.#ask({ past: wanted })) as Answers["past"]) as StoreHistory;
  }

  copy(copy: Copy, onRows: (rows: number) => void): Promise<Answers["copy"]> {
    return this.#ask({ copy }, onRows) as Promise<Answers["copy"]>;
  }

  compact(folder: string): Promise<Answers["compact"]> {
    return this.#ask({ compact: folder }) as Promise<Answers["compact"]>;
  }

  promised(): Promise<Answers["promised"]> {
    return this.#ask({ promised: true }) as Promise<Answers["promised"]>;
  }

  /** The next page of data, until there is none. To be called after `promised`. */
  settled(committed: TxnId[]): Promise<Answers["settled"]> {
    return this.#ask({ settled: committed }) as Promise<Answers["settled"]>;
  }

  /** To be called after `promised`. */
  remembered(committed: TxnId[]): Promise<Answers["remembered"]> {
    return this.#ask({ remembered: committed }) as Promise<Answers["remembered"]>;
  }

  renew(copy: Copy, onRows: (rows: number) => void): Promise<Answers["renew"]> {
    return this.#ask({ renew: copy }, onRows) as Promise<Answers["renew"]>;
  }

  needed(): Promise<Answers["needed"]> {
    return this.#ask({ needed: true }) as Promise<Answers["needed"]>;
  }

  contents(promised: Key[], onBytes: (bytes: number) => void): Promise<Answers["contents"]> {
    return this.#ask({ contents: { promised } }, onBytes) as Promise<Answers["contents"]>;
  }

  /** Runs `work`, and then ends the process. */
  closeAfter<T>(work: (examiner: Examiner) => Promise<T>): Promise<T> {
    return work(this).finally(() => this.close());
  }

  /** Ends the process. The call that is under way rejects with `closed`. */
  close(): void {
    const idle = this.#waiting === undefined;
    this.#end(new AyesError("closed", "the storage check was cancelled"));
    this.#channel?.close(idle);
  }

  #ask(order: Order, onProgress: (done: number) => void = () => undefined): Promise<unknown> {
    if (this.#over) return Promise.reject(this.#over);
    return new Promise((resolve, reject) => {
      this.#waiting = { onProgress, resolve, reject };
      this.#channel?.send(order);
    });
  }

  #hear(message: ExaminerMessage): void {
    if ("ready" in message) return this.#ready.resolve();
    const waiting = this.#waiting;
    if (!waiting) return;
    if ("progress" in message) return waiting.onProgress(message.progress);
    this.#waiting = undefined;
    if ("done" in message) waiting.resolve(message.done);
    else waiting.reject(new AyesError(message.failed.code, message.failed.message));
  }

  #end(error: AyesError): void {
    this.#over ??= error;
    this.#ready.resolve();
    this.#waiting?.reject(this.#over);
    this.#waiting = undefined;
  }
}

/** The examiners of one cluster, which end with it. */
export class Examiners {
  readonly #running = new Set<Examiner>();
  readonly #here: StartExaminer;
  #isClosed = false;

  /** `hasThreads`: whether the nodes on this machine run in threads of this process. */
  constructor(hasThreads: boolean) {
    this.#here = hasThreads ? examineThreads : examineHere;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Throws `closed` after `close`. */
  start(how: StartExaminer = this.#here): Examiner {
    if (this.#isClosed) throw new AyesError("closed");
    const examiner = new Examiner(how);
    this.#running.add(examiner);
    void examiner.ended.then(() => this.#running.delete(examiner));
    return examiner;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const examiner of this.#running) examiner.close();
    await Promise.all([...this.#running].map(({ ended }) => ended));
  }
}

/** A node's store, and why it cannot be opened, if so. */
export type Opened = { node: NodeId; problem: AyesError | undefined };

/**
 * Tries to open all stores of a folder that is not in use, each in a process of its own. Rejects when the description
 * of the cluster is damaged or of another version.
 */
export function storesThatOpen(folder: string): Promise<Opened[]> {
  return Promise.all(storedSpecsOf(folder).map(tryToOpen));
}

export async function tryToOpen(spec: NodeSpec): Promise<Opened> {
  const examiner = new Examiner();
  try {
    await examiner.ready;
    await examiner.open(targetOf(spec));
    return { node: spec.self, problem: undefined };
  } catch (error) {
    return { node: spec.self, problem: asAyesError(error) };
  } finally {
    examiner.close();
  }
}
