/**
 * Gives a test its cluster, server or joined database. Calls get a generous deadline unless they name their own, because the
 * product's default of five seconds can expire on a busy machine. Most tests examine outcomes, so `aborts` defaults to `"return"` here.
 */

import { PATIENCE_MS, poll, until } from "../cli/terminal/polling.js";
import { DEFAULT_DEADLINE_MS } from "../runtime/api/limits.js";
import { Deadline } from "../runtime/async/deadline.js";
import { handled, type Method } from "../runtime/async/handled-promises.js";
import { outsideScope } from "../runtime/async/nesting.js";
import type {
  ConnectOptions,
  GroupOptions,
  NoStores,
  OpenOptions,
  ReturningCluster,
  ReturningStore,
  Stores,
} from "../runtime/client.js";
import * as product from "../runtime/client.js";
import type { ServeOptions, Serving } from "../runtime/server/http/server.js";
import { writerOf } from "../runtime/transactions/store.js";
import type { Write } from "../runtime/transactions/writes/write.js";

/** The options that the fixture adds. It is longer than the limit of `until`, so that a hanging test says what it waited for. */
export const GENEROUS = { deadlineMs: 2 * PATIENCE_MS };
/** Settings for a test that counts messages or aborts: no node repeats a message or inquires because another node is slow. */
export const NO_RESENDS = { resendAfterMs: PATIENCE_MS, inquireAfterMs: PATIENCE_MS };

/** For each method that has a deadline, the position of its options among the arguments. */
type Positions = Readonly<Record<string, number>>;
type Observed = Pick<ReturningCluster, "status">;

const OF_COLLECTION: Positions = { get: 1, scan: 1, put: 2, update: 2, del: 1, clear: 1 };
const OF_READS: Positions = { read: 1, snapshot: 1, keys: 1, scanAll: 1, count: 1 };
const OF_STORE: Positions = {
  ...OF_COLLECTION,
  ...OF_READS,
  transact: 1,
  transaction: 1,
  constrain: 2,
  unconstrain: 2,
};
const OF_FILES: Positions = { read: 1, stat: 1, list: 1, listAll: 1, write: 2, delete: 1, copy: 2, rename: 2 };
/** These calls have no deadline, and give a node two seconds to answer. The fixture tries each of them up to `TRIES` times. */
const ASKING_NODES = ["locks", "log", "repair"];
const MAKES_CALLS = ["collection", "queue", "uploads", "watch"];
const UNANSWERED = /^\w+ did not respond\b/;
const TRIES = 3;
const STARTING: readonly product.NodeState[] = ["starting", "catching-up", "down"];

type Given<Options, Joined> = Omit<Options, "aborts" | "stores"> & {
  aborts?: product.Aborts | undefined;
  stores?: Joined | undefined;
};
type Throwing<Options, Joined> = Given<Options, Joined> & { aborts: "throw" };
type Open = {
  <Joined extends Stores = NoStores>(options: Throwing<OpenOptions, Joined>): Promise<product.Cluster<Joined>>;
  <Joined extends Stores = NoStores>(options?: Given<OpenOptions, Joined>): Promise<ReturningCluster<Joined>>;
};
type Connect = {
  <Joined extends Stores = NoStores>(
    url: product.EtcdUrl,
    options: Throwing<ConnectOptions, Joined>,
  ): Promise<product.Store<Joined>>;
  <Joined extends Stores = NoStores>(
    url: product.EtcdUrl,
    options?: Given<ConnectOptions, Joined>,
  ): Promise<ReturningStore<Joined>>;
  <Joined extends Stores = NoStores>(
    url: string,
    options: Throwing<ConnectOptions, Joined>,
  ): Promise<product.Cluster<Joined>>;
  <Joined extends Stores = NoStores>(
    url: string,
    options?: Given<ConnectOptions, Joined>,
  ): Promise<ReturningCluster<Joined>>;
};
type Join = {
  <Joined extends Stores>(stores: Joined, options: Throwing<GroupOptions, never>): Promise<product.Store<Joined>>;
  <Joined extends Stores>(stores: Joined, options?: Given<GroupOptions, never>): Promise<ReturningStore<Joined>>;
};

/** A library whose `aborts` defaults to `"return"`: this one through the fixture, or an earlier release. */
export type Library = Omit<typeof product, "open" | "connect" | "join"> & { open: Open; connect: Connect; join: Join };
export type ReturningQueue<T = product.Value, Input = T, Run = product.JobTransactionCall> = product.Queue<
  T,
  Input,
  Run,
  unknown,
  "return"
>;

/** Tests of timeouts, and tests that need a call to give up during a fault, use these functions, which keep the product's deadlines. */
export const defaultDeadlines = {
  open: adapted(returning<Open>(product.open, 0), repeatUnanswered),
  connect: returning<Connect>(product.connect, 1),
  join: returning<Join>(product.join, 1),
};

/** Tests of the defaults use these functions, which add no option. */
export const withDefaults = { open: product.open, connect: product.connect, join: product.join };

export const library: Library = { ...product, ...defaultDeadlines };

export const open = generous(returning<Open>(product.open, 0));
export const connect = generous(defaultDeadlines.connect);
export const join = generous(defaultDeadlines.join);

/** Serves the cluster on a free port of the loopback interface. The server's calls have the deadlines of `cluster`. */
export async function serve(cluster: ReturningCluster, options: Partial<ServeOptions> = {}): Promise<Serving> {
  const server = await import("../runtime/server/http/server.js");
  return server.serve(cluster, { port: 0, chaos: false, ...options });
}

/** Asks until every running node has answered. A node that stalls for two seconds is shown without details, or as `silent`. */
export function answeredStatus(cluster: Observed): Promise<product.Status> {
  return poll(() => cluster.status(), hasAllAnswers);
}

/**
 * Resolves when every replica has answered, and has applied or discarded every write for which it has voted. A commit resolves before
 * that. Nodes that will not start again by themselves do not count.
 */
export function settled(cluster: Observed): Promise<void> {
  return until("every replica has answered and applied its writes", async () => {
    const status = await cluster.status();
    const isBusy = status.nodes.some(({ state, details }) => STARTING.includes(state) || details?.locks);
    return hasAllAnswers(status) && !isBusy && status.inDoubt.length === 0;
  });
}

/** Puts a value, and crashes the coordinator after its decision. The caller then stops waiting, so the put needs no short deadline. */
export async function leftInDoubt(cluster: ReturningCluster, key: product.Key, value: number): Promise<product.Result> {
  await cluster.crash("c1", { at: "after-decision", restart: false });
  return givenUpWhen(
    () => isHeld(cluster, "c1"),
    (options) => cluster.put(key, value, options),
  );
}

/** Lets a call wait until it has reached a step, and then cancels it. A short deadline could expire before that step. */
export async function givenUpWhen<T>(
  hasReached: () => boolean | Promise<boolean>,
  call: (options: { deadlineMs: number; signal: AbortSignal }) => Promise<T>,
): Promise<T> {
  const cancel = new AbortController();
  const reached = until("the call has reached its step", hasReached).finally(() => cancel.abort());
  const [result] = await Promise.all([call({ ...GENEROUS, signal: cancel.signal }), reached]);
  return result;
}

/** Runs a call as if another request of the application had made it, although a transaction function is running. */
export const meanwhile = outsideScope;

/** Whether the node has crashed and stays down. */
export async function isHeld(cluster: Observed, node: string): Promise<boolean> {
  return (await cluster.status()).nodes.some(({ id, state }) => id === node && state === "held");
}

function hasAllAnswers({ nodes }: product.Status): boolean {
  return nodes.every(({ state, details }) => state !== "silent" && (state !== "up" || details !== undefined));
}

/** Wraps `open`, `connect` or `join`. Tests of upgrades also pass the functions of a released library. */
export function generous<Opening extends (...args: never[]) => Promise<object>>(opening: Opening): Opening {
  return adapted(opening, (store) => generousStore(store as ReturningCluster));
}

/** `position` is that of the options. Invalid options reach the product unchanged, so that it refuses them. */
function returning<Opening>(opening: (...args: never[]) => unknown, position: number): Opening {
  return ((...args: unknown[]) => {
    const options = (args[position] ?? {}) as { aborts?: unknown };
    if (options.constructor === Object && options.aborts === undefined)
      args[position] = { ...options, aborts: "return" };
    return handled((opening(...(args as never[])) as Promise<object>).then(awaitableLater));
  }) as Opening;
}

/** Tests begin a call, cause a fault, and only then await the call. Its rejection must not count as unhandled meanwhile. */
function awaitableLater(owner: object): object {
  for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
    if (typeof value === "object" && value !== null) awaitableLater(value);
    if (typeof value !== "function") continue;
    wrap(owner, name, (call, args) => {
      const answer = call(...args);
      if (answer instanceof Promise) return handled(answer);
      return MAKES_CALLS.includes(name) ? awaitableLater(answer as object) : answer;
    });
  }
  return owner;
}

function adapted<Opening extends (...args: never[]) => Promise<object>>(
  opening: Opening,
  adapt: (store: object) => object,
): Opening {
  return ((...args) => handled(opening(...args).then(adapt))) as Opening;
}

function generousStore(store: ReturningCluster): object {
  repeatUnanswered(store);
  extendDeadlines(store, OF_STORE);
  extendDeadlines(store.files, OF_FILES);
  extendServedDeadlines(store);
  wrap(store, "collection", (call, args) => extendDeadlines(call(...args) as object, OF_COLLECTION));
  wrap(store, "work", (call, [queue, handler, ...rest]) => call(queue, generousHandler(handler), ...rest));
  wrap(store, "queue", (call, args) => generousQueue(call(...args) as object));
  return store;
}

/** A server hands its writes to the writer of the store, with their sender. An earlier release has no writer. */
function extendServedDeadlines(store: ReturningCluster): void {
  wrap(writerOf(store) ?? {}, "write", (call, [write, ...rest]) => {
    const { sender, deadline } = write as Write;
    if (sender === undefined || deadline.withinMs !== DEFAULT_DEADLINE_MS) return call(write, ...rest);
    return call({ ...(write as Write), deadline: new Deadline(GENEROUS.deadlineMs) }, ...rest);
  });
}

function repeatUnanswered(store: object): object {
  const repeat = async (call: () => unknown, triesLeft: number): Promise<unknown> => {
    try {
      return await call();
    } catch (error) {
      if (triesLeft === 1 || !UNANSWERED.test(Object(error).message)) throw error;
      return repeat(call, triesLeft - 1);
    }
  };
  for (const name of ASKING_NODES) wrap(store, name, (call, args) => handled(repeat(() => call(...args), TRIES)));
  return store;
}

function generousQueue(queue: object): object {
  for (const name of ["work", "drain"])
    wrap(queue, name, (call, [handler, ...rest]) => call(generousHandler(handler), ...rest));
  return extendDeadlines(queue, { result: 1 });
}

function generousHandler(handler: unknown): unknown {
  if (typeof handler !== "function") return handler;
  // A saga notes the source text of its handler.
  return Object.assign((job: object) => handler(extendDeadlines(job, { transaction: 1 })), {
    toString: () => String(handler),
  });
}

function extendDeadlines(owner: object, positions: Positions): object {
  for (const [name, position] of Object.entries(positions)) {
    wrap(owner, name, (call, args) => {
      // In `keys(prefix, limit)`, the second argument is a number.
      if (name === "keys" && args[0]?.constructor !== Object) return call(...args);
      const options = args[position] === undefined ? {} : (args[position] as { deadlineMs?: unknown } | null);
      // Invalid options reach the product unchanged, so that it refuses them.
      if (options?.constructor === Object && options.deadlineMs === undefined)
        args[position] = { ...options, ...GENEROUS };
      return call(...args);
    });
  }
  return owner;
}

function wrap(owner: object, name: string, around: (call: Method, args: unknown[]) => unknown): void {
  const method = (owner as Record<string, Method | undefined>)[name];
  if (method) Object.assign(owner, { [name]: (...args: unknown[]) => around(method.bind(owner), args) });
}
