/** Sends files of this computer that a cluster does not have yet: several at a time, and each content once. */

import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { FileStat, StagedContent } from "../../../../runtime/api/files.js";
import type { FileOperation } from "../../../../runtime/api/operations.js";
import { eachOf } from "../../../../runtime/async/each-of.js";
import { describedBy, sha256 } from "../../../../runtime/encoding/file-contents.js";
import { send } from "../../../../runtime/encoding/file-sources.js";
import { isStaged } from "../../../../runtime/transactions/files/files.js";
import { Problem } from "../../../terminal/problem.js";
import { type Files, IN_PARTS } from "./change.js";
import { contentTypeOf } from "./content-type.js";
import { digestOf, readSteadily } from "./ordinary.js";
import type { Transfer } from "./transfer.js";

/** A file of this computer and its path in the cluster. `type`: the content type, if one was given. */
export type Outgoing = { path: string; place: string; size: number; mode: number; modifiedAt: number; type?: string };

/** Content that goes with the transaction, or was sent ahead of it. */
type Sent = { content: Uint8Array | StagedContent; size: number; digest: string };

const AT_ONCE = 8;
/** Files up to this size go with the transaction, until they are too many together. */
const SMALL_BYTES = 64 * 1024;
const ALONG_BYTES = 4 * 1024 * 1024;
/** Below the number of contents that a cluster keeps staged, so that others can stage some. */
const STAGED_MOST = 9_000;
/** The cluster drops staged contents that were not asked for in ten minutes. */
const ASK_MS = 2 * 60_000;

export class Outbox {
  readonly #cluster: ReturningCluster;
  readonly #transfer: Transfer;
  readonly #sent = new Map<string, Sent>();
  readonly #digests = new Map<string, string>();
  readonly #asking: NodeJS.Timeout;
  #along = 0;

  constructor(cluster: ReturningCluster, transfer: Transfer) {
    this.#cluster = cluster;
    this.#transfer = transfer;
    this.#asking = setInterval(() => void this.#ask().catch(() => undefined), ASK_MS).unref();
  }

  /** Makes the operations that write these files, after it has sent the contents that the cluster needs. */
  async operations(files: readonly Outgoing[], there: Files): Promise<FileOperation[]> {
    const differs = (file: Outgoing) => !isSame(file, this.#digestOf(file.path), there.get(file.path));
    const isUnsent = ({ path }: Outgoing) => !this.#sent.has(path);
    // Files of another size certainly differ, so too many are refused before any file is read.
    this.#planned(files.filter((file) => isUnsent(file) && there.get(file.path)?.size !== file.size));
    await this.#compare(files.filter((file) => this.#mayBeSame(file, there)));
    await this.#send(files.filter((file) => differs(file) && isUnsent(file)));
    return files.filter(differs).flatMap(({ path, type = contentTypeOf(path), mode, modifiedAt }) => {
      const content = this.#sent.get(path)?.content;
      return content ? [{ op: "writeFile", path, content, ...describedBy({ type, mode, modifiedAt }) }] : [];
    });
  }

  /** Size of a file when it was sent. */
  sizeOf(path: string): number {
    return this.#sent.get(path)?.size ?? 0;
  }

  /** Drops staged contents that were not committed. A lost connection has dropped them already. */
  async close(): Promise<void> {
    clearInterval(this.#asking);
    await eachOf(this.#stagings(), AT_ONCE, (content) => this.#cluster.files.release(content)).catch(() => undefined);
  }

  /** Compares sizes, which saves reading a file that differs. */
  #mayBeSame({ path, size }: Outgoing, there: Files): boolean {
    return this.#digestOf(path) === undefined && there.get(path)?.size === size;
  }

  #digestOf(path: string): string | undefined {
    return this.#sent.get(path)?.digest ?? this.#digests.get(path);
  }

  async #compare(files: readonly Outgoing[]): Promise<void> {
    this.#transfer.begin("comparing", total(files));
    await eachOf(files, AT_ONCE, async ({ path, place }) => {
      this.#digests.set(path, await digestOf(place, this.#transfer.add));
    });
  }

  async #send(files: readonly Outgoing[]): Promise<void> {
    const along = this.#planned(files);
    for (const { size } of along) this.#along += size;
    this.#transfer.begin("sending", total(files));
    await eachOf(files, AT_ONCE, async (file) => {
      this.#sent.set(file.path, await this.#sendOne(file.place, along.has(file)));
    });
  }

  /** Selects files that go with the transaction. Throws when the others are more than a cluster keeps staged. */
  #planned(files: readonly Outgoing[]): ReadonlySet<Outgoing> {
    const along = new Set<Outgoing>();
    let bytes = this.#along;
    for (const file of files) {
      if (file.size > SMALL_BYTES || bytes + file.size > ALONG_BYTES) continue;
      bytes += file.size;
      along.add(file);
    }
    const ahead = this.#stagings().length + files.length - along.size;
    if (ahead <= STAGED_MOST) return along;
    throw new Problem(
      `${files.length} files are too many for one transaction (the limit is about ${STAGED_MOST}). ${IN_PARTS}`,
    );
  }

  #sendOne(place: string, isAlong: boolean): Promise<Sent> {
    return readSteadily(
      place,
      async (bytes, size) => {
        const source = counted(bytes, this.#transfer.add);
        const content = isAlong
          ? await send(this.#cluster.traffic, source, { size })
          : await this.#cluster.files.stage(source, { size, inline: false });
        if (isStaged(content)) return { content, size, digest: content.digest };
        return { content, size, digest: sha256(content).toString("hex") };
      },
      async ({ content }) => {
        if (isStaged(content)) await this.#cluster.files.release(content);
      },
    );
  }

  async #ask(): Promise<void> {
    for (const { staged } of this.#stagings()) await this.#cluster.traffic.endUpload(staged);
  }

  #stagings(): StagedContent[] {
    return [...this.#sent.values()].flatMap(({ content }) => (isStaged(content) ? [content] : []));
  }
}

/** Compares content, type and mode. A file without a mode counts as an ordinary one. */
function isSame(file: Outgoing, digest: string | undefined, there: FileStat | undefined): boolean {
  if (!there || digest !== there.digest) return false;
  // Windows knows only whether a file is writable, and must not strip the other permissions from an unchanged file.
  const known = process.platform === "win32" ? 0o200 : there.mode === undefined ? ~0o022 : ~0;
  const hasMode = (file.mode & known) === ((there.mode ?? 0o644) & known);
  return hasMode && (file.type === undefined || file.type === there.type);
}

function total(files: readonly Outgoing[]): number {
  return files.reduce((sum, { size }) => sum + size, 0);
}

async function* counted(bytes: AsyncIterable<Uint8Array>, add: (bytes: number) => void): AsyncIterable<Uint8Array> {
  for await (const piece of bytes) {
    add(piece.length);
    yield piece;
  }
}
