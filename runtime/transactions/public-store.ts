/**
 * Hands a cluster to a program, with failed commits as results or as exceptions, and a warning for those that it
 * overlooks.
 */

import type { Cluster } from "../api/cluster/cluster.js";
import type { Collection, CollectionName, Schema } from "../api/collections.js";
import { AyesError, causeOf, sentences } from "../api/errors.js";
import type { Files } from "../api/files.js";
import type { Folders } from "../api/folders.js";
import type { Job, JobHandler, WorkOptions } from "../api/jobs.js";
import type { Result, Value } from "../api/operations.js";
import type { Store } from "../api/store.js";
import type { FunctionResult } from "../api/transactions.js";
import { withSignals } from "../async/abort-signals.js";
import { facadeOf, handled, type Method, type Methods } from "../async/handled-promises.js";
import { describe } from "../support/json-shape.js";
import { messageOf } from "../support/thrown-values.js";
import { withPlainWrites } from "./contention/write-order.js";
import { Overlooked } from "./overlooked-aborts.js";
import type { Verbs } from "./store.js";

/** How a failed commit is reported: as a result, or as an exception. */
export type Aborts = "return" | "throw";

type Ended = Result | FunctionResult<unknown>;
/** The calls of a part that resolve with how a transaction ended. */
type CommitsOf<Part> = {
  [Name in keyof Part]: Part[Name] extends (...asked: never[]) => Promise<Result> ? Name : never;
}[keyof Part];

const OF_CLUSTER: Record<
  CommitsOf<Cluster> | "transaction" | "update" | "clear" | "send" | "schedule" | "unschedule",
  true
> = {
  put: true,
  del: true,
  transact: true,
  transaction: true,
  update: true,
  clear: true,
  send: true,
  schedule: true,
  unschedule: true,
  constrain: true,
  unconstrain: true,
};
const OF_COLLECTION: Record<CommitsOf<Collection<unknown>> | "update" | "clear", true> = {
  put: true,
  del: true,
  update: true,
  clear: true,
};
const OF_FILES: Record<CommitsOf<Files>, true> = { write: true, delete: true, copy: true, rename: true };
const OF_FOLDERS: Record<CommitsOf<Folders>, true> = { undo: true };

const ADVICE =
  'The application did not check this result. Check the `outcome` of every result, or pass { aborts: "throw" } to open, connect or join';

/** Parts of a cluster without commits. */
const PARTS = ["traffic", "tracing", "doubt", "decisions", "turns", "keeping", "nodes"] as const;

/** Opens a cluster and wraps it for the program. With `throw` it is a `ThrowingCluster`. */
export async function handOut<Of extends Store>(open: () => Promise<Of>, aborts?: Aborts): Promise<Of> {
  const commits = new Commits(checkAborts(aborts));
  // A store lacks some of its parts.
  const cluster = withSignals(withPlainWrites((await open()) as Store as Cluster));
  const closeStore = async (): Promise<void> => {
    await cluster.close();
    commits.close();
  };
  const { jobs } = cluster as Partial<Pick<Verbs, "jobs">>;
  const close = (): Promise<void> => (jobs ? jobs.close(closeStore) : closeStore());
  const collection = (name: unknown, schema: unknown) => {
    const made = cluster.collection(name as CollectionName, schema as Schema);
    return facadeOf(made, commits.of(made, OF_COLLECTION, `${name}.`));
  };
  const work: Method = (queue, handler, options) => {
    const handle = handler as JobHandler<Value, unknown>;
    const own = (job: Job<Value, unknown>): unknown => {
      const { transaction } = commits.of(job, { transaction: true }, "job.") as { transaction: Method };
      const guarded: Method = (...asked) => handled(transaction(...asked) as Promise<unknown>);
      return handle(Object.assign(job, { transaction: guarded }));
    };
    return cluster.work(queue as string, typeof handler === "function" ? own : handle, options as WorkOptions);
  };
  const own = { ...commits.of(cluster, OF_CLUSTER), work, collection, close, [Symbol.asyncDispose]: close };
  const handed: Store = Object.assign(
    facadeOf(cluster, own),
    Object.fromEntries(PARTS.flatMap((name) => (cluster[name] ? [[name, facadeOf(cluster[name])]] : []))),
    { files: facadeOf(cluster.files, commits.of(cluster.files, OF_FILES, "files.")) },
    { folders: facadeOf(cluster.folders, commits.of(cluster.folders, OF_FOLDERS, "folders.")) },
  );
  return handed as Of;
}

function checkAborts(aborts: unknown = "return"): Aborts {
  if (aborts === "return" || aborts === "throw") return aborts;
  throw new AyesError("invalid", `aborts must be "return" or "throw", not ${describe(aborts)}`);
}

class Commits {
  readonly #aborts: Aborts;
  readonly #overlooked = new Overlooked();

  constructor(aborts: Aborts) {
    this.#aborts = aborts;
  }

  /** Wraps these methods of a part, so that they report failed commits as the program wants it. */
  of<Part, Name extends keyof Part & string>(part: Part, names: Record<Name, true>, prefix = ""): Methods {
    const methods = Object.keys(names).map((name): [string, Method] => {
      const method = part[name as Name] as Method;
      return [
        name,
        (...asked) => this.#hand(prefix + name, asked[0], Reflect.apply(method, part, asked) as Promise<Ended>),
      ];
    });
    return Object.fromEntries(methods);
  }

  close(): void {
    this.#overlooked.close();
  }

  #hand(call: string, said: unknown, ending: Promise<Ended>): Promise<unknown> {
    const about = () => `${call}${subjectIn(said)}`;
    const read = (result: Ended) => this.#answerOf(result, about);
    const says = (error: unknown): string =>
      `${about()} failed, and its promise was never awaited: ${messageOf(error)}`;
    return this.#overlooked.promise(ending, read, says);
  }

  #answerOf(result: Ended, about: () => string): unknown {
    if (result.outcome !== "committed") {
      if (this.#aborts === "throw") throw AyesError.ofResult(result);
      const says = result.outcome === "aborted" ? "was aborted" : "has an unknown outcome";
      return this.#overlooked.result(result, () => sentences(`${about()} ${says}: ${causeOf(result.why)}`, ADVICE));
    }
    if (this.#aborts === "return") return result;
    if ("attempts" in result) return result.value;
    const { outcome: _, ...committed } = result;
    return committed;
  }
}

/** The key or path that a call begins with, or that of its first operation. */
function subjectIn(said: unknown): string {
  if (typeof said === "function") return "";
  try {
    const [first] = Array.isArray(said) ? said : [];
    const { key, path } = Object(first) as { key?: unknown; path?: unknown };
    return ` ${JSON.stringify(key ?? path ?? said)}`;
  } catch {
    // The call may have failed because its argument is not JSON, such as a bigint or an object with a cycle.
    return "";
  }
}
