/** Describes the routes for scans and snapshots. */

import { z } from "@hono/zod-openapi";
import { LIMITS } from "../../../runtime/api/limits.js";
import {
  BAD,
  Bound,
  Check,
  DOWN,
  Json,
  json,
  Key,
  KeyInQuery,
  KeyJson,
  LARGE,
  LATE,
  Limit,
  type Operations,
  Problem,
  Range,
  ReadQuery,
  WRITTEN,
  WriteQuery,
} from "./schemas.js";

const RangeVersion = z
  .string()
  .meta({ description: "The version to pass to a `rangeUnchanged` check.", example: "2.1u7z2zxe48o" });
const ScanText = z
  .object({
    prefix: KeyInQuery,
    start: KeyInQuery,
    end: KeyInQuery,
    limit: Limit,
    reverse: z.boolean().describe("If true, keys are returned in descending order."),
    values: z.boolean().describe("If false, only keys are returned."),
    expiries: z
      .boolean()
      .describe("If true, the values are read again with their `expiresAt`, so they can be newer than the page."),
  })
  .partial();
const BoundsJson = z.object({ prefixJson: KeyJson, startJson: KeyJson, endJson: KeyJson }).partial();
const Scan = ScanText.extend({
  prefix: Key.optional().describe("A string, or the first parts of a composite key. An alternative to start and end."),
  start: Bound.optional(),
  end: Bound.optional(),
}).openapi("Scan");
const EntryBody = z
  .object({
    key: Key,
    value: Json.optional(),
    bytes: z.string().optional(),
    version: z.string().optional(),
    expiresAt: z.number().optional(),
  })
  .openapi("Entry");
const READING = { replica: z.string(), read: z.enum(["linearizable", "committed"]), waited: z.boolean() };
const Page = z
  .object({
    entries: z.array(EntryBody),
    range: Range.describe("The range that this page covers completely."),
    version: RangeVersion,
    next: ScanText.extend(BoundsJson.shape).optional().describe("The query for the next page."),
    ...READING,
  })
  .openapi("Page");
const Cleared = z
  .object({
    outcome: z.literal("committed"),
    deleted: z.int().describe("The number of keys that were deleted."),
  })
  .openapi("Cleared");
const Question = z
  .object({
    keys: z.array(Key).max(LIMITS.readKeys),
    scans: z.array(Scan).max(LIMITS.readScans),
    held: z
      .array(Check)
      .max(LIMITS.checks)
      .describe("Checks on earlier reads, which must still hold in this snapshot."),
    expiries: z.boolean().describe("Whether to report when each of `keys` expires. Default: false."),
  })
  .partial()
  .extend(ReadQuery.partial().shape)
  .openapi("Question");
const Expiries = z
  .array(z.int().nullable())
  .optional()
  .describe("Milliseconds since the Unix epoch, or null for no expiry.");
const SnapshotBody = z
  .object({ entries: z.array(EntryBody), pages: z.array(Page), expiries: Expiries, ...READING })
  .openapi("Snapshot");

export const readOperations: Operations = {
  scan: {
    summary: "Read a range of keys",
    description:
      "Returns one page of the keys with `prefix`, or from `start` to before `end`. With `accept: application/x-ndjson`, the response is a stream of JSON lines.",
    request: { query: ScanText.extend(ReadQuery.partial().shape).extend(BoundsJson.shape) },
    responses: { 200: json(Page, "One page, read from a consistent snapshot."), ...BAD, ...DOWN, ...LATE },
  },
  clear: {
    summary: "Delete all keys with a prefix or in a range",
    request: {
      query: ScanText.omit({ values: true, expiries: true })
        .extend({ limit: z.int().min(1).optional().describe("The most keys to delete. Default: all.") })
        .extend({ all: z.boolean().optional().describe("Deletes all keys. An empty prefix is refused.") })
        .extend(BoundsJson.shape)
        .extend(WriteQuery.omit({ id: true }).shape),
    },
    responses: {
      ...WRITTEN,
      200: json(Cleared, "All keys were deleted, in transactions of up to 1,000 keys each."),
      ...BAD,
    },
  },
  snapshot: {
    summary: "Read keys and ranges from one consistent snapshot",
    request: { body: json(Question, "The keys and ranges to read.") },
    responses: {
      200: json(SnapshotBody, "The results, in the order of the request."),
      409: json(Problem, "A check in `held` failed."),
      ...BAD,
      ...LARGE,
      ...DOWN,
      ...LATE,
    },
  },
};
