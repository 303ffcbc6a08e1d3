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
import { BOUND_FIELDS, type Bounds, boundsIn, probeOf, requireMeantEnd, unambiguous } from "../protocol/query-keys.js";
import {
  numberOf,
  queryOf,
  READ_FIELDS,
  type Request,
  readObject,
  readOptionsOf,
  writeOptionsFrom,
} from "../protocol/request.js";
import type { Route } from "../route.js";

const CLEAR_FIELDS = [...BOUND_FIELDS, "limit", "reverse"];
const SCAN_FIELDS = [...CLEAR_FIELDS, "values", "expiries"];
const LINES = "application/x-ndjson";

export const readRoutes: readonly Route[] = [
  {
    operationId: "scan",
    method: "get",
    path: "/v1/scan",
    async answer(request, { cluster }) {
      const given = queryOf(request, [...SCAN_FIELDS, ...READ_FIELDS]);
      const options = readOptionsOf(given);
      const expiries = flagOf(given.expiries) ?? false;
      if (typeof expiries !== "boolean") throw mustBe("expiries", "true or false", expiries);
      const look = lookWith(cluster, options, flagOf(given.values) !== false, expiries);
      const query = scanOf(given, await boundsIn(given, probeOf(cluster, options)));
      const page = await look(query);
      if (wantsLines(request)) return linesFrom(request, query, page, look);
      return ok(page.next ? { ...page, next: unambiguous(page.next) } : page);
    },
  },
  {
    operationId: "clear",
    method: "delete",
    path: "/v1/scan",
    async answer(request, { cluster }) {
      const { deadlineMs, protocol, all, ...given } = queryOf(request, [
        ...CLEAR_FIELDS,
        "all",
        "deadlineMs",
        "protocol",
      ]);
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
    method: "post",
    path: "/v1/snapshot",
    async answer(request, { cluster }) {
      const { query, options } = await snapshotIn(request);
      const { entries, pages, ...reading } = await cluster.snapshot(query, options);
      return ok({ entries: entries.map(keyBody), pages: pages.map(pageBody), ...reading });
    },
  },
];

/** The cluster checks the scan. */
function scanOf(given: Record<string, string>, bounds: Bounds): ScanQuery {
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

/** The cluster checks what is in the lists. */
async function snapshotIn(request: Request): Promise<{ query: SnapshotQuery; options: ReadOptions }> {
  const body = await readObject(request, ["keys", "scans", "held", "expiries", ...READ_FIELDS], BODY_BYTES.transaction);
  const { keys, scans, held, expiries, ...options } = body;
  const query = compact({ keys, scans, held: withBytes(held, "held"), expiries });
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
