/**
 * Enforces `globalConcurrency` and `rateLimit` for one queue. Every claim with a limit compares and writes one key, so no two of them
 * count the same room. That key also counts the claims with a rate limit.
 *
 * No worker's clock decides when a claim leaves the window. Claims that this process saw `perMs` ago on its monotonic clock have
 * left it. For the time before it began to look, each claim leaves a key that the engine expires.
 */

import type { Key } from "../../../api/composite-keys.js";
import type { RateLimit } from "../../../api/jobs.js";
import { LIMITS } from "../../../api/limits.js";
import type { ScanPage } from "../../../api/reads.js";
import type { KeyCheck } from "../../../api/store.js";
import type { ClaimRequest, KeyAccess } from "../job-store.js";
import { entriesOf } from "../key-requests.js";
import { internalKindOf } from "../sagas/layout.js";
import { CLOCK_SKEW_MS } from "./heartbeat.js";
import { allOf, claimsKey, idIn, limitKey } from "./layout.js";
import { type KeyWrite, put } from "./rows.js";

/** No notification tells that another process has ended a lease, or that a key has expired. */
const POLL_MS = 200;
/** A time to live begins before the commit, and the claim takes effect after it. */
const COMMIT_MS = 250;
/** A window that no claim has used for this long beyond its length no longer sets the time to live. */
const UNUSED_WINDOW_MS = 24 * 60 * 60 * 1000;

/** `windowMs` is the longest `perMs` in use. Workers with a shorter one keep their claims that long too. */
type LimitRow = { claims: number; windowMs: number; windowUsedAt: number };

export type Allowance = {
  room: number;
  /** When to ask again if there was no room for a job. */
  retryMs: number;
  checks: KeyCheck[];
  writes(claimed: readonly { id: string }[]): KeyWrite[];
  committed(claimed: readonly { id: string }[]): void;
};

export class ClaimLimits {
  readonly #keys: KeyAccess;
  readonly #queue: string;
  readonly #windows = new Map<number, ClaimWindow>();

  constructor(keys: KeyAccess, queue: string) {
    this.#keys = keys;
    this.#queue = queue;
  }

  async allowance({
    globalConcurrency,
    rateLimit,
  }: Pick<ClaimRequest, "globalConcurrency" | "rateLimit">): Promise<Allowance> {
    const key = limitKey(this.#queue);
    const running = {
      prefix: allOf("running", this.#queue),
      limit: Math.min(globalConcurrency ?? 1, LIMITS.pageEntries),
    };
    const scans = [running, { prefix: allOf("claims", this.#queue), limit: 1 }].map((scan) => ({
      ...scan,
      values: false,
    }));
    const { entries, pages } = await this.#keys.snapshot({ keys: [key], scans });
    const { value, version } = entries[0] ?? {};
    const row = (value as LimitRow | undefined) ?? { claims: 0, windowMs: 0, windowUsedAt: 0 };
    const [leases, kept] = pages;
    let free = Number.POSITIVE_INFINITY;
    if (globalConcurrency !== undefined) free = globalConcurrency - (await this.#leasesIn(leases, globalConcurrency));
    const checks: KeyCheck[] = [version === undefined ? { key, is: "absent" } : { key, is: "version", version }];
    if (!rateLimit)
      return { room: free, retryMs: POLL_MS, checks, writes: () => [put(key, row)], committed: () => undefined };
    const window = this.#windowOf(rateLimit);
    const oldest = kept?.entries[0];
    // A page can be empty although keys follow, if it held only keys that had expired.
    const expired = oldest ? Number(idIn(oldest.key)) : kept?.next ? 0 : row.claims;
    window.observe(row.claims);
    const rest = rateLimit.max - (row.claims - Math.max(expired, window.passed()));
    return {
      room: Math.min(free, rest),
      retryMs: free < rest ? POLL_MS : Math.min(window.nextMs(), Math.max(POLL_MS, rateLimit.perMs / 100)),
      checks,
      writes: (claimed) => this.#countingWrites(row, rateLimit, countedAmong(claimed)),
      committed: (claimed) => window.observe(row.claims + countedAmong(claimed)),
    };
  }

  /** Counts the leases from their first page on, until there are `most`. Those of internal jobs do not count. */
  async #leasesIn(first: ScanPage | undefined, most: number): Promise<number> {
    const counts = ({ key }: { key: Key }): boolean => !internalKindOf(idIn(key));
    let count = first?.entries.filter(counts).length ?? 0;
    if (!first?.next || count >= most) return count;
    for await (const entry of entriesOf(this.#keys, { ...first.next, limit: LIMITS.pageEntries, values: false }))
      if (counts(entry) && ++count >= most) break;
    return count;
  }

  #countingWrites(row: LimitRow, { perMs }: RateLimit, count: number): KeyWrite[] {
    if (count === 0) return [];
    const now = Date.now();
    const isLongest = perMs >= row.windowMs || now > row.windowUsedAt + row.windowMs + UNUSED_WINDOW_MS;
    const next: LimitRow = {
      ...row,
      claims: row.claims + count,
      ...(isLongest && { windowMs: perMs, windowUsedAt: now }),
    };
    const ttlMs = next.windowMs + (this.#keys.expiresByClientClocks ? CLOCK_SKEW_MS : COMMIT_MS);
    return [put(limitKey(this.#queue), next), put(claimsKey(this.#queue, row.claims), count, ttlMs)];
  }

  #windowOf({ perMs }: RateLimit): ClaimWindow {
    return this.#windows.getOrInsertComputed(perMs, () => new ClaimWindow(perMs));
  }
}

function countedAmong(claimed: readonly { id: string }[]): number {
  return claimed.filter(({ id }) => !internalKindOf(id)).length;
}

/** The counts of claims that this process has seen, with the times at which they leave the window. */
class ClaimWindow {
  readonly #perMs: number;
  #pending: { claims: number; leavesAt: number }[] = [];
  #passed = 0;

  constructor(perMs: number) {
    this.#perMs = perMs;
  }

  observe(claims: number): void {
    // The count goes back only when the data has been restored from a backup.
    if (claims < this.#passed) [this.#pending, this.#passed] = [[], 0];
    if (claims <= (this.#pending.at(-1)?.claims ?? this.#passed)) return;
    this.#pending.push({ claims, leavesAt: performance.now() + this.#perMs });
  }

  /** The number of claims that are known to have left the window. */
  passed(): number {
    const now = performance.now();
    while (this.#pending[0] && this.#pending[0].leavesAt <= now) this.#passed = this.#pending.shift()?.claims ?? 0;
    return this.#passed;
  }

  nextMs(): number {
    const leavesAt = this.#pending[0]?.leavesAt ?? performance.now() + this.#perMs;
    return Math.max(1, Math.ceil(leavesAt - performance.now()));
  }
}
