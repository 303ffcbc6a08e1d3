/** Schemas and responses that several routes share. */

import { DEFAULT_DEADLINE_MS, DEFAULT_ENTRIES, LIMITS } from "../../../api/limits.js";
import type { Operation as ApiOperation } from "../../../api/operations.js";
import { inUnits } from "../../../support/text.js";
import * as s from "../schema.js";

export const KeyText = s.text(`1 to ${LIMITS.keyBytes} bytes. In a path, percent-encode all but its slashes.`, "a");
const KeyParts = { ...s.list(s.either(s.text(), s.number(), s.flag()), undefined, LIMITS.keyParts), minItems: 1 };
export const Key = s.named("Key", {
  ...s.either(KeyText, KeyParts),
  description: "A string, or a composite key: an array that sorts element by element.",
  examples: [["accounts", 5]],
});
export const Bound = s.described(Key, "A range includes `start` and excludes `end`. Keys sort by their bytes.");
export const Range = s.named("Range", s.partial({ start: Bound, end: Bound }));
export const KeyJson = s.text("A key as JSON: an array, or a string.", '["accounts",5]');
export const KeyInQuery = s.text(
  'A string, or an array in JSON such as `["accounts"]`. The suffix `Json` takes both kinds as JSON.',
);
export const Id: s.Schema = {
  ...s.text("The id of a transaction.", "01J9ZC3W7W8QK6Y2V6W1T0A5XN"),
  maxLength: LIMITS.idCharacters,
};
export const NodeName = s.text("The name of a node.", "n1");
export const Queue = s.text("The name of a queue.", "mails");
export const Ticket = s.text("The ticket that was returned when the job was claimed.");
export const Time = s.number("Milliseconds since the Unix epoch.");
export const Json = s.described(s.ANY, `Any JSON value of at most ${inUnits(LIMITS.valueBytes)}.`);
export const Bytes = s.text("Binary data in base64. An alternative to a JSON value.");
export const Octets: s.Schema = { ...s.text(), format: "binary" };
export const Limit = s.integer(`The maximum number of entries. Default: ${DEFAULT_ENTRIES}.`, 1, LIMITS.pageEntries);
export const Path = s.text(
  `A relative path of at most ${LIMITS.pathBytes} bytes, with slashes between its segments. No segment may be empty, \`.\` or \`..\`.`,
  "invoices/7.pdf",
);
export const Mode = s.integer("The Unix permissions for a downloaded copy, for example 493 for 0o755.", 0, 0o777);
export const CONTENT = { size: s.integer("The size in bytes.", 0), digest: s.text("SHA-256 in hexadecimal.") };
export const Staged = s.named("Staged", s.object({ staged: s.text(), ...CONTENT }));

const deadlineMs = s.integer(`The timeout in milliseconds. Default: ${DEFAULT_DEADLINE_MS}.`, 1, LIMITS.deadlineMs);
const protocol = s.choice(["2pc", "3pc"], "Default: the protocol of the cluster.");
export const COMMIT_OPTIONS = { protocol, deadlineMs };
export const WRITE_OPTIONS = { id: Id, ...COMMIT_OPTIONS };
export const READ_OPTIONS = {
  read: s.choice(["linearizable", "committed"], "Default: linearizable."),
  replica: s.text("The replica that must answer."),
  deadlineMs,
};
/** Where a read or a write stands among the commits. */
export const POSITION = { position: s.text("With this as `since`, a watch reports every later change.") };
/** How a read was answered. */
export const READING = {
  replica: s.text(),
  read: s.choice(["linearizable", "committed"]),
  waited: s.flag("Whether the read had to wait for the outcome of a prepared write."),
};
export const EXPIRY = {
  ttlMs: s.integer("Time to live: the key is deleted after this many milliseconds, unless it is written again.", 1),
  expiresAt: s.integer("When the key expires, in milliseconds since the Unix epoch. An alternative to ttlMs.", 1),
};
export const IDEMPOTENCY_KEY = {
  "idempotency-key": s.text(
    "At most one request of a token commits under this key, which is remembered for a day. A retry is executed if none has committed. An `id` in the request wins. Quotes are optional.",
  ),
};

const InitialTtl = s.described(
  EXPIRY.ttlMs,
  "If the addition creates the key, the key expires after this many milliseconds. An existing key keeps its expiry.",
);
const NEW_FILE = {
  content: s.described(s.either(s.text(), Staged), "A string, or the response of POST /v1/contents."),
  bytes: s.text(`At most ${inUnits(LIMITS.inlineBytes)} of binary data in base64. An alternative to content.`),
  type: s.text("The file's content type."),
  modifiedAt: s.integer("Milliseconds since the Unix epoch. Default: now."),
  mode: Mode,
};
const OPERATIONS: Record<ApiOperation["op"], [required: s.Fields, optional?: s.Fields]> = {
  put: [{ key: Key }, { value: Json, bytes: Bytes, ...EXPIRY }],
  del: [{ key: Key }],
  add: [{ key: Key, delta: s.integer() }, { ttlMs: InitialTtl }],
  writeFile: [{ path: Path }, NEW_FILE],
  copyFile: [{ path: Path, source: Path }],
  deleteFile: [{ path: Path }],
};
const KINDS = Object.entries(OPERATIONS).map(([op, [required, optional]]) =>
  s.object({ op: s.choice([op]), ...required }, optional),
);
export const Operation = s.named("Operation", s.either(...KINDS));
export const RangeVersion = s.text("The `version` of a page of a scan, for a `rangeUnchanged` check.", "2.1u7z2zxe48o");
export const Check = s.named(
  "Check",
  s.either(
    s.object({ key: Key, is: s.choice(["exists", "absent"]) }),
    s.object({ key: Key, is: s.choice(["equals"]) }, { value: Json, bytes: Bytes }),
    s.object({ key: Key, is: s.choice(["version"]), version: Id }),
    s.object({ path: Path, is: s.choice(["exists", "absent"]) }),
    s.object({ path: Path, is: s.choice(["version"]), version: Id }),
    s.object({ is: s.choice(["rangeUnchanged"]), range: Range, version: RangeVersion }),
  ),
);

const code = s.text("A stable error code.", "conflict");
const CIRCUMSTANCES = {
  node: s.text(),
  key: Key,
  file: s.text("The path of the file, if the error is about a file."),
  range: s.described(Range, "The range in which a key was added, deleted or changed since it was read."),
  constraint: s.text("The constraint that would be violated.", "min 0 on accounts/"),
  winner: s.text("In a conflict, the transaction that holds the lock on the key."),
  detail: s.text(),
};
export const Why = s.named("Why", s.object({ code }, CIRCUMSTANCES));
const error = s.openObject({ code, message: s.text(), next: s.text("What to do about the error.") });
export const Problem = s.named("Problem", s.object({ error }));
export const COMMITTED = { outcome: s.choice(["committed"]), txn: Id };
const Refused = s.named("Refused", s.object({ outcome: s.choice(["aborted", "unknown"]), txn: Id, why: Why, error }));
/** A request that is refused before its transaction begins has no outcome. */
const Failed = s.either(Refused, Problem);

export const DURABLE = "Committed and durable on every replica.";
export const LATE = { 504: "The request timed out." };
export const NO_NODE = { 404: "The node does not exist." };
export const NO_VOTER = { 404: "The node does not exist or does not vote." };
export const WRITTEN = {
  200: s.json(s.named("Committed", s.object(COMMITTED, { existed: s.flag(), ...POSITION })), DURABLE),
  409: s.json(Refused, "Aborted. Nothing was written."),
  422: s.json(Failed, "The id or Idempotency-Key was already used for another request. Nothing was written."),
  503: s.json(Failed, "Nothing was written: the server is overloaded, a required node is down, or the disk is full."),
  504: s.json(
    Failed,
    "The outcome is unknown: the transaction may have committed. Look it up with GET /v1/transactions/{id}.",
  ),
};
export const EVENTS = s.media("text/event-stream", s.text(), "Events, until the client disconnects.");
export const EMPTY = s.object({}, {}, "An empty object.");
