/** Routes for reads beyond a single key: a scan, as pages or as a stream of lines, and a snapshot. */

import { stream } from "hono/streaming";
import type { StreamingApi } from "hono/utils/stream";
import { chunksOf } from "../../../addons/jobs/key-requests.js";
import type { ReturningCluster } from "../../../api/cluster/cluster.js";
import { AyesError } from "../../../api/errors.js";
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
import { selectsAll } from "../../../validation/deletions.js";
import { mustBe } from "../../../validation/expectations.js";
import { errorForClient } from "../incidents.js";
import { answerToError, answerToResult, ok, valueBody, withBytes } from "../protocol/answers.js";
import { BODY_BYTES } from "../protocol/body.js";
import { handOver, pauseAfter, withShare } from "../protocol/counted-stream.js";
import { requireRoomToAnswer, type Share } from "../protocol/memory.js";
import { type Bounds, boundsIn, probeOf, requireMeantEnd, unambiguous } from "../protocol/query-keys.js";
import { headerOf, numberOf, type Query, type Request, readOptionsOf, writeOptionsFrom } from "../protocol/request.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";
import * as shared from "./schemas.js";

const LINES = "application/x-ndjson";

const { Key, KeyInQuery, KeyJson } = shared;
const BOUNDS = {
  prefix: KeyInQuery,
  prefixJson: KeyJson,
  start: KeyInQuery,
  startJson: KeyJson,
  end: KeyInQuery,
  endJson: KeyJson,
};
const PAGING = {
  limit: shared.Limit,
  reverse: s.flag("If true, keys are taken in descending order."),
  values: s.flag("If false, only keys are returned."),
};
const prefix = s.described(Key, "A string, or the first parts of a composite key. An alternative to start and end.");
const Scan = s.named("Scan", s.partial({ prefix, start: shared.Bound, end: shared.Bound, ...PAGING }));
const STORED = { value: shared.Json, bytes: shared.Bytes, version: shared.Id, expiresAt: shared.Time };
const entries = s.list(s.named("Entry", s.object({ key: Key }, STORED)));
const range = s.described(shared.Range, "The range that this page covers completely.");
const next = s.partial({ ...BOUNDS, ...PAGING }, "The query for the next page.");
const PAGE = { entries, range, version: shared.RangeVersion, ...shared.READING };
const Page = s.named("Page", s.object(PAGE, { next, ...shared.POSITION }));
const Cleared = s.named("Cleared", s.object({ outcome: shared.COMMITTED.outcome, deleted: s.integer() }));
const Question = s.partial({
  keys: s.list(Key, undefined, LIMITS.readKeys),
  scans: s.list(Scan, undefined, LIMITS.readScans),
  held: s.list(shared.Check, "Checks on earlier reads, which must still hold in this snapshot.", LIMITS.checks),
  expiries: s.flag("Whether to report when each of `keys` expires. Default: false."),
  ...shared.READ_OPTIONS,
});
const Expiries = s.list(s.nullable(s.integer()), "Milliseconds since the Unix epoch, or null for no expiry.");
const Snapshot = s.object(
  { entries, pages: s.list(Page), ...shared.READING },
  { expiries: Expiries, ...shared.POSITION },
);

export const readRoutes: readonly Route[] = [
  {
    operationId: "scan",
    summary: "Read a range of keys",
    description: `Returns one page of the keys with \`prefix\`, or from \`start\` to before \`end\`. With \`accept: ${LINES}\`, the response is a stream of JSON lines.`,
    method: "get",
    path: "/v1/scan",
    query: s.partial({
      ...BOUNDS,
      ...PAGING,
      expiries: s.flag(
        "If true, the values are read again with their `expiresAt`, so they can be newer than the page.",
      ),
      ...shared.READ_OPTIONS,
    }),
    responses: {
      200: {
        description: "One page, read from a consistent snapshot.",
        content: { "application/json": { schema: Page }, [LINES]: { schema: s.text("One entry on each line.") } },
      },
      ...shared.LATE,
    },
    async answer({ request, query: given }, { cluster }) {
      const options = readOptionsOf(given);
      const expiries = flagOf(given.expiries) ?? false;
      if (typeof expiries !== "boolean") throw mustBe("expiries", "true or false", expiries);
      const look = lookWith(cluster, options, flagOf(given.values) !== false, expiries);
      const query = scanOf(given, await boundsIn(given, probeOf(cluster, options)));
      const page = await look(query);
      if (headerOf(request, "accept")?.includes(LINES)) return linesFrom(request, query, page, look);
      return ok(page.next ? { ...page, next: unambiguous(page.next) } : page);
    },
  },
  {
    operationId: "clear",
    summary: "Delete all keys with a prefix or in a range",
    method: "delete",
    path: "/v1/scan",
    query: s.partial({
      ...BOUNDS,
      limit: s.integer("The most keys to delete. Default: all.", 1),
      reverse: PAGING.reverse,
      all: s.flag("Deletes all keys. An empty prefix is refused."),
      deadlineMs: shared.COMMIT_OPTIONS.deadlineMs,
      protocol: shared.COMMIT_OPTIONS.protocol,
    }),
    responses: {
      ...shared.WRITTEN,
      200: s.json(Cleared, "The number of keys that were deleted, in transactions of up to 1,000 keys each."),
    },
    async answer({ query: { deadlineMs, protocol, all, ...given } }, { cluster }) {
      const how = writeOptionsFrom(compact({ deadlineMs, protocol }));
      const hasKey = probeOf(cluster, compact({ deadlineMs: how.deadlineMs }));
      const bounds = await boundsIn(given, hasKey);
      if (all === undefined && (Object.keys(bounds).length === 0 || selectsAll(bounds))) {
        const detail = "a deletion requires a prefix, a start or an end that is not empty. Nothing was deleted";
        throw new AyesError("invalid", detail, { next: "to delete all keys, use ?all=true" });
      }
      await requireMeantEnd(given, bounds, hasKey);
      const query = { ...scanOf(given, bounds), ...compact({ all: flagOf(all) as boolean | undefined }) };
      const { attempts: _, txn = "", ...ended } = await cluster.clear(query, how);
      return ended.outcome === "committed"
        ? ok({ outcome: ended.outcome, deleted: ended.value })
        : answerToResult({ ...ended, txn });
    },
  },
  {
    operationId: "snapshot",
    summary: "Read keys and ranges from one consistent snapshot",
    method: "post",
    path: "/v1/snapshot",
    ignoresUnknown: true,
    body: s.named("Question", Question),
    bodyBytes: BODY_BYTES.transaction,
    responses: {
      200: s.json(s.named("Snapshot", Snapshot), "The results, in the order of the request."),
      409: "A check in `held` failed.",
      ...shared.LATE,
    },
    async answer({ body: { keys, scans, held, expiries, ...options } }, { cluster }) {
      // The cluster checks what is in the lists.
      const query = compact({ keys, scans, held: withBytes(held, "held"), expiries }) as SnapshotQuery;
      const { entries, pages, ...reading } = await cluster.snapshot(query, options as ReadOptions);
      return ok({ entries: entries.map(keyBody), pages: pages.map(pageBody), ...reading });
    },
  },
];

/** The cluster checks the scan. */
function scanOf(given: Query, bounds: Bounds): ScanQuery {
  const limit = given.limit && numberOf(given.limit);
  return compact({ ...bounds, limit, reverse: flagOf(given.reverse) }) as ScanQuery;
}

/** True or false, or the text as it is for the message that refuses it. Python writes the flags of `next` as `True` and `False`. */
function flagOf(text: string | undefined): boolean | string | undefined {
  return /^(true|false)$/i.test(text ?? "") ? text?.toLowerCase() === "true" : text;
}

type PageBody = { entries: object[]; next?: SnapshotScan };

function lookWith(cluster: ReturningCluster, options: ReadOptions, values: boolean, expiries: boolean) {
  return async (query: ScanQuery): Promise<PageBody> => {
    if (values && expiries) return withExpiries(cluster, await cluster.scan(query, options), options);
    if (values) return pageBody(await cluster.scan(query, options));
    const { keys, next, ...page } = await cluster.keys(query, options);
    return { entries: keys.map((key) => ({ key })), ...page, ...(next && { next: { ...next, values } }) };
  };
}

/** Only a snapshot of named keys reports expiries. Its entries replace those of the scan, so that each value has its own expiry. */
async function withExpiries(cluster: ReturningCluster, page: ScanPage, options: ReadOptions): Promise<PageBody> {
  const entries: object[] = [];
  for (const some of chunksOf(page.entries, LIMITS.readKeys)) {
    const again = await cluster.snapshot({ keys: some.map(({ key }) => key), expiries: true }, options);
    for (const [index, entry] of again.entries.entries()) {
      const expiresAt = again.expiries?.[index];
      if (entry.value !== undefined) entries.push({ ...keyBody(entry), ...(expiresAt && { expiresAt }) });
    }
  }
  return { ...page, entries };
}

/** Values look as everywhere over HTTP. */
function pageBody({ entries, ...page }: ScanPage): PageBody {
  return { entries: entries.map(keyBody), ...page };
}

/** All entries from a first page on, one a line. What goes wrong later than with the first page is the last line. */
function linesFrom(request: Request, start: ScanQuery, first: PageBody, look: ReturnType<typeof lookWith>): Response {
  let { chunks, bytes, next } = linesOf(first);
  requireRoomToAnswer(bytes);
  // A scan of one page is a single response, which has just got its room.
  let reserved = next === undefined ? bytes : 0;
  // The next page is probably as large as the last.
  const nextPage = async (share: Share, query: SnapshotScan): Promise<PageBody> => {
    [chunks, reserved] = [[], bytes];
    await share.add(bytes);
    await pauseAfter(bytes);
    return look(query);
  };
  // A page without room is dropped, and read again when it has room.
  const send = async (out: StreamingApi, share: Share): Promise<void> => {
    for (let query: SnapshotScan | undefined = start; ;) {
      share.hold(0);
      if (bytes <= reserved || share.tryAdd(bytes)) {
        share.hold(bytes, Number.POSITIVE_INFINITY);
        await handOver(out, chunks.splice(0));
        share.hold(0);
        query = next;
      }
      if (query === undefined || out.aborted) return;
      ({ chunks, bytes, next } = await nextPage(share, query).then(linesOf, (error: unknown) =>
        linesOf({ entries: [answerToError(errorForClient(error)).body as object] }),
      ));
    }
  };
  request.header("content-type", LINES);
  request.header("cache-control", "no-store");
  return stream(request, (out) => withShare(request, out, (share) => send(out, share)));
}

function linesOf({ entries, next }: PageBody): { chunks: Uint8Array[]; bytes: number; next: PageBody["next"] } {
  const lines = Buffer.from(entries.map((entry) => `${JSON.stringify(entry)}\n`).join(""));
  return { chunks: [lines], bytes: lines.length, next };
}

function keyBody({ key, value, version }: Entry | ReadResult): object {
  return value === undefined ? { key } : { key, ...valueBody(value), version };
}
