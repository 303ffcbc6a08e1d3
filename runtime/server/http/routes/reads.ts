/** Routes for reads beyond a single key: a scan, as pages or as a stream of lines, and a snapshot. */

import { z } from "@hono/zod-openapi";
import { stream } from "hono/streaming";
import type { Cluster } from "../../../api/cluster/cluster.js";
import { LIMITS } from "../../../api/limits.js";
import type {
  Entry,
  ReadOptions,
  ReadResult,
  ScanPage,
  ScanQuery,
  SnapshotQuery,
  SnapshotScan,
} from "../../../api/reads.js";
import { compact } from "../../../support/defined-properties.js";
import { errorForClient } from "../incidents.js";
import { answerToError, answerToResult, ok, valueBody, withBytes } from "../protocol/answers.js";
import { BODY_BYTES } from "../protocol/body.js";
import {
  jsonName,
  keysIn,
  numberOf,
  queryOf,
  READ_FIELDS,
  type Request,
  readObject,
  readOptionsOf,
  writeOptionsFrom,
} from "../protocol/request.js";
import type { Route } from "../route.js";
import {
  BAD,
  Bound,
  Check,
  DOWN,
  Json,
  json,
  Key,
  KeyJson,
  LARGE,
  LATE,
  Limit,
  Problem,
  Range,
  ReadQuery,
  WRITTEN,
  WriteQuery,
} from "../schemas.js";

const BOUNDS = ["prefix", "start", "end"];
const CLEAR_FIELDS = [...BOUNDS, ...BOUNDS.map(jsonName), "limit", "reverse"];
const SCAN_FIELDS = [...CLEAR_FIELDS, "values"];
const LINES = "application/x-ndjson";

const BoundText = z
  .string()
  .describe("A bound as a string. Bounds between two keys, such as those in `next`, have only this form.");
const RangeVersion = z
  .string()
  .meta({ description: "The version to pass to a `rangeUnchanged` check.", example: "2.1u7z2zxe48o" });
const ScanText = z
  .object({
    prefix: z.string().describe("A key prefix. An alternative to start and end."),
    start: BoundText,
    end: BoundText,
    limit: Limit,
    reverse: z.boolean().describe("If true, keys are returned in descending order."),
    values: z.boolean().describe("If false, only keys are returned."),
  })
  .partial();
const BoundsJson = z.object({ prefixJson: KeyJson, startJson: KeyJson, endJson: KeyJson }).partial();
const Scan = ScanText.extend({
  prefix: Key.optional().describe("A string, or the first parts of a composite key. An alternative to start and end."),
  start: Bound.optional(),
  end: Bound.optional(),
}).openapi("Scan");
const EntryBody = z
  .object({ key: Key, value: Json.optional(), bytes: z.string().optional(), version: z.string().optional() })
  .openapi("Entry");
const READING = { replica: z.string(), read: z.enum(["linearizable", "committed"]), waited: z.boolean() };
const Page = z
  .object({
    entries: z.array(EntryBody),
    range: Range.describe("The range that this page covers completely."),
    version: RangeVersion,
    next: ScanText.optional().describe("The query for the next page."),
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
  })
  .partial()
  .extend(ReadQuery.partial().shape)
  .openapi("Question");
const SnapshotBody = z.object({ entries: z.array(EntryBody), pages: z.array(Page), ...READING }).openapi("Snapshot");

export const readRoutes: readonly Route[] = [
  {
    operationId: "scan",
    method: "get",
    path: "/v1/scan",
    summary: "Read a range of keys",
    description: "Returns one page. With `accept: application/x-ndjson`, the response is a stream of JSON lines.",
    request: { query: ScanText.extend(ReadQuery.partial().shape).extend(BoundsJson.shape) },
    responses: { 200: json(Page, "One page, read from a consistent snapshot."), ...BAD, ...DOWN, ...LATE },
    async answer(request, { cluster }) {
      const given = queryOf(request, [...SCAN_FIELDS, ...READ_FIELDS]);
      const look = lookWith(cluster, readOptionsOf(given), flagOf(given.values) !== false);
      const page = await look(scanOf(given));
      return wantsLines(request) ? linesFrom(request, page, look) : ok(page);
    },
  },
  {
    operationId: "clear",
    method: "delete",
    path: "/v1/scan",
    summary: "Delete all keys with a prefix or in a range",
    request: {
      query: ScanText.omit({ values: true })
        .extend(BoundsJson.shape)
        .extend(WriteQuery.omit({ id: true }).shape),
    },
    responses: {
      ...WRITTEN,
      200: json(Cleared, "All keys were deleted, in transactions of up to 1,000 keys each."),
      ...BAD,
    },
    async answer(request, { cluster }) {
      const { deadlineMs, protocol, ...given } = queryOf(request, [...CLEAR_FIELDS, "deadlineMs", "protocol"]);
      const how = writeOptionsFrom(compact({ deadlineMs, protocol }));
      const { attempts: _, txn = "", ...ended } = await cluster.clear(scanOf(given), how);
      return ended.outcome === "committed"
        ? ok({ outcome: ended.outcome, deleted: ended.value })
        : answerToResult({ ...ended, txn });
    },
  },
  {
    operationId: "snapshot",
    method: "post",
    path: "/v1/snapshot",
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
    async answer(request, { cluster }) {
      const { query, options } = await snapshotIn(request);
      const { entries, pages, ...reading } = await cluster.snapshot(query, options);
      return ok({ entries: entries.map(keyBody), pages: pages.map(pageBody), ...reading });
    },
  },
];

/** The cluster checks the scan. */
function scanOf(given: Record<string, string>): ScanQuery {
  const limit = given.limit && numberOf(given.limit);
  return compact({ ...keysIn(given, BOUNDS), limit, reverse: flagOf(given.reverse) }) as ScanQuery;
}

/** True or false, or the text as it is for the message that refuses it. */
function flagOf(text: string | undefined): boolean | string | undefined {
  return text === "true" || text === "false" ? text === "true" : text;
}

type PageBody = { entries: object[]; next?: SnapshotScan };

function lookWith(cluster: Cluster, options: ReadOptions, values: boolean) {
  return async (query: ScanQuery): Promise<PageBody> => {
    if (values) return pageBody(await cluster.scan(query, options));
    const { keys, next, ...page } = await cluster.keys(query, options);
    return { entries: keys.map((key) => ({ key })), ...page, ...(next && { next: { ...next, values } }) };
  };
}

/** The cluster checks what is in the lists. */
async function snapshotIn(request: Request): Promise<{ query: SnapshotQuery; options: ReadOptions }> {
  const body = await readObject(request, ["keys", "scans", "held", ...READ_FIELDS], BODY_BYTES.transaction);
  const { keys, scans, held, ...options } = body;
  const query = compact({ keys, scans, held: withBytes(held, "held") });
  return { query: query as SnapshotQuery, options: options as ReadOptions };
}

/** Values look as everywhere over HTTP. */
function pageBody({ entries, ...page }: ScanPage): PageBody {
  return { entries: entries.map(keyBody), ...page };
}

function wantsLines(request: Request): boolean {
  return (request.req.header("accept") ?? "").includes(LINES);
}

/** All entries from a first page on, one a line. What goes wrong later than with the first page is the last line. */
function linesFrom(request: Request, first: PageBody, look: ReturnType<typeof lookWith>): Response {
  request.header("content-type", LINES);
  request.header("cache-control", "no-store");
  return stream(request, async (lines) => {
    let page = first;
    for (;;) {
      const text = page.entries.map((entry) => `${JSON.stringify(entry)}\n`).join("");
      await lines.write(text);
      if (page.next === undefined || lines.aborted) return;
      try {
        page = await look(page.next);
      } catch (error) {
        await lines.write(`${JSON.stringify(answerToError(errorForClient(error)).body)}\n`);
        return;
      }
    }
  });
}

function keyBody({ key, value, version }: Entry | ReadResult): object {
  return value === undefined ? { key } : { key, ...valueBody(value), version };
}
