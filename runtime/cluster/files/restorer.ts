/**
 * Gives a node that has started the contents of files that it lacks: all of them after a repair, and in an up-set those that
 * were written while it was away.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { type Digest, FILES, type FileRow, fileKey, pathIn } from "../../../actors/data/file.js";
import type { Key, NodeId } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import type { ReadOptions, ScanQuery, Snapshot, SnapshotQuery } from "../../api/reads.js";
import { type Backoff, backoffMs } from "../../async/backoff.js";
import { type Deferred, deferred } from "../../async/deferred.js";
import { handled } from "../../async/handled-promises.js";
import type { Host } from "../../nodes/hosts/host.js";
import type { Lack, LackPage } from "../../nodes/state/node-contents.js";
import type { Mender } from "./mender.js";

export type RestorerOptions = {
  replicas: readonly NodeId[];
  mender: Mender;
  snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot>;
  /** A node, if it is up. */
  host(node: NodeId): Host | undefined;
};

/** `contents`: how many were copied. `lost`: the files whose bytes no replica has. */
export type Restored = { contents: number; lost: string[] };

/** One pass. `later` is what it will need, but not yet. */
type Pass = Restored & { later: number };

/** Contents whose rows are read at once. */
const ROWS = 100;
const CALL_MS = 10_000;
/** Between two passes over a node that may come to lack more. */
const BACKOFF: Backoff = { firstMs: 100, maxMs: 5000 };

export class Restorer {
  readonly #options: RestorerOptions;
  readonly #restored = new Map<NodeId, Promise<Restored>>();
  readonly #attending = new Set<Promise<void>>();
  readonly #closing = new AbortController();

  constructor(options: RestorerOptions) {
    this.#options = options;
  }

  /** Call it when a node has started. It goes on in the background for as long as the node may lack contents. */
  attend(node: NodeId): void {
    const host = this.#options.host(node);
    if (!host || !this.#options.replicas.includes(node)) return;
    const first = deferred<Restored>();
    this.#restored.set(node, handled(first.promise));
    const attended = this.#attend(node, host, first).catch(first.reject);
    this.#attending.add(attended);
    void attended.then(() => this.#attending.delete(attended));
  }

  /**
   * Resolves when a node that has started has all contents that any replica has. Rejects when that cannot be. `hasInherited`: it
   * has contents from its old storage, which may be damaged.
   */
  async restored(node: NodeId, hasInherited = false): Promise<Restored> {
    const copied = (await this.#restored.get(node)) ?? { contents: 0, lost: [] };
    if (!hasInherited) return copied;
    const { contents, lost } = await this.mendAll(node);
    return { contents: copied.contents + contents, lost };
  }

  /** Compares all contents that the files of a node need, and brings back what is lost or damaged there. */
  async mendAll(node: NodeId): Promise<Restored> {
    const { snapshot, mender } = this.#options;
    const restored: Restored = { contents: 0, lost: [] };
    const seen = new Set<Digest>();
    for (let scan: ScanQuery | undefined = FILES; scan;) {
      const { pages }: Snapshot = await snapshot({ scans: [scan] }, { replica: node, read: "committed" });
      for (const { key, value } of pages[0]?.entries ?? []) {
        const row = value as FileRow;
        if (row.chunks === undefined || seen.has(row.digest)) continue;
        seen.add(row.digest);
        const fate = await mender.mend(node, row);
        if (fate === "mended") restored.contents += 1;
        else if (fate === "lost") restored.lost.push(pathIn(String(key)) ?? "");
      }
      scan = pages[0]?.next;
    }
    return restored;
  }

  /** Ends what is under way. */
  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all(this.#attending);
  }

  async #attend(node: NodeId, host: Host, first: Deferred<Restored>): Promise<void> {
    let contents = 0;
    for (let idlePasses = 1; ; idlePasses += 1) {
      // Asked before: of what it takes part in from then on it has the contents.
      const serves = await this.#serves(host);
      const pass = await this.#pass(node, host).catch((error: unknown) => {
        if (this.#options.host(node) !== host) throw error;
        first.reject(error);
      });
      if (pass && pass.contents > 0) {
        contents += pass.contents;
        idlePasses = 1;
        continue;
      }
      if (pass) first.resolve({ contents, lost: pass.lost });
      if (pass && serves && pass.later === 0) return;
      await sleep(backoffMs(BACKOFF, idlePasses), undefined, { signal: this.#closing.signal, ref: false });
      if (this.#options.host(node) !== host) return;
    }
  }

  async #serves(host: Host): Promise<boolean> {
    const report = await host.control.call((control) => control.inspect(true)).catch(() => undefined);
    return report !== undefined && report.membership?.serves !== false;
  }

  /** Over all that it lacks now. */
  async #pass(node: NodeId, host: Host): Promise<Pass> {
    const pass: Pass = { contents: 0, lost: [], later: 0 };
    let start: Key | undefined;
    do {
      const page: LackPage = await host.control.call((control) => control.lacking(start), CALL_MS);
      for (let first = 0; first < page.lacking.length; first += ROWS) {
        await this.#mend(node, page.lacking.slice(first, first + ROWS), pass);
      }
      start = page.next;
    } while (start !== undefined);
    return pass;
  }

  async #mend(node: NodeId, lacking: readonly Lack[], pass: Pass): Promise<void> {
    if (this.#closing.signal.aborted) throw new AyesError("closed");
    const { snapshot, mender } = this.#options;
    const keys = lacking.map(({ path }) => fileKey(path));
    const { entries } = await snapshot({ keys }, { replica: node, read: "committed" });
    const mended = lacking.map(async ({ digest, path }, index) => {
      const row = entries[index]?.value as FileRow | undefined;
      // A transaction has promised it, or the file has changed.
      const fate = row?.digest === digest ? await mender.mend(node, row) : "later";
      if (fate === "mended") pass.contents += 1;
      else if (fate === "lost") pass.lost.push(path);
      else pass.later += 1;
    });
    const [failed] = (await Promise.allSettled(mended)).filter((one) => one.status === "rejected");
    if (failed) throw failed.reason;
  }
}
