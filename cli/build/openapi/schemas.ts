/** Schemas that several routes share in their descriptions for `/v1/openapi.json`. */

import { type RouteConfig, z } from "@hono/zod-openapi";
import { DEFAULT_DEADLINE_MS, DEFAULT_ENTRIES, LIMITS } from "../../../runtime/api/limits.js";
import type { Operation as ApiOperation } from "../../../runtime/api/operations.js";
import { grouped, inUnits } from "../../../runtime/support/text.js";

/** Descriptions by the `operationId` of their routes, which are in the file of the same name in `runtime/server/http/routes`. */
export type Operations = Readonly<
  Record<string, Pick<RouteConfig, "summary" | "description" | "request" | "responses">>
>;

export const KeyText = z
  .string()
  .meta({ description: `1 to ${grouped(LIMITS.keyBytes)} bytes. Slashes need no escaping.`, example: "a" });
const KeyParts = z
  .array(z.union([z.string(), z.number(), z.boolean()]))
  .min(1)
  .max(LIMITS.keyParts);
export const Key = z.union([KeyText, KeyParts]).meta({
  description: "A string, or a composite key: an array that sorts element by element.",
  example: ["accounts", 5],
});
export const Bound = Key.describe("A range includes `start` and excludes `end`. Keys sort by their bytes.");
export const Range = z.object({ start: Bound.optional(), end: Bound.optional() }).openapi("Range");
export const KeyJson = z
  .string()
  .meta({ description: "A key as JSON: an array, or a string.", example: '["accounts",5]' });
export const KeyInQuery = z
  .string()
  .describe('A string, or an array in JSON such as `["accounts"]`. The suffix `Json` takes both kinds as JSON.');
export const Id = z
  .string()
  .max(LIMITS.idCharacters)
  .meta({ description: "The id of a transaction.", example: "01J9ZC3W7W8QK6Y2V6W1T0A5XN" });
export const Json = z.any().describe(`Any JSON value of at most ${inUnits(LIMITS.valueBytes)}.`);
export const Bytes = z.string().describe("Binary data in base64. An alternative to a JSON value.");
export const Protocol = z.enum(["2pc", "3pc"]).describe("Default: the protocol of the cluster.");
export const Deadline = z
  .int()
  .min(1)
  .max(LIMITS.deadlineMs)
  .describe(`The timeout in milliseconds. Default: ${DEFAULT_DEADLINE_MS}.`);
export const Ttl = z
  .int()
  .min(1)
  .describe("Time to live: the key is deleted after this many milliseconds, unless it is written again.");

export const Why = z
  .object({
    code: z.string().meta({ description: "A stable error code.", example: "conflict" }),
    node: z.string().optional(),
    key: Key.optional(),
    file: z.string().optional().describe("The path of the file, if the error is about a file."),
    range: Range.optional().describe("The range in which a key was added, deleted or changed since it was read."),
    constraint: z
      .string()
      .optional()
      .meta({ description: "The constraint that would be violated.", example: "min 0 on accounts/" }),
    winner: z.string().optional().describe("In a conflict, the transaction that holds the lock on the key."),
    detail: z.string().optional(),
  })
  .openapi("Why");
export const Problem = z
  .object({ error: z.object({ code: z.string(), message: z.string(), next: z.string() }).catchall(z.any()) })
  .openapi("Problem");
export const Committed = z
  .object({ outcome: z.literal("committed"), txn: Id, existed: z.boolean().optional() })
  .openapi("Committed");
export const Refused = z
  .object({ outcome: z.enum(["aborted", "unknown"]), txn: Id, why: Why, error: Problem.shape.error })
  .openapi("Refused");

export const Path = z.string().meta({
  description: `A relative path of at most ${grouped(LIMITS.pathBytes)} bytes, with slashes between its segments. No segment may be empty, \`.\` or \`..\`.`,
  example: "invoices/7.pdf",
});
export const Size = z.int().min(0).describe("The size in bytes.");
export const Mode = z
  .int()
  .min(0)
  .max(0o777)
  .meta({ description: "The Unix permissions for a downloaded copy, for example 493 for 0o755.", example: 493 });
export const Digest = z.string().describe("SHA-256 in hexadecimal.");
export const Staged = z.object({ staged: z.string(), size: Size, digest: Digest }).openapi("Staged");

export const ExpiresAt = z
  .int()
  .min(1)
  .describe("When the key expires, in milliseconds since the Unix epoch. An alternative to ttlMs.");

const OPERATION_KINDS = {
  put: z.object({
    op: z.literal("put"),
    key: Key,
    value: Json.optional(),
    bytes: Bytes.optional(),
    ttlMs: Ttl.optional(),
    expiresAt: ExpiresAt.optional(),
  }),
  del: z.object({ op: z.literal("del"), key: Key }),
  add: z.object({
    op: z.literal("add"),
    key: Key,
    delta: z.int(),
    ttlMs: Ttl.describe(
      "If the addition creates the key, the key expires after this many milliseconds. An existing key keeps its expiry.",
    ).optional(),
  }),
  writeFile: z.object({
    op: z.literal("writeFile"),
    path: Path,
    content: z.union([z.string(), Staged]).optional().describe("A string, or the response of POST /v1/contents."),
    bytes: z
      .string()
      .optional()
      .describe(`At most ${inUnits(LIMITS.inlineBytes)} of binary data in base64. An alternative to content.`),
    type: z.string().optional().describe("The file's content type."),
    modifiedAt: z.int().optional().describe("Milliseconds since the Unix epoch. Default: now."),
    mode: Mode.optional(),
  }),
  copyFile: z.object({ op: z.literal("copyFile"), path: Path, source: Path }),
  deleteFile: z.object({ op: z.literal("deleteFile"), path: Path }),
} satisfies { [Name in ApiOperation["op"]]: z.ZodType<{ op: Name }> };
export const Operation = z.union(Object.values(OPERATION_KINDS)).openapi("Operation");
export const Check = z
  .union([
    z.object({ key: Key, is: z.enum(["exists", "absent"]) }),
    z.object({ key: Key, is: z.literal("equals"), value: Json.optional(), bytes: Bytes.optional() }),
    z.object({ key: Key, is: z.literal("version"), version: Id }),
    z.object({ path: Path, is: z.enum(["exists", "absent"]) }),
    z.object({ path: Path, is: z.literal("version"), version: Id }),
    z.object({
      is: z.literal("rangeUnchanged"),
      range: Range,
      version: z.string().describe("The `version` of the page that a scan returned."),
    }),
  ])
  .openapi("Check");
export const Anything = z.record(z.string(), z.any());
/** How many entries a page may have. */
export const Limit = z
  .int()
  .min(1)
  .max(LIMITS.pageEntries)
  .describe(`The maximum number of entries. Default: ${DEFAULT_ENTRIES}.`);
export const IdPath = z.object({ id: Id });
export const NodePath = z.object({ id: z.string().meta({ description: "The name of a node.", example: "n1" }) });
export const WriteQuery = z.object({ id: Id, protocol: Protocol, deadlineMs: Deadline }).partial();
export const IdempotencyKey = z.object({
  "idempotency-key": z
    .string()
    .optional()
    .describe(
      "At most one request of a token commits under this key, which is remembered for a day. A retry is executed if none has committed. An `id` in the request wins. Quotes are optional.",
    ),
});
export const ReadQuery = z.object({
  read: z.enum(["linearizable", "committed"]).describe("Default: linearizable."),
  replica: z.string().describe("The replica that must answer."),
  deadlineMs: Deadline,
});

export function media<Schema extends z.ZodType>(type: string, schema: Schema, description: string) {
  return { description, content: { [type]: { schema } } };
}

export function json<Schema extends z.ZodType>(schema: Schema, description: string) {
  return media("application/json", schema, description);
}

export const EMPTY = json(z.object({}), "An empty object.");

export const BAD = {
  400: json(Problem, "The request is not valid."),
  403: json(Problem, "The request is cross-site, or the token does not allow it."),
};
export const NO_NODE = { 404: json(Problem, "The node does not exist.") };
export const NOT_JSON = { 415: json(Problem, "The content type is not application/json.") };
export const LARGE = { 413: json(Problem, "The request exceeds a size limit.") };
export const DOWN = { 503: json(Problem, "The cluster or a required node is unavailable.") };
export const LATE = { 504: json(Problem, "The request timed out.") };
export const WRITTEN = {
  200: json(Committed, "Committed and durable on every replica."),
  409: json(Refused, "Aborted. Nothing was written."),
  422: json(Refused, "The id or Idempotency-Key was already used for another request. Nothing was written."),
  503: json(Refused, "Aborted: a required node is down, or the disk is full."),
  504: json(
    Refused,
    "The outcome is unknown: the transaction may have committed. Look it up with GET /v1/transactions/{id}.",
  ),
};
