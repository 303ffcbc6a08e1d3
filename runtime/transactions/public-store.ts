/**
 * The view of a store that the application gets. It reports a failed commit as an exception or as a result, and refuses writes inside
 * a transaction function. Each method calls the method of the same name in `store.ts` or `cluster-store.ts`.
 */

import type { Aborts } from "../api/aborts.js";
import type { ReturningCluster } from "../api/cluster/cluster.js";
import type { Collection, CollectionName, Schema } from "../api/collections.js";
import { AyesError } from "../api/errors.js";
import type { Files } from "../api/files.js";
import type { Folders } from "../api/folders.js";
import type { Job, JobHandler, WorkOptions } from "../api/jobs.js";
import type { Result } from "../api/operations.js";
import type { Rules } from "../api/option-rules.js";
import type { ReturningStore } from "../api/store.js";
import type { FunctionResult } from "../api/transactions.js";
import type { UploadStorage } from "../api/uploads.js";
import { accountedFor, facadeOf, handedOut, type Method, type Methods } from "../async/handled-promises.js";
import { isInside } from "../async/nesting.js";
import { copying, copyOfArgument, type Uncopied } from "../support/copied-arguments.js";
import { withCheckedCalls } from "../validation/call-forms.js";
import { requireOptions } from "../validation/options.js";
import { ClusterStore } from "./cluster-store.js";
import { enclosingAttempt, outerWriteRefusal } from "./outer-calls.js";
import { type EngineStore, writerOf } from "./store.js";

type Ended = Result | FunctionResult<unknown>;
/** The calls of a part that resolve with how a transaction ended. `true` marks those that always commit by themselves. */
type Commits<Part, Others extends keyof Part = never> = Record<
  | { [Name in keyof Part]: Part[Name] extends (...asked: never[]) => Promise<Result> ? Name : never }[keyof Part]
  | Others,
  boolean
>;

const OF_STORE: Commits<
  Omit<ReturningStore, "outside">,
  "transaction" | "update" | "clear" | "send" | "schedule" | "unschedule"
> = {
  put: true,
  del: true,
  transact: true,
  transaction: false,
  update: true,
  clear: true,
  send: false,
  schedule: false,
  unschedule: false,
};
const OF_CLUSTER: Commits<Omit<ReturningCluster, "outside">> = { ...OF_STORE, constrain: true, unconstrain: true };
const OF_COLLECTION: Commits<Collection<unknown>, "update" | "clear"> = {
  put: true,
  del: true,
  update: true,
  clear: true,
};
const OF_QUEUE = { send: false, trySend: false, sendMany: false, schedule: false, unschedule: false };
const OF_FILES: Commits<Files> = { write: true, delete: true, copy: true, rename: true };
const OF_FOLDERS: Commits<Folders> = { undo: true };
/** The other writes for which `close` waits. */
const WRITES_OF_QUEUE = ["notify", "cancel", "retry", "remove", "pause", "resume"];
const WRITES_OF_UPLOADS = ["write", "reserve", "keep", "delete", "replace", "discard"];

/** Writes encode their values at the call, a `Source` takes over the content of a file, and a schema is no data. */
const UNCOPIED = {
  store: { put: [1, 2], transact: [0, 1], send: [1], schedule: [2], collection: [1], queue: [1] },
  collection: { put: [1] },
  queue: { send: [0], trySend: [0], sendMany: [0], notify: [2], schedule: [1] },
  files: { write: [1], stage: [0] },
  uploads: { write: [1] },
} satisfies Record<string, Uncopied>;

/** The parts of a cluster that commit nothing. */
const CLUSTER_PARTS = ["traffic", "tracing", "decisions", "turns", "nodes"] as const;

const stores = new WeakMap<object, EngineStore>();

/** The store behind a view. A server owns the arguments that it has received and reads every result, so it needs no view. */
export function storeBehind<Kind extends ReturningStore>(view: Kind): Kind {
  return (stores.get(view) ?? view) as Kind;
}

/** Makes each later write of the store a transaction of its own. */
export function withoutBatches<Kind extends ReturningStore>(view: Kind): Kind {
  writerOf(storeBehind(view)).formsBatches = false;
  return view;
}

/** Checks the options of `call`, and opens a store with all but `aborts`. */
export function publicStore<Options extends { aborts?: Aborts | undefined }>(
  call: string,
  given: Options,
  rules: Rules,
  open: (options: Omit<Options, "aborts">) => Promise<EngineStore>,
): Promise<object> {
  const opening = async (): Promise<object> => {
    requireOptions(call, given, rules);
    const { aborts, ...options } = { ...given };
    const store = await open(options);
    await store.jobs.sagas.commits.confirmLeftovers();
    return storeView(store, aborts ?? "throw");
  };
  return handedOut(opening());
}

function storeView(store: EngineStore, aborts: Aborts): object {
  const { openCalls } = store;
  const viewOf = <Part extends object>(handle: string, part: Part, wrappers?: Methods, uncopied?: Uncopied): Part =>
    withCheckedCalls(handle, facadeOf(part, wrappers, handedOut, copying(uncopied)), openCalls);
  const commits = (handle: string, part: object, names: Record<string, boolean>): Methods =>
    commitsOf(store, aborts, handle, part, names);
  const collection: Method = (name, schema) => {
    const made = store.collection(name as CollectionName, schema as Schema);
    return viewOf("collection", made, commits("collection", made, OF_COLLECTION), UNCOPIED.collection);
  };
  const work: Method = (queue, handler, options) =>
    store.work(queue as string, publicHandler(handler, aborts), options as WorkOptions);
  const queue: Method = (name, schema) => {
    const made = store.queue(name as string, schema as Schema);
    const wrappers: Methods = {
      ...commits("queue", made, OF_QUEUE),
      ...tracked(store, made, WRITES_OF_QUEUE),
      work: (handler, options) => made.work(publicHandler(handler, aborts), options as WorkOptions),
      drain: (handler, options) => made.drain(publicHandler(handler, aborts), options as WorkOptions),
    };
    return viewOf("queue", made, wrappers, UNCOPIED.queue);
  };
  const uploads: Method = (name, storage, settings) => {
    const made = store.uploads(name as string, storage as UploadStorage, settings as object);
    return viewOf("uploads", made, tracked(store, made, WRITES_OF_UPLOADS), UNCOPIED.uploads);
  };
  const isCluster = store instanceof ClusterStore;
  const parts = {
    ...(isCluster && Object.fromEntries(CLUSTER_PARTS.map((name) => [name, viewOf(name, store[name])]))),
    doubt: viewOf("doubt", store.doubt),
    files: viewOf("files", store.files, commits("files", store.files, OF_FILES), UNCOPIED.files),
    folders: viewOf("folders", store.folders, commits("folders", store.folders, OF_FOLDERS)),
  };
  const wrappers = { ...commits("app", store, isCluster ? OF_CLUSTER : OF_STORE), work, queue, uploads, collection };
  // A view would replace the promise or the iterator that the work returns.
  const direct = withCheckedCalls("app", { outside: store.outside });
  const view = Object.assign(viewOf("app", store, wrappers, UNCOPIED.store), parts, direct);
  stores.set(view, store);
  return view;
}

function commitsOf(
  store: EngineStore,
  aborts: Aborts,
  handle: string,
  part: object,
  names: Record<string, boolean>,
): Methods {
  const report = aborts === "return" ? undefined : committedValue;
  const methods = Object.entries(names).map(([name, commitsAlone]): [string, Method] => [
    name,
    (...asked) =>
      commitsAlone && enclosingAttempt(store)
        ? Promise.reject(outerWriteRefusal(`${handle}.${name}`))
        : store.openCalls.track(
            Reflect.apply((part as Methods)[name] as Method, part, asked) as Promise<Ended>,
            report,
          ),
  ]);
  return Object.fromEntries(methods);
}

function tracked({ openCalls }: EngineStore, part: object, names: readonly string[]): Methods {
  const methods = names.map((name): [string, Method] => [
    name,
    (...asked) => openCalls.track(Reflect.apply((part as Methods)[name] as Method, part, asked) as Promise<unknown>),
  ]);
  return Object.fromEntries(methods);
}

function reported(ending: Promise<Ended>, aborts: Aborts): Promise<unknown> {
  return aborts === "return" ? ending : ending.then(committedValue);
}

function committedValue(result: Ended): unknown {
  if (result.outcome !== "committed") throw AyesError.ofResult(result);
  return "attempts" in result ? result.value : result;
}

/** Anything but a function is passed on, so that the worker refuses it. */
function publicHandler(given: unknown, aborts: Aborts): JobHandler<unknown, unknown> {
  const handler = given as JobHandler<unknown, unknown>;
  if (typeof given !== "function") return handler;
  const wrapper: typeof handler = (job) => handler(withCheckedCalls("job", publicJob(job, aborts)));
  // A saga notes the source text of the application's handler.
  return Object.assign(wrapper, { toString: () => String(handler) });
}

/** A step or transaction that fails also fails the job's attempt, whether or not the handler has awaited it. */
function publicJob(job: Job<unknown, unknown>, aborts: Aborts): Job<unknown, unknown> {
  const { id, data, attempt, sentAt, dueAt, undoing, retryAfter, fail, cancel } = job;
  const transaction = job.transaction as (work: unknown, options: unknown) => Promise<Ended>;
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
    transaction: (work: unknown, options?: unknown) =>
      accountedFor(reported(transaction.call(job, work, copyOfArgument(options)), aborts)),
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
    isInside() ? Promise.reject(new AyesError("invalid", refusal)) : accountedFor(step(...args))) as Step;
}
