/** The error table: what a caller may conclude from each code, and what to do next. HTTP and exit codes come from here. */

/**
 * `refused`: nothing happened, or ever will. `unknown`: it may have happened; ask by its id. `broken`: an assumption
 * failed and a node stopped.
 */
export type ErrorClass = "refused" | "unknown" | "broken";

/**
 * Kinds of errors, by what to do about them. `conflict`: others changed the data first; read again, and decide again.
 * `rule`: a rule refuses it, and will refuse it again. `unavailable`: nothing happened; try later. `unknown`: it may have
 * happened; ask by its id. `request`: the call itself is wrong. `broken`: a node stopped.
 */
export type ErrorKind = "conflict" | "rule" | "unavailable" | "unknown" | "request" | "broken";

type ErrorRow = { class: ErrorClass; kind: ErrorKind; http: number; exit: number; says: string; next: string };

const EXIT = { aborted: 1, usage: 2, unreachable: 3, unknown: 4 } as const;

function refused(kind: ErrorKind, http: number, exit: number, says: string, next: string): ErrorRow {
  return { class: "refused", kind, http, exit, says, next };
}

function unknown(http: number, says: string, next: string): ErrorRow {
  return { class: "unknown", kind: "unknown", http, exit: EXIT.unknown, says, next };
}

function broken(says: string, next: string): ErrorRow {
  return { class: "broken", kind: "broken", http: 503, exit: EXIT.unreachable, says, next };
}

type Says = [says: string, next: string];

const conflict = (...says: Says) => refused("conflict", 409, EXIT.aborted, ...says);
const rule = (...says: Says) => refused("rule", 409, EXIT.aborted, ...says);
const unavailable = (http: number, ...says: Says) => refused("unavailable", http, EXIT.aborted, ...says);
const unreachable = (...says: Says) => refused("unavailable", 503, EXIT.unreachable, ...says);
/** A request that is wrong in itself. */
const wrong = (http: number, ...says: Says) => refused("request", http, EXIT.usage, ...says);
/** A request that does not fit what is there. */
const misfit = (http: number, ...says: Says) => refused("request", http, EXIT.aborted, ...says);

/** A backup of a cluster has no folders of nodes: it becomes a new cluster. */
export const RESTORE = "`ayes restore` makes a new cluster of the latest backup";
const MEND = `\`ayes repair NODE\` gives it a new store of what the others hold, if they are whole; else, ${RESTORE}`;

export const ERRORS = {
  // The transaction was aborted: nothing of it took effect.
  conflict: conflict("another transaction holds a key", "try again after the winner has ended"),
  "check-failed": conflict("what was read or required does not hold", "start again: read, then decide what to write"),
  constraint: rule(
    "a constraint of the cluster would not hold",
    "write what it demands, or change it: `ayes constraint list` shows all",
  ),
  "not-a-number": rule(
    "add needs a number, and the key holds something else",
    "put a number first, or use another key",
  ),
  "out-of-range": rule("the sum cannot be held exactly", "keep sums within 2^53"),
  vetoed: rule("a validator voted no", "write what it lets pass, or change it: `ayes validator NODE` shows it"),
  "store-refused": rule("a store that takes part refuses it", "change what it names, and try again"),
  "store-away": unavailable(503, "a store that takes part does not answer", "try again when it does"),
  declined: rule("the transaction function said no", "what it says against it is the reason"),
  "id-reused": misfit(409, "this id belongs to another transaction", "use a new id"),
  repeated: unavailable(409, "this id was voted on before and did not commit", "use a new id"),
  abandoned: unavailable(
    409,
    "the transaction was given up before it was decided",
    "try again, with a new id if you chose it",
  ),
  "disk-full": unavailable(
    503,
    "the disk is too full",
    "free some space and try again, or start it again if it has ended",
  ),
  "no-content": misfit(409, "the bytes of a file are no longer with all replicas", "send them again"),
  "path-taken": rule(
    "a file stands where another one has its folder",
    "choose another path, or delete what is there in the same transaction",
  ),
  unavailable: unavailable(
    503,
    "a node that must take part is down or out of reach",
    "see `ayes status`; try again when it is up",
  ),
  "not-leader": unavailable(503, "another node leads", "ask the one that leads; see `ayes status`"),
  overloaded: unavailable(503, "too many requests are under way", "wait a moment and try again"),
  // The request was refused before it became a transaction.
  invalid: wrong(400, "the request is not valid", "correct it"),
  "too-large": wrong(413, "the request is over a limit", "make it smaller, or split it"),
  "no-such-node": wrong(404, "there is no such node", "see `ayes status` for their names"),
  "not-found": misfit(404, "it does not exist", "check the name"),
  "not-waiting": misfit(409, "it does not wait, or not for this", "see what waits: `ayes ballots`, `ayes step list`"),
  contradicted: misfit(409, "it could contradict a log that can be read", "see `ayes doubt`"),
  unauthenticated: wrong(
    401,
    "this cluster answers only those who have a token",
    "send one: `--token-file FILE` or AYES_TOKEN, `authorization: Bearer TOKEN` over HTTP; `ayes token add` makes one",
  ),
  forbidden: wrong(403, "this token does not allow that", "ask whoever runs the cluster for another one"),
  "too-many-tries": refused(
    "unavailable",
    429,
    EXIT.unreachable,
    "too many wrong tokens came from this address",
    "wait a moment, and send the right one",
  ),
  "in-doubt": unavailable(
    409,
    "transactions are undecided that have to end first",
    "wait for the nodes that they name, or see `ayes doubt`",
  ),
  changing: unavailable(
    409,
    "the cluster is changing its members",
    "wait for its end: `ayes status` shows how far it is",
  ),
  "no-chaos": wrong(404, "faults are not allowed here", "start the cluster with --chaos"),
  closed: unreachable("the cluster is closed", "open or connect again"),
  "watch-too-old": misfit(
    410,
    "changes since this position are not kept any more",
    "read again, then watch from the position of that read",
  ),
  // The cluster could not be opened or reached.
  "no-cluster": unreachable("no cluster answers there", "start one with `ayes up`, or name its URL"),
  "in-use": unreachable(
    "the data folder is in use by a running cluster",
    "open a prompt on it with `ayes repl URL`, or call `connect(URL)` in a program; or stop it first",
  ),
  "live-copy": unreachable(
    "this folder is a copy that was made while its cluster ran; use `ayes backup`",
    "use `ayes backup`",
  ),
  "not-writable": refused(
    "request",
    503,
    EXIT.unreachable,
    "the data folder cannot be read or written",
    "check its owner and rights, or name another one",
  ),
  "wrong-cluster": wrong(
    503,
    "the data folder holds a cluster of another shape",
    "open it with the options it was made with, or name another folder",
  ),
  "port-taken": unreachable("the port is taken", "choose another with --port, or 0 for a free one"),
  // Unknown outcome: it may have happened.
  timeout: unknown(504, "no answer in time", "ask for the outcome by its id"),
  blocked: unknown(504, "an undecided transaction holds the key", "ask again when it is decided; see `ayes status`"),
  "gateway-lost": unknown(504, "the connection was lost before the answer", "ask for the outcome by its id"),
  cancelled: unknown(504, "its caller has ended the wait", "ask for the outcome by its id, if it has one"),
  expired: unknown(
    504,
    "the id is too old to be remembered: it may have committed or aborted, and is not run again",
    "look at the data; use a new id",
  ),
  // An assumption failed: the node stopped rather than go on.
  assertion: broken("a node stopped: an assumption of the protocol failed", "keep its log and report this"),
  "corrupt-log": broken("a record of the log is damaged", MEND),
  "corrupt-data": broken("a stored value is damaged", MEND),
  "storage-failed": broken("the disk refused to read or write", "check the disk"),
  fenced: broken("another incarnation opened the store", "only one may run"),
  "no-store": broken("the store of a node is missing", `put its folder back; ${MEND}`),
  "empty-store": broken("the store of a node held data and is empty", `put its data back; ${MEND}`),
  "stale-store": broken("the store of a node is an older copy", `restore the newer one; ${MEND}`),
  "foreign-store": broken("the store belongs to another node or cluster", `put the right folder back; ${MEND}`),
  "damaged-store": broken("a file of the store is damaged", MEND),
  "damaged-backup": broken("the backup cannot be used", "take another one; nothing was made of this one"),
  "other-version": broken("the store was written by another version", "use that version"),
} as const satisfies Record<string, ErrorRow>;

export type ErrorCode = keyof typeof ERRORS;

/** The data of a node are not what they were. */
export const LOST_DATA = ["no-store", "empty-store", "stale-store", "foreign-store", "damaged-store"] as const;

/** Errors of a node that no restart heals, and that say nothing of rights or versions. */
export const DAMAGES: ReadonlySet<ErrorCode | undefined> = new Set([...LOST_DATA, "corrupt-log", "corrupt-data"]);

export function isErrorCode(code: unknown): code is ErrorCode {
  return typeof code === "string" && Object.hasOwn(ERRORS, code);
}
