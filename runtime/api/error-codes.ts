/** The error table: what a caller may conclude from each code, and what to do next. HTTP and exit codes come from here. */

/**
 * What an error code says about the effect of a call.
 * - `refused`: the call had no effect, and never will.
 * - `unknown`: a write may have taken effect. Look up its outcome by the transaction id.
 * - `broken`: data is damaged, or an internal error occurred. The affected node stops.
 */
export type ErrorClass = "refused" | "unknown" | "broken";

/**
 * The category of an error, which tells what to do about it.
 * - `conflict`: another transaction got to the data first. Read the data again and retry.
 * - `rule`: a constraint, a validator, a database or the transaction function rejected the write. A retry will fail too.
 * - `unavailable`: nothing was written. Retry later.
 * - `unknown`: the transaction may have committed. Look up its outcome by its id before you retry.
 * - `request`: the call itself is wrong. Correct the arguments or the configuration.
 * - `broken`: data is damaged, or an internal error occurred. An operator has to act.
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
export const RESTORE = "create a new cluster from the latest backup with `ayes restore`";
const REBUILD = `\`ayes repair NODE\` to rebuild the node from the other replicas. If no replica is intact, ${RESTORE}`;
const MEND = `run ${REBUILD}`;
const OR_MEND = `Otherwise run ${REBUILD}`;
export const LOOK_UP = "look up the outcome by the transaction id before you retry";
const LOOK_UP_WRITE = "if the request was a write, look up its outcome by the transaction id before you retry";

export const ERRORS = {
  // The transaction was aborted: nothing of it took effect.
  conflict: conflict("the transaction conflicted with another transaction", "try again"),
  "check-failed": conflict(
    "a precondition of the transaction failed",
    "read the current data, then decide whether to try again",
  ),
  constraint: rule(
    "the transaction would violate a constraint",
    "correct the data, or change the constraint (see `ayes constraint list`)",
  ),
  "not-a-number": rule(
    "cannot add to a key whose value is not a number",
    "store a number in the key first, or use another key",
  ),
  "out-of-range": rule(
    "the result of an addition cannot be stored exactly: it has a fraction, or is too large",
    "store whole numbers, such as cents, between -(2^53 - 1) and 2^53 - 1",
  ),
  vetoed: rule(
    "a validator rejected the transaction",
    "correct the data, or change the node's validator (see `ayes validator NODE`)",
  ),
  "store-refused": rule("a participant rejected the transaction", "fix the reported problem, then try again"),
  "store-away": unavailable(
    503,
    "a database or another participant is unavailable",
    "check that it is reachable at the configured address, and that its pool has a free connection",
  ),
  declined: rule(
    "the transaction function called t.abort()",
    "handle the reason in your application; if it escapes from the handler of a job, that attempt fails",
  ),
  "job-failed": rule(
    "the job has failed and will not be retried",
    "read its errors with `queue.get(id)`, fix the cause, and call `queue.retry(id)`. For a child, retry its parent. A saga that has been compensated needs a new job",
  ),
  "job-cancelled": rule("the job was cancelled", "send a new job if the work is still needed"),
  "id-reused": misfit(422, "the id was already used for a different transaction", "use a new id"),
  repeated: unavailable(409, "an earlier attempt with this id did not commit", "try again with a new id"),
  abandoned: unavailable(409, "the transaction timed out or was interrupted before it could commit", "try again"),
  "disk-full": unavailable(
    503,
    "there is not enough free disk space",
    "free some space, restart the cluster if it has stopped, and try again",
  ),
  "no-content": misfit(409, "the uploaded content of a file is no longer available", "upload the file again"),
  "path-taken": rule(
    "the same path would be both a file and a folder",
    "choose another path, or delete the conflicting files in the same transaction",
  ),
  unavailable: unavailable(
    503,
    "a required node or database is down or unreachable",
    "try again when it is available (for a cluster, see `ayes status`)",
  ),
  "not-leader": unavailable(
    503,
    "the node that received the request is not the leader",
    "send the request to the leader (see `ayes status`)",
  ),
  overloaded: unavailable(503, "too many requests are in progress", "wait a moment and try again"),
  // The request was refused before it became a transaction.
  invalid: wrong(400, "an argument, an option or the configuration is invalid", "correct the request and try again"),
  "too-large": wrong(413, "the request exceeds a size limit", "reduce the size, or split the request"),
  "no-such-node": wrong(
    404,
    "the cluster has no node with that name",
    "check the name of the node (see `ayes status`)",
  ),
  "not-found": misfit(404, "the requested item does not exist", "check the spelling"),
  "not-waiting": misfit(
    409,
    "no transaction is waiting for that vote or step",
    "see what is waiting with `ayes ballots` or `ayes step list`",
  ),
  contradicted: misfit(
    409,
    "the heuristic decision could contradict the real outcome of the transaction",
    "run `ayes doubt` to see what is known about the transaction",
  ),
  unauthenticated: wrong(
    401,
    "the cluster requires a valid token",
    "pass a token with the `token` option, `--token-file FILE`, AYES_TOKEN or the header `authorization: Bearer TOKEN`. Create one with `ayes token add`",
  ),
  forbidden: wrong(
    403,
    "the token does not permit this operation",
    "ask the administrator for credentials that permit it",
  ),
  "too-many-tries": refused(
    "unavailable",
    429,
    EXIT.unreachable,
    "too many requests with an invalid token came from this address",
    "wait a moment, then try again with a valid token",
  ),
  "in-doubt": unavailable(
    409,
    "in-doubt transactions must be resolved first",
    "wait for them to be resolved, or inspect them with `ayes doubt`",
  ),
  changing: unavailable(
    409,
    "a node is being added, removed or replaced",
    "try again when the change has finished (see `ayes status`)",
  ),
  "no-chaos": wrong(
    404,
    "fault injection is disabled for this cluster",
    "start the cluster with --chaos, or open it with `chaos: true`",
  ),
  closed: unreachable("the cluster or connection is closed", "open, connect or join again"),
  "watch-too-old": misfit(
    410,
    "the changes since this position are no longer retained",
    "read the data again, then watch from the position of that read",
  ),
  // The cluster could not be opened or reached.
  "no-cluster": unreachable(
    "no cluster was found at that URL or in that folder",
    "check the URL or folder, or start a cluster with `ayes up`",
  ),
  "in-use": unreachable(
    "the data folder is in use by a running cluster",
    "stop that cluster first. To share a cluster, run it with `ayes up`, and use `connect(URL)` or `ayes repl URL`",
  ),
  "live-copy": unreachable(
    "the data folder was copied while its cluster was running, so it may be inconsistent",
    "copy a running cluster with `ayes backup` and `ayes restore`",
  ),
  "not-writable": refused(
    "request",
    503,
    EXIT.unreachable,
    "the data folder cannot be read or written",
    "check the folder's owner and permissions, or choose another folder",
  ),
  "wrong-cluster": wrong(
    503,
    "the data folder or URL belongs to a different cluster, or to one with different options",
    "use the options that the cluster was created with, or choose another folder or URL",
  ),
  "port-taken": unreachable(
    "the port is already in use",
    "choose another port with --port, or use --port 0 for any free port",
  ),
  // Unknown outcome: it may have happened.
  timeout: unknown(504, "the request timed out", LOOK_UP_WRITE),
  blocked: unknown(
    504,
    "the request is blocked by a transaction that is not yet decided",
    "try again when that transaction has committed or aborted (see `ayes status`)",
  ),
  "gateway-lost": unknown(504, "the connection was lost before the response arrived", LOOK_UP_WRITE),
  cancelled: unknown(504, "the call was cancelled by its AbortSignal", LOOK_UP_WRITE),
  expired: unknown(
    504,
    "the transaction id is too old for its outcome to be looked up, and it will not be run again",
    "check the data to see whether the transaction committed, and use a new id to retry",
  ),
  // An assumption failed: the node stopped rather than go on.
  assertion: broken("an unexpected error occurred", "if the cause is in Ayes, keep the logs and report it as a bug"),
  "corrupt-log": broken("a record in a node's write-ahead log is corrupt", MEND),
  "corrupt-data": broken("a stored value or file is corrupt", MEND),
  "storage-failed": broken("a disk read or write failed", "check the disk, its free space and the file permissions"),
  fenced: broken(
    "another instance of the node has opened its storage",
    "make sure that only one process runs on the data folder",
  ),
  "no-store": broken("a node's storage is missing", `put the node's folder back if you have it. ${OR_MEND}`),
  "empty-store": broken(
    "a node's storage is empty, but it held data before",
    `put the node's data back if you have it. ${OR_MEND}`,
  ),
  "stale-store": broken(
    "a node's storage was replaced by an older copy",
    `if you have the newer copy, stop the cluster and replace the whole folder with it. ${OR_MEND}`,
  ),
  "foreign-store": broken(
    "a node's storage belongs to another node or cluster",
    `put the correct folder back if you have it. ${OR_MEND}`,
  ),
  "damaged-store": broken("a file in the data folder is damaged", MEND),
  "damaged-backup": broken("the backup is damaged or incomplete", "use another backup, or take a new one"),
  "other-version": broken(
    "the data or the server is from an incompatible version of Ayes",
    "use a matching version of Ayes",
  ),
} as const satisfies Record<string, ErrorRow>;

/** The stable code of an error. docs/reference/errors.md explains each one. */
export type ErrorCode = keyof typeof ERRORS;

/** The data of a node are not what they were. */
export const LOST_DATA = ["no-store", "empty-store", "stale-store", "foreign-store", "damaged-store"] as const;

/** Errors of a node that no restart heals, and that say nothing of rights or versions. */
export const DAMAGES: ReadonlySet<ErrorCode | undefined> = new Set([...LOST_DATA, "corrupt-log", "corrupt-data"]);

/** The damages that a disk causes, as opposed to a folder that is missing, foreign or outdated. */
export const DAMAGED_STORAGE: ReadonlySet<ErrorCode> = new Set(["damaged-store", "corrupt-log", "corrupt-data"]);

export function isErrorCode(code: unknown): code is ErrorCode {
  return typeof code === "string" && Object.hasOwn(ERRORS, code);
}

/** Causes that Ayes treats differently from others with the same code. They are internal, and never leave the process. */
export type Reason =
  | "standby"
  | "open-transaction"
  | "read-only"
  | "ended-early"
  | "lease-lost"
  | "too-many-reads"
  | "two-deciders"
  | "statement-timeout"
  | "not-serializable";

/**
 * How long a transient failure usually lasts. Each caller retries up to the duration that it can wait for.
 * - `moment`: the engine sends the transaction again by itself.
 * - `seconds`: a transaction function or a read is retried within its deadline.
 * - `minutes`: only a watch and an import wait for it.
 */
export const DURATIONS = ["moment", "seconds", "minutes"] as const;
export type Duration = (typeof DURATIONS)[number];

/** `lasts` is absent if a retry does not help. `mayHaveWritten` holds even though the transaction has aborted. */
type Handling = { lasts?: Duration; mayHaveWritten?: true };

/**
 * What is transient, and what may have written. The row of a reason replaces that of its code. A code without a row is not transient,
 * and its class says whether it may have written.
 */
export const HANDLING: Readonly<Record<Reason, Handling> & Partial<Record<ErrorCode, Handling>>> = {
  abandoned: { lasts: "moment" },
  changing: { lasts: "moment" },
  "gateway-lost": { lasts: "moment" },
  "not-leader": { lasts: "moment" },
  unavailable: { lasts: "moment" },
  blocked: { lasts: "seconds" },
  conflict: { lasts: "seconds" },
  "no-cluster": { lasts: "seconds" },
  overloaded: { lasts: "seconds" },
  "store-away": { lasts: "seconds" },
  timeout: { lasts: "seconds" },
  "too-many-tries": { lasts: "minutes" },
  // The connection is dropped, and the next one may reach the primary.
  standby: { lasts: "seconds" },
  // A database usually stays read-only for longer than any deadline.
  "read-only": { lasts: "minutes" },
  // A call fails at once, because its caller may hold that transaction open. Watches and workers wait for its end.
  "open-transaction": { lasts: "minutes" },
  // SQL that slips its own COMMIT past an adapter commits what came before it, and a MyISAM table keeps its rows. A retry would repeat that.
  "ended-early": { mayHaveWritten: true },
  // This is our own limit. When the limit was the application's, its error is thrown as it is.
  "statement-timeout": { lasts: "moment" },
  "not-serializable": { lasts: "seconds" },
  "lease-lost": {},
  "too-many-reads": {},
  "two-deciders": {},
};
