/**
 * The table of calls: the role that each call of a cluster needs, its arguments, and how long it may take. Restricted
 * clusters and both ends of a link are made from it. A new call of `Cluster` or of one of its parts does not compile
 * without a row.
 */

import type { ReturningCluster } from "../../api/cluster/cluster.js";
import { LIMITS } from "../../api/limits.js";
import type { Key } from "../../api/operations.js";
import { type Grant, includes, type Role } from "./roles.js";

/** Members of a cluster that are made of its calls, or concern only the program that has it. */
type Made =
  | ("get" | "read" | "scan" | "scanAll" | "watch" | "put" | "del" | "clear" | "update" | "transaction" | "files")
  | ("queue" | "send" | "work" | "schedule" | "unschedule" | "uploads" | "outside")
  | ("backup" | "collection" | "dashboard" | "share" | "close" | typeof Symbol.asyncDispose);
type Part = "traffic" | "folders" | "tracing" | "doubt" | "decisions" | "turns" | "nodes";

/** The calls of a cluster and of its parts that are one question and one answer. */
export type Parts = Pick<ReturningCluster, "traffic" | "folders" | "doubt" | "decisions" | "turns" | "nodes"> & {
  cluster: Omit<ReturningCluster, Made | Part | "keys"> & {
    /** The first keys with a prefix. */
    keys(prefix?: Key, limit?: number): Promise<Key[]>;
  };
  tracing: Pick<ReturningCluster["tracing"], "trace" | "traces">;
  /** A backup as it crosses a connection: piece by piece, with an empty one at the end. */
  backups: { open(): Promise<string>; read(id: string): Promise<Uint8Array>; close(id: string): Promise<void> };
  jobs: JobCalls;
};

/** The client chooses the number, and uses it for no other subscription. */
export type Subscription = [number: number, queue: string];

/** The calls by which a client uses the dispatcher of its server. A link passes the orders, claims and events on without reading them. */
export type JobCalls<Order = unknown, Claim = unknown, Event = unknown> = {
  claim(order: Order, subscription: number | undefined): Promise<Claim>;
  /** Replaces all subscriptions of the connection. */
  subscribe(subscriptions: readonly Subscription[]): Promise<void>;
  /** Waits a few seconds for events. Resolves with null if `subscribe` has not been called on this connection. */
  poll(): Promise<[subscription: number, events: Event[]][] | null>;
};

/** Rights that a call requires. */
type Need = {
  role: Role;
  /** A token for some prefixes may make it too, and then sees only what is about them. */
  scoped?: true;
  /** Only where faults are allowed. */
  chaos?: true;
};

type CallRow = Need & {
  /** The part that answers it, unless it is the cluster itself. */
  part?: keyof Parts;
  /** Its name there, unless it is the same. */
  name?: string;
  /** The kinds of its arguments: `remote/arguments.ts` checks them. The cluster checks what is `any`. */
  takes: readonly string[];
  /** How long a caller waits, in milliseconds, unless as long as for most; `asked` stands in its options. */
  deadlineMs?: number | "asked";
};

/** Rows for all calls of a part, whose names end with a word of their own on a connection. */
type RowsOf<P extends keyof Parts, End extends string = ""> = {
  [Name in keyof Parts[P] & string as `${Name}${End}`]: CallRow & { part: P } & (End extends ""
      ? unknown
      : { name: Name });
};
type Table = { [Name in keyof Parts["cluster"]]: CallRow } & RowsOf<"traffic"> &
  RowsOf<"backups", "Backup"> &
  RowsOf<"jobs", "Jobs"> &
  RowsOf<"folders", "Folder"> &
  RowsOf<"tracing"> &
  RowsOf<"doubt", "Doubt"> &
  RowsOf<"decisions"> &
  RowsOf<"turns", "Turn"> &
  RowsOf<"nodes", "Node"> & { observe: Need; record: Need };

const READ = { role: "reader", scoped: true } as const;
/** Names keys in too many places for a part of them to be hidden. */
const READ_ALL = { role: "reader" } as const;
const WRITE = { role: "client", scoped: true } as const;
const CLIENT = { role: "client" } as const;
/** Concerns all users of the cluster, reads or writes all data of a node, or names folders of the computer. */
const RULE = { role: "admin" } as const;
const FAULT = { role: "admin", chaos: true } as const;

/** A node that starts reads its whole log first. */
const LOG_MS = 30_000;
/** A slow disk takes this long for 16 GiB. */
const DISK_MS = 10 * 60_000;
/** All data of a node are read, and perhaps written again. */
const STORE_MS = 6 * 60 * 60_000;

/** By the name that a call has on a connection. */
export const CALLS = {
  snapshot: { ...READ, takes: ["snapshot", "snapshotOptions", "short"], deadlineMs: "asked" },
  count: { ...READ, takes: ["prefix?", "readOptions"], deadlineMs: "asked" },
  transact: { ...WRITE, takes: ["operations", "transactOptions"], deadlineMs: "asked" },
  changes: { ...READ, takes: ["changesQuery"], deadlineMs: "asked" },
  outcome: { ...READ, takes: ["id"] },
  status: { ...READ, takes: ["any"] },
  metrics: { ...READ_ALL, takes: [] },
  keys: { ...READ, takes: ["prefix?", "limit"] },
  locks: { ...READ, takes: [] },
  log: { ...READ_ALL, takes: ["node", "limit"] },
  crash: { ...FAULT, takes: ["node", "crashPlan"], deadlineMs: LOG_MS },
  pause: { ...FAULT, takes: ["node"], deadlineMs: LOG_MS },
  resume: { ...FAULT, takes: ["node"], deadlineMs: LOG_MS },
  cut: { ...FAULT, takes: ["node", "node", "any"], deadlineMs: LOG_MS },
  delay: { ...FAULT, takes: ["node", "node", "any"], deadlineMs: LOG_MS },
  restart: { ...RULE, takes: ["node"], deadlineMs: LOG_MS },
  validate: { ...RULE, takes: ["node", "rule"], deadlineMs: LOG_MS },
  validator: { ...READ_ALL, takes: ["node"] },
  ballots: { ...READ_ALL, takes: ["node?"] },
  // Its caller could let pass what he has proposed himself.
  castVote: { ...RULE, takes: ["any", "any", "any", "any"] },
  step: { ...FAULT, takes: ["any"] },
  held: { ...FAULT, takes: [] },
  release: { ...FAULT, takes: ["any"] },
  drop: { ...FAULT, takes: ["any"] },
  advance: { ...FAULT, takes: ["any"] },
  constraints: { ...READ, takes: [] },
  constrain: { ...RULE, takes: ["prefix", "constraintRules", "changeOptions"], deadlineMs: "asked" },
  unconstrain: { ...RULE, takes: ["prefix", "constraintKinds?", "changeOptions"], deadlineMs: "asked" },
  repair: { ...RULE, takes: ["node", "repairOptions"], deadlineMs: STORE_MS },
  verify: { ...RULE, takes: [], deadlineMs: STORE_MS },

  beginUpload: { ...WRITE, part: "traffic", takes: ["any"] },
  upload: { ...WRITE, part: "traffic", takes: ["id", "any"], deadlineMs: DISK_MS },
  endUpload: { ...WRITE, part: "traffic", takes: ["id", "any"], deadlineMs: DISK_MS },
  dropUpload: { ...WRITE, part: "traffic", takes: ["id"] },
  openFile: { ...READ, part: "traffic", takes: ["any", "readOptions"], deadlineMs: "asked" },
  readFile: { ...READ, part: "traffic", takes: ["id", "any"], deadlineMs: DISK_MS },
  closeFile: { ...READ, part: "traffic", takes: ["id"] },

  openBackup: { ...RULE, part: "backups", name: "open", takes: [] },
  readBackup: { ...RULE, part: "backups", name: "read", takes: ["any"], deadlineMs: DISK_MS },
  closeBackup: { ...RULE, part: "backups", name: "close", takes: ["any"] },
  compact: { ...RULE, takes: ["node?"], deadlineMs: STORE_MS },

  attachFolder: { ...RULE, part: "folders", name: "attach", takes: ["any", "folder"], deadlineMs: DISK_MS },
  detachFolder: { ...RULE, part: "folders", name: "detach", takes: ["any"], deadlineMs: DISK_MS },
  listFolder: { ...RULE, part: "folders", name: "list", takes: [] },
  undoFolder: { ...RULE, part: "folders", name: "undo", takes: ["any"], deadlineMs: DISK_MS },

  trace: { ...READ_ALL, part: "tracing", takes: ["id"] },
  traces: { ...READ_ALL, part: "tracing", takes: ["traceQuery"] },
  // These two cross no link: the program that has the cluster open is called as it happens.
  observe: READ_ALL,
  record: RULE,

  listDoubt: { ...READ_ALL, part: "doubt", name: "list", takes: [] },
  resolveDoubt: { ...RULE, part: "doubt", name: "resolve", takes: ["id", "any", "resolveOptions"] },
  forgetDoubt: { ...RULE, part: "doubt", name: "forget", takes: ["id"] },

  // A program that joins stores coordinates them: for that it must be able to rule out any transaction.
  foresee: { ...CLIENT, part: "decisions", takes: ["operations", "transactOptions"], deadlineMs: "asked" },
  withdraw: { ...CLIENT, part: "decisions", takes: ["id"] },
  verdict: { ...CLIENT, part: "decisions", takes: ["id"] },
  decisions: { ...CLIENT, part: "decisions", takes: [] },
  forget: { ...CLIENT, part: "decisions", takes: ["any"] },
  report: { ...CLIENT, part: "decisions", takes: ["any"] },
  promised: { ...CLIENT, part: "decisions", takes: ["id"], deadlineMs: LIMITS.deadlineMs },
  settle: { ...CLIENT, part: "decisions", takes: ["id", "any", "any"] },
  tell: { ...CLIENT, part: "decisions", takes: ["id", "any"] },

  // A turn locks nothing, and names no value.
  takeTurn: { ...CLIENT, part: "turns", name: "take", takes: ["any", "any", "any"], deadlineMs: LIMITS.deadlineMs },
  reserveTurn: { ...CLIENT, part: "turns", name: "reserve", takes: ["any", "any"] },
  endTurn: { ...CLIENT, part: "turns", name: "end", takes: ["any"] },

  claimJobs: { ...CLIENT, part: "jobs", name: "claim", takes: ["any", "any"] },
  subscribeJobs: { ...CLIENT, part: "jobs", name: "subscribe", takes: ["any"] },
  pollJobs: { ...CLIENT, part: "jobs", name: "poll", takes: [] },

  addNode: { ...RULE, part: "nodes", name: "add", takes: ["node?", "replaceOptions"], deadlineMs: STORE_MS },
  removeNode: { ...RULE, part: "nodes", name: "remove", takes: ["node"], deadlineMs: STORE_MS },
  replaceNode: { ...RULE, part: "nodes", name: "replace", takes: ["node", "replaceOptions"], deadlineMs: STORE_MS },
} as const satisfies Table;

export type Call = keyof typeof CALLS;
/** A call that crosses a link. */
export type Method = Exclude<Call, "observe" | "record">;
export type ArgumentKind = (typeof CALLS)[Method]["takes"][number];
/** The calls that a token for some prefixes may make. */
export type ScopedCall = { [Name in Call]: (typeof CALLS)[Name] extends { scoped: true } ? Name : never }[Call];

export const METHODS = Object.keys(CALLS).filter((call) => "takes" in CALLS[call as Call]) as Method[];

export function rowOf(method: Method): CallRow {
  return CALLS[method];
}

type Answer = (...args: unknown[]) => Promise<unknown>;
/** Parts with the calls that are made of them; a token for some prefixes makes only some. */
type Answering = { readonly [P in keyof Parts]?: Partial<Parts[P]> };

/** Has the part that a call belongs to answer it. */
export function perform(parts: Answering, method: Method, args: readonly unknown[]): Promise<unknown> {
  const { part = "cluster", name = method } = rowOf(method);
  const owner = parts[part] as object;
  return Reflect.apply(Reflect.get(owner, name) as Answer, owner, args);
}

/** A cluster taken apart for `perform`. */
export function partsOf(cluster: ReturningCluster): Omit<Parts, "backups" | "jobs"> {
  const { traffic, folders, tracing, doubt, decisions, turns, nodes } = cluster;
  return { cluster, traffic, folders, tracing, doubt, decisions, turns, nodes };
}

/** Parts whose calls are all answered by one function. */
export function partsFrom(answer: (method: Method, args: unknown[]) => Promise<unknown>): Parts {
  const parts: Partial<Record<keyof Parts, object>> = {};
  for (const method of METHODS) {
    const { part = "cluster", name = method } = rowOf(method);
    parts[part] = { ...parts[part], [name]: (...args: unknown[]) => answer(method, args) };
  }
  return parts as Parts;
}

/** Grant of a caller, and whether its cluster allows faults. */
export type Rights = { grant: Grant; chaos: boolean };

/** Returns what a caller lacks for a call, if anything. The dashboard uses it too, so nothing here may need Node. */
export function lackFor({ grant, chaos }: Rights, call: Call): "chaos" | "role" | "keys" | undefined {
  const need: Need = CALLS[call];
  if (need.chaos && !chaos) return "chaos";
  if (!includes(grant.role, need.role)) return "role";
  return grant.prefixes === undefined || need.scoped ? undefined : "keys";
}
