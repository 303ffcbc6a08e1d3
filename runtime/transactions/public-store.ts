/**
 * The view of a store that the application gets. It reports a failed commit as a result or as an exception, and warns about one that
 * the application overlooks. Each method calls the method of the same name in `store.ts` or `cluster-store.ts`.
 */

import type { Cluster } from "../api/cluster/cluster.js";
import type { Collection, CollectionName, Schema } from "../api/collections.js";
import { AyesError, causeOf, sentences } from "../api/errors.js";
import type { Files } from "../api/files.js";
import type { Folders } from "../api/folders.js";
import type { CloseOptions, Job, JobHandler, WorkOptions } from "../api/jobs.js";
import type { Result } from "../api/operations.js";
import type { Store } from "../api/store.js";
import type { FunctionResult } from "../api/transactions.js";
import type { UploadStorage } from "../api/uploads.js";
import { facadeOf, handedOut, handled, type Method, type Methods } from "../async/handled-promises.js";
import { isInside } from "../async/nesting.js";
import { copying, copyOfArgument, type Uncopied } from "../support/copied-arguments.js";
import { describe } from "../support/json-shape.js";
import { messageOf, propertyOf, tryOr } from "../support/thrown-values.js";
import { withCheckedCalls } from "../validation/call-forms.js";
import { ClusterStore } from "./cluster-store.js";
import { Overlooked } from "./overlooked-aborts.js";
import type { EngineStore } from "./store.js";

/** How a failed commit is reported: as a result, or as an exception. */
export type Aborts = "return" | "throw";

type Ended = Result | FunctionResult<unknown>;
/** The calls of a part that resolve with how a transaction ended. */
type CommitsOf<Part> = {
  [Name in keyof Part]: Part[Name] extends (...asked: never[]) => Promise<Result> ? Name : never;
}[keyof Part];

const OF_STORE: Record<
  CommitsOf<Store> | "transaction" | "update" | "clear" | "send" | "schedule" | "unschedule",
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
};
const OF_CLUSTER: Record<CommitsOf<Cluster>, true> = { ...OF_STORE, constrain: true, unconstrain: true };
const OF_COLLECTION: Record<CommitsOf<Collection<unknown>> | "update" | "clear", true> = {
  put: true,
  del: true,
  update: true,
  clear: true,
};
const OF_QUEUE = { send: true, trySend: true, sendMany: true, schedule: true, unschedule: true } as const;
const OF_FILES: Record<CommitsOf<Files>, true> = { write: true, delete: true, copy: true, rename: true };
const OF_FOLDERS: Record<CommitsOf<Folders>, true> = { undo: true };

/** Writes encode their values at the call, a `Source` takes over the content of a file, and a schema is no data. */
const UNCOPIED = {
  store: { put: [1, 2], transact: [0, 1], send: [1], schedule: [2], collection: [1], queue: [1] },
  collection: { put: [1] },
  queue: { send: [0], trySend: [0], sendMany: [0], notify: [2], schedule: [1] },
  files: { write: [1], stage: [0] },
  uploads: { write: [1] },
} satisfies Record<string, Uncopied>;

const ADVICE =
  'The application did not check this result. Check the `outcome` of every result, or pass { aborts: "throw" } to open, connect or join';

/** The parts of a cluster that commit nothing. */
const CLUSTER_PARTS = ["traffic", "tracing", "decisions", "turns", "nodes"] as const;

const stores = new WeakMap<Store, Store>();

/** The store behind a view. A server owns the arguments that it has received and reads every result, so it needs no view. */
export function storeBehind<Kind extends Store>(view: Kind): Kind {
  return (stores.get(view) ?? view) as Kind;
}

/** With `throw`, the result is a `ThrowingStore` or a `ThrowingCluster`. */
export async function publicStore(open: () => Promise<EngineStore>, aborts?: Aborts): Promise<Store> {
  const commits = new Commits(checkAborts(aborts));
  const store = await open();
  await store.jobs.sagas.commits.confirmLeftovers();
  const close = async (options?: unknown): Promise<void> => {
    await store.close(options as CloseOptions);
    commits.close();
  };
  const collection: Method = (name, schema) => {
    const made = store.collection(name as CollectionName, schema as Schema);
    return viewOf("collection", made, commits.of(made, OF_COLLECTION, `${name}.`), UNCOPIED.collection);
  };
  const work: Method = (queue, handler, options) =>
    store.work(queue as string, publicHandler(handler, commits), options as WorkOptions);
  const queue: Method = (name, schema) => {
    const made = store.queue(name as string, schema as Schema);
    const wrappers: Methods = {
      ...commits.of(made, OF_QUEUE, `queue ${name}: `),
      work: (handler, options) => made.work(publicHandler(handler, commits), options as WorkOptions),
      drain: (handler, options) => made.drain(publicHandler(handler, commits), options as WorkOptions),
    };
    return viewOf("queue", made, wrappers, UNCOPIED.queue);
  };
  const uploads: Method = (name, storage, settings) => {
    const made = store.uploads(name as string, storage as UploadStorage, settings as object);
    const wrappers: Methods = {
      keep: (key, options) => commits.watched("uploads.keep", made.keep(key as string, options as object)),
      replace: (before, after, options) =>
        commits.watched("uploads.replace", made.replace(before as string, after as string, options as object)),
      delete: (key, options) => commits.watched("uploads.delete", made.delete(key as string, options as object)),
    };
    return viewOf("uploads", made, wrappers, UNCOPIED.uploads);
  };
  const isCluster = store instanceof ClusterStore;
  const writes = isCluster ? commits.of(store, OF_CLUSTER) : commits.of(store, OF_STORE);
  const parts = {
    ...(isCluster && Object.fromEntries(CLUSTER_PARTS.map((name) => [name, viewOf(name, store[name])]))),
    doubt: viewOf("doubt", store.doubt),
    files: viewOf("files", store.files, commits.of(store.files, OF_FILES, "files."), UNCOPIED.files),
    folders: viewOf("folders", store.folders, commits.of(store.folders, OF_FOLDERS, "folders.")),
  };
  const wrappers = { ...writes, work, queue, uploads, collection, close, [Symbol.asyncDispose]: close };
  const view = Object.assign(viewOf("app", store, wrappers, UNCOPIED.store), parts);
  stores.set(view, store);
  return view;
}

function viewOf<Part extends object>(handle: string, part: Part, wrappers?: Methods, uncopied?: Uncopied): Part {
  return withCheckedCalls(handle, facadeOf(part, wrappers, handedOut, copying(uncopied)));
}

/** Anything but a function is passed on, so that the worker refuses it. */
function publicHandler(given: unknown, commits: Commits): JobHandler<unknown, unknown> {
  const handler = given as JobHandler<unknown, unknown>;
  return typeof given === "function" ? (job) => handler(withCheckedCalls("job", publicJob(job, commits))) : handler;
}

function publicJob(job: Job<unknown, unknown>, commits: Commits): Job<unknown, unknown> {
  const { id, data, attempt, sentAt, dueAt, undoing, retryAfter, fail, cancel } = job;
  return {
    id,
    data,
    attempt,
    sentAt,
    dueAt,
    retryAfter,
    fail,
    cancel,
    undoing,
    maxAttempts: job.maxAttempts,
    progress: (value) => handedOut(job.progress(value)),
    step: outside(job.step),
    call: outside(job.call),
    sleep: outside(job.sleep),
    waitFor: outside(job.waitFor),
    child: outside(job.child),
    transaction: (work: unknown, options?: unknown) => {
      const { transaction } = commits.of(job, { transaction: true }, "job.") as { transaction: Method };
      return handled(transaction(work, copyOfArgument(options)) as Promise<unknown>);
    },
    get signal() {
      return job.signal;
    },
  };
}

/** A step within a transaction function could neither commit nor suspend its job. */
function outside<Step extends (...args: never[]) => Promise<unknown>>(step: Step): Step {
  const refusal =
    "job.step(), job.call(), job.sleep(), job.waitFor() and job.child() cannot be nested in a transaction function or a step";
  return ((...args) =>
    handedOut(isInside() ? Promise.reject(new AyesError("invalid", refusal)) : step(...args))) as Step;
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

  /** Wraps these methods of a part, so that they report failed commits as the option `aborts` says. */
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

  /** For a call that reports every failure as a rejection. */
  watched(call: string, ending: Promise<void>): Promise<void> {
    const says = (error: unknown): string => `${call} failed, and its promise was never awaited: ${messageOf(error)}`;
    return this.#overlooked.promise(ending, () => undefined, says);
  }

  close(): void {
    this.#overlooked.close();
  }

  #hand(call: string, said: unknown, ending: Promise<Ended>): Promise<unknown> {
    // The first argument of a queue's call is the data of a job, which a warning must not show.
    const subject = call.startsWith("queue ") ? undefined : subjectIn(said);
    const about = (): string => `${call}${textOf(subject)}`;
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
function subjectIn(said: unknown): unknown {
  if (typeof said === "function") return undefined;
  const first = Array.isArray(said) ? propertyOf(said, "0") : undefined;
  return copyOfArgument(propertyOf(first, "key")) ?? propertyOf(first, "path") ?? said;
}

/** The call may have failed because its argument is not JSON, such as a bigint or an object with a cycle. */
function textOf(subject: unknown): string {
  return subject === undefined ? "" : tryOr("", () => ` ${JSON.stringify(subject)}`);
}
