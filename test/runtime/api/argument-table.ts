/** Arguments for every public method that takes an object, an array or bytes. A method that is missing here does not compile. */

import type * as ayes from "../../../runtime/client.js";
import { GENEROUS } from "../../fixture.js";
import type { MethodsOf } from "./all-calls.js";

type Method = (...given: never[]) => unknown;
type ObjectsIn<Call> = Call extends (...given: infer Given) => unknown
  ? unknown extends Given[number]
    ? object
    : Exclude<Extract<Given[number], object>, Method>
  : never;
type TakesObjects<Part> = { [Name in MethodsOf<Part>]: [ObjectsIn<Part[Name]>] extends [never] ? never : Name };
/** For each method, the argument lists of some calls. */
type Rows<Part> = Record<TakesObjects<Part>[MethodsOf<Part>], [unknown[], ...unknown[][]]>;
/** The parts that a store has as properties, such as `files`. */
type PartsOf<Whole> = {
  [Name in keyof Whole]-?: Whole[Name] extends Method | string | number | boolean | undefined ? never : Name;
}[keyof Whole];
export type Table = Record<string, unknown[][]>;

/** Every key and file whose name contains "bytes" gets these. */
export const BYTES = [1, 2, 3];
export const AT = "2100-01-01T00:00:00.000Z";

/** Jobs can have instances as their data. This one hides its state. */
export class Cursor {
  #offset = 0;

  advance(): void {
    this.#offset += 1;
  }

  toJSON(): object {
    return { offset: this.#offset };
  }
}

/** The options of many frameworks are instances without methods. */
export class Query {
  prefix = ["k"];
  limit = 1;
}

const how = (more = {}) => ({ ...GENEROUS, ...more });
const key = () => ["k", 1];
const bytes = () => Buffer.from(BYTES);
const value = () => ({ list: [{ n: 1 }] });
const range = () => ({ start: ["k"], end: ["k", 9], limit: 1 });
const ids = () => ({ start: "1", end: "9", limit: 1 });
const checks = () => [
  { key: ["never"], is: "absent" },
  { range: { start: ["never"], end: ["never", 1] }, is: "rangeUnchanged", version: "1.a" },
  { key: key(), is: "equals", value: value() },
];
const sending = () => ({ at: new Date(AT), priority: 1 });
const filter = () => ({ state: "failed", group: "none" });
const undo = () => ({ queue: "undone", data: { value: value(), cursor: new Cursor() } });
const retry = () => ({ maxAttempts: 2, backoffMs: 1 });
const working = () => ({ concurrency: 2, rateLimit: { max: 100, perMs: 1000 } });
const nothing = () => null;

export const ofStore = (storage: object, staged: object): Rows<ayes.Store> & Table => ({
  put: [
    [key(), value(), how({ ttlMs: 3_600_000 })],
    [["k", 2], value(), how({ id: "put" })],
    [key(), value(), how({ checks: checks() })],
    ["bytes/put", bytes(), how()],
  ],
  transact: [
    [
      [
        { op: "put", key: ["k", 3], value: value() },
        { op: "put", key: "bytes/transact", value: bytes() },
      ],
      how(),
    ],
    [[{ op: "writeFile", path: "bytes/transact", content: bytes() }], how()],
    [[{ op: "writeFile", path: "staged", content: { ...staged } }], how()],
    [[{ op: "del", key: key() }], how({ checks: checks() })],
  ],
  get: [[key(), how()]],
  read: [[[key(), "a"], how()]],
  scan: [[range(), how()]],
  scanAll: [[range(), how()], [range(), how({ oneMoment: true })], [new Query()]],
  snapshot: [[{ keys: [key()], scans: [range()], held: checks() }, how()]],
  keys: [
    [range(), how()],
    [["k"], 2],
  ],
  changes: [[{ prefix: ["k"], limit: 1, deadlineMs: 20 }]],
  watch: [[{ prefix: ["k"], since: "begin" }]],
  transaction: [
    [nothing, how()],
    [nothing, how({ id: "function" })],
  ],
  update: [
    [key(), value, how()],
    [key(), value, how({ id: "update" })],
  ],
  del: [
    [["k", 4], how()],
    [["k", 4], how({ existed: true, checks: checks() })],
  ],
  clear: [[{ prefix: ["gone"], limit: 5 }, how()]],
  collection: [[["orders"]]],
  queue: [["mails"]],
  uploads: [["pictures", storage, { detectCopies: true }]],
  send: [["mails", value(), sending()]],
  schedule: [["nightly", "0 3 * * *", { name: "a", data: value() }]],
  unschedule: [["nightly", { name: "a" }]],
  outside: [[() => 1]],
  work: [["idle", nothing, working()]],
  dashboard: [[{ authorize: () => true, readOnly: true }]],
});

export const ofCluster = (): Omit<Rows<ayes.Cluster>, keyof ayes.Store> => ({
  count: [[["k"], how()]],
  status: [[{}]],
  constrain: [[["ruled"], { shape: { type: "object", required: ["a"] } }, how()]],
  unconstrain: [[["ruled"], ["shape"], how()]],
  validate: [["n1", { rule: "always" }]],
  step: [[{ txn: "nobody's" }], ["off"]],
  crash: [["nobody", { at: "after-decision", targets: ["n1"] }]],
  repair: [["nobody", { force: false }]],
});

export const ofParts = (staged: object): { [Name in PartsOf<ayes.Cluster>]: Rows<ayes.Cluster[Name]> } => ({
  files: {
    write: [
      ["bytes/write", bytes(), how({ type: "text/plain" })],
      ["bytes/chunks", [bytes()], how()],
      ["staged", { ...staged }, how()],
      ["checked", "text", how({ checks: checks() })],
    ],
    stage: [[bytes(), { size: BYTES.length }]],
    read: [["bytes/write", how({ range: { start: 1, end: 2 } })]],
    stat: [["bytes/write", how()]],
    list: [[{ prefix: "bytes/", limit: 1 }, how()]],
    listAll: [[{ prefix: "bytes/", limit: 1 }, how()]],
    copy: [
      ["bytes/write", "copied", how()],
      ["none", "copied", how({ checks: checks() })],
    ],
    rename: [
      ["copied", "renamed", how()],
      ["none", "renamed", how({ checks: checks() })],
    ],
    delete: [
      ["renamed", how()],
      ["none", how({ checks: checks() })],
    ],
    release: [[{ staged: "none", size: 1, digest: "" }]],
  },
  doubt: {
    resolve: [["nobody's", "commit", { reason: "test", nodes: ["n1"] }]],
    forget: [["nobody's", { removed: ["orders"] }]],
  },
  traffic: {
    beginUpload: [[{ size: 1 }]],
    upload: [["none", bytes()]],
    endUpload: [["none", { digest: "0".repeat(64) }]],
    openFile: [["bytes/write", how()]],
  },
  tracing: { traces: [[{ limit: 1 }]] },
  decisions: {
    foresee: [[[{ op: "put", key: ["foreseen"], value: value() }], { id: "foreseen" }]],
    forget: [[["nobody's"]]],
    report: [[[]]],
    tell: [["nobody's", [{ store: "orders", at: 1, is: "asked" }]]],
  },
  turns: { take: [["turn", 10, { others: ["another turn"] }]] },
  nodes: { add: [["n1", { at: undefined }]], replace: [["nobody", { at: undefined }]] },
  folders: {},
});

export const ofAttached = (): Omit<Rows<ayes.AttachedCluster>, "listKeys"> => {
  const { get, read, scan, scanAll, snapshot, keys } = ofStore({}, {});
  return { get, read, scan, scanAll, snapshot, keys };
};

export const ofCollection = (): Rows<ayes.Collection<unknown>> => ({
  put: [
    [1, value(), how()],
    [2, value(), how()],
    [2, value(), how({ checks: checks() })],
    ["bytes", bytes(), how()],
  ],
  get: [[1, how()]],
  update: [[1, value, how()]],
  scan: [[ids(), how()]],
  scanAll: [[ids()]],
  watch: [[{ since: "begin" }]],
  del: [[3, how()]],
  clear: [[ids(), how()]],
});

export const ofQueue = (): Rows<ayes.Queue> => ({
  send: [[value(), sending()]],
  trySend: [[value(), { ...sending(), id: "tried" }]],
  sendMany: [
    [
      [
        { data: value(), ...sending() },
        { data: value(), ...sending() },
      ],
      {},
    ],
  ],
  list: [[{ state: "waiting", limit: 1 }]],
  result: [["none", how()]],
  retry: [["tried", { reopen: ["step"] }]],
  notify: [["tried", "paid", value(), {}]],
  retryAll: [[filter()]],
  runAll: [[{ group: "none" }]],
  cancelAll: [[{ group: "none" }]],
  removeAll: [[filter()]],
  schedule: [["0 3 * * *", { name: "a", data: value() }]],
  unschedule: [[{ name: "a" }]],
  work: [[nothing, working()]],
  drain: [[nothing, working()]],
});

export const ofUploads = (): Rows<ayes.Uploads> => ({
  write: [[(id: string) => `bytes/${id}`, bytes(), { type: "text/plain", parameters: {} }]],
  reserve: [[(id: string) => id, { maxBytes: 10 }]],
  keep: [["none", {}]],
  delete: [["none", { delayMs: 1 }]],
  replace: [[["old"], [], {}]],
});

export const ofTransaction = (): Rows<ayes.Transaction> => ({
  get: [[key()]],
  read: [[[key(), ["k", 2]]]],
  scan: [[range()]],
  scanAll: [[range()]],
  keys: [[range()]],
  put: [
    [["k", 5], value(), { ttlMs: 3_600_000 }],
    ["bytes/t.put", bytes()],
  ],
  add: [[["sum"], 1]],
  del: [[["k", 6]], [["k", 7], { existed: true }]],
  clear: [[{ prefix: ["gone"], limit: 5 }]],
  check: [[{ key: key(), is: "equals", value: value() }]],
  collection: [[["orders"]]],
  send: [["mails", value(), sending()]],
  notify: [["mails", "none", "paid", value()]],
  cancel: [["mails", "none"]],
  join: [["orders", { isolation: "serializable" }]],
});

export const ofTransactionParts = (
  staged: object,
): { [Name in PartsOf<ayes.Transaction>]: Rows<ayes.Transaction[Name]> } => ({
  files: {
    write: [
      ["bytes/t.write", bytes(), { type: "text/plain" }],
      ["t.staged", { ...staged }],
    ],
    read: [["bytes/write", { range: { start: 1, end: 2 } }]],
    list: [[{ prefix: "bytes/", limit: 1 }]],
  },
});

export const ofTransactionCollection = (): Rows<ayes.TransactionCollection<unknown>> => ({
  put: [
    [1, value(), { ttlMs: 3_600_000 }],
    [2, value()],
  ],
  update: [[3, () => 1, { ttlMs: 3_600_000 }]],
  scan: [[ids()]],
  scanAll: [[ids()]],
  clear: [[ids()]],
});

export const ofFolder = (): Rows<ayes.TransactionFolder> => ({ write: [["bytes", bytes()]] });

/** `fail` and `cancel` end the attempt, and only read the message of their argument. */
export const ofJob = (): Omit<Rows<ayes.Job>, "fail" | "cancel"> => ({
  progress: [[value()]],
  step: [["step", nothing, how({ undo: undo(), retry: retry() })]],
  call: [["call", nothing, how({ undo: undo(), retry: retry() })]],
  waitFor: [["wait", { timeoutMs: 1 }]],
  child: [
    ["child", "children", value(), { priority: 1, at: new Date(1), undo: undo() }],
    ["instance", "children", new Cursor()],
  ],
  transaction: [[nothing, how()]],
});

/** The last overload of `close` has no argument, so the compiler does not ask for it. */
export const ofWorker = (): Rows<ayes.JobWorker> & Table => ({ close: [[how()]] });

/** These take live objects, such as pools and ports. */
type Live = "postgres" | "pglite" | "mysql" | "sqlite" | "s3" | "customStorage" | "attach" | "participantContract";

export const ofPackage = (url: string, stores: object): Omit<Rows<typeof ayes>, Live> => ({
  open: [[{ temporary: true, replicas: 1, settings: { retainedChanges: 1000 } }]],
  connect: [[url, { stores: { ...stores } }]],
  join: [[{ ...stores }, { aborts: "throw" }]],
});
