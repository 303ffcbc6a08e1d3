/**
 * Flow control: counts the bytes that each node has been sent and may not have read yet. No link drops a message, so
 * a request must wait before it is sent. The count covers the whole way, also through a coordinator or to another machine.
 *
 * A node reads its mailbox in order. So its answer to a probe, which is a read of no keys, confirms what was sent before the probe.
 */

import type { Answer, Ask, Follow, Message, Read } from "../../../actors/message.js";
import type { Millis, NodeId } from "../../../actors/transaction.js";
import { Waiters } from "../../async/wake-up.js";
import { bytesOfEntries } from "../../validation/transaction-size.js";

export const BACKLOG_BYTES = 32 * 1024 * 1024;
/** A node reads about one backlog for each flush. So a slow disk gets another backlog for every 250 ms that a flush takes. */
const SLOW_DISK = { stepMs: 250, mostBacklogs: 8 };
/** Each write counts this much more, so that 32 MiB are at most 2,048 writes, which may all stay open at some node. */
const WRITE_OVERHEAD = 16 * 1024;
/** The same for a query and for each of its keys. All small queries that the router lets wait fit into one backlog. */
const QUERY_OVERHEAD = { query: 2048, key: 64 };
/** A healthy node confirms this much long before its backlog is full. */
const PROBE_EVERY_BYTES = BACKLOG_BYTES / 4;
/** A probe is lost only if a connection fails, so it is repeated seldom. */
const PROBE_AGAIN_MS = 2000;
/** The request number of a probe is one of these plus the KiB that it confirms. No exchange counts that far. */
const PROBES = { writes: 2 ** 52, queries: 2 ** 51 };

export type Query = Read | Follow | Ask;
type Request = Query | Extract<Message, { kind: "begin" | "prepare" }>;

/** What a request counts for in a backlog, in whole KiB. */
export function bytesOf(request: Request): number {
  const inKib = (bytes: number): number => Math.ceil(bytes / 1024) * 1024;
  if (request.kind === "begin" || request.kind === "prepare")
    return WRITE_OVERHEAD + inKib(bytesOfEntries(request.operations) + bytesOfEntries(request.checks));
  if (request.kind !== "read") return QUERY_OVERHEAD.query;
  let bytes = request.held ? bytesOfEntries(request.held) + QUERY_OVERHEAD.key * request.held.length : 0;
  for (const key of request.keys) bytes += QUERY_OVERHEAD.key + key.length;
  for (const { range } of request.ranges ?? [])
    bytes += QUERY_OVERHEAD.key + (range.start?.length ?? 0) + (range.end?.length ?? 0);
  return QUERY_OVERHEAD.query + inKib(bytes);
}

/** `sent`, `probed` and `read` are running totals. `waitedMs` is the time since the node has last confirmed a probe. */
type Backlog = { sent: number; probed: number; read: number; waitedMs: Millis | undefined };

export class Backlogs {
  /** The nodes whose backlog is full. */
  readonly full = new Set<NodeId>();
  /** Wakes when a backlog is no longer full. */
  readonly room = new Waiters();
  readonly #backlogs = new Map<NodeId, Backlog>();
  readonly #post: (node: NodeId, probe: Message) => void;
  readonly #flushMsOf: (node: NodeId) => Millis;
  readonly #firstProbe: number;

  constructor(
    post: (node: NodeId, probe: Message) => void,
    flushMsOf: (node: NodeId) => Millis,
    of: keyof typeof PROBES = "writes",
  ) {
    this.#firstProbe = PROBES[of];
    this.#post = post;
    this.#flushMsOf = flushMsOf;
  }

  /** Counts a request for each node that it will reach. */
  add(nodes: readonly NodeId[], request: Request): void {
    const bytes = bytesOf(request);
    for (const node of nodes) {
      const backlog = this.#backlogOf(node);
      backlog.sent += bytes;
      if (backlog.sent - backlog.probed >= PROBE_EVERY_BYTES) this.#probe(node, backlog);
      if (this.#isFull(node, backlog)) this.full.add(node);
    }
  }

  onAnswer({ request }: Answer, node: NodeId): void {
    const kib = request - this.#firstProbe;
    if (kib >= 0 && kib < this.#firstProbe) this.#confirm(node, kib * 1024);
  }

  /** A node that ends loses its mailbox, and nothing is kept for a node that is down. */
  clear(node: NodeId): void {
    this.#confirm(node, this.#backlogOf(node).sent);
  }

  /** Starts `waitedMs` again from zero. */
  restartWait(node: NodeId): void {
    this.#confirm(node, 0);
  }

  bytes(node: NodeId): number {
    const { sent = 0, read = 0 } = this.#backlogs.get(node) ?? {};
    return sent - read;
  }

  /** How long the node has been confirming nothing, although it was probed. */
  waitedMs(node: NodeId): Millis {
    return this.#backlogs.get(node)?.waitedMs ?? 0;
  }

  /** To be called every `ms`, which must divide two seconds. A stall of this process therefore does not count. */
  tick(ms: Millis): void {
    for (const [node, backlog] of this.#backlogs) {
      if (backlog.waitedMs === undefined) continue;
      backlog.waitedMs += ms;
      if (backlog.waitedMs % PROBE_AGAIN_MS === 0) this.#probe(node, backlog);
    }
  }

  #probe(node: NodeId, backlog: Backlog): void {
    backlog.probed = backlog.sent;
    backlog.waitedMs ??= 0;
    const request = this.#firstProbe + backlog.sent / 1024;
    // A node answers this consistency at once, also while it catches up or waits for its witnesses.
    this.#post(node, { kind: "read", request, keys: [], consistency: "committed", deadlineMs: PROBE_AGAIN_MS });
  }

  #confirm(node: NodeId, upTo: number): void {
    const backlog = this.#backlogOf(node);
    backlog.read = Math.max(backlog.read, upTo);
    backlog.probed = Math.max(backlog.probed, upTo);
    backlog.waitedMs = backlog.read < backlog.probed ? 0 : undefined;
    if (!this.#isFull(node, backlog) && this.full.delete(node)) this.room.wakeAll();
  }

  #isFull(node: NodeId, { sent, read }: Backlog): boolean {
    if (sent - read < BACKLOG_BYTES) return false;
    const backlogs = Math.min(Math.floor(this.#flushMsOf(node) / SLOW_DISK.stepMs), SLOW_DISK.mostBacklogs);
    return sent - read >= backlogs * BACKLOG_BYTES;
  }

  #backlogOf(node: NodeId): Backlog {
    const backlog = this.#backlogs.get(node) ?? { sent: 0, probed: 0, read: 0, waitedMs: undefined };
    if (backlog.sent === 0) this.#backlogs.set(node, backlog);
    return backlog;
  }
}
