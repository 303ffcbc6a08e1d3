/** Checks the file contents of a replica against the digests in its rows. */

import { readdirSync } from "node:fs";
import { contentIn, type Digest, type FileRow, markIn, pathIn } from "../../../actors/data/file.js";
import type { Key } from "../../../actors/transaction.js";
import { decodeStored } from "../../../storage/codec.js";
import { ContentReader } from "../../../storage/contents/content-reader.js";
import { contentsFolder, DRAFT } from "../../../storage/contents/contents.js";
import type { Snapshot } from "../../../storage/maintenance/snapshot.js";
import { CHUNK_BYTES, type Content, chunkDigests, chunkSize, sha256 } from "../../encoding/file-contents.js";
import { tryOr } from "../../support/thrown-values.js";

/** A content with one of the files that need it. */
export type Needed = { path: string; content: Content };
export type FlawedContent = Needed & { flaw: Flaw };

export type ContentExamination = {
  contents: number;
  flawed: FlawedContent[];
  /** Contents in the folder that no file needs. */
  orphans: string[];
};

const STRIDE = 1000;
const FLAWS_MOST = 10_000;
const ORPHANS_MOST = 1000;

/** Lists the contents that a store needs. Yields how many rows it has read. */
export function* neededBy(snapshot: Snapshot): Generator<number, Needed[]> {
  const needed = new Map<Digest, Needed>();
  let rows = 0;
  for (const { key, value } of snapshot.data(() => undefined)) {
    const path = pathIn(key.toString());
    const row = path === undefined ? undefined : decodeStored(key.toString(), value)?.value;
    const digest = contentIn(row);
    if (path !== undefined && digest !== undefined) {
      const { size, chunks = "" } = JSON.parse(String(row)) as FileRow;
      needed.set(digest, { path, content: { size, digest, chunks } });
    }
    rows += 1;
    if (rows % STRIDE === 0) yield rows;
  }
  return [...needed.values()];
}

/** Compares all contents in a node's folder. Those that undecided transactions write (`promised`) are no orphans. */
export async function examineContents(
  folder: string,
  needed: readonly Needed[],
  promised: readonly Key[],
  onBytes: (bytes: number) => void,
): Promise<ContentExamination> {
  const flawed: FlawedContent[] = [];
  let bytes = 0;
  const count = (more: number) => {
    bytes += more;
    onBytes(bytes);
  };
  for (const one of needed) {
    const flaw = await flawIn(folder, one.content, count);
    if (flaw && flawed.length < FLAWS_MOST) flawed.push({ ...one, flaw });
  }
  return { contents: needed.length, flawed, orphans: orphansIn(folder, needed, promised) };
}

function orphansIn(folder: string, needed: readonly Needed[], promised: readonly Key[]): string[] {
  const wanted = new Set([...needed.map(({ content }) => content.digest), ...promised.flatMap(digestIn)]);
  // A running node has a draft for a moment during each write, and a node that starts removes it.
  return namesIn(contentsFolder(folder))
    .filter((name) => !wanted.has(name) && name !== DRAFT)
    .slice(0, ORPHANS_MOST);
}

function digestIn(key: Key): Digest[] {
  const mark = markIn(key);
  return mark ? [mark.digest] : [];
}

/** The folder is missing where a replica has not run since there are files. */
function namesIn(folder: string): string[] {
  return tryOr([], () => readdirSync(folder));
}

/** Flaw of a stored content; `missing` when there is no file that can be read. */
export type Flaw = { is: "missing" | "damaged"; says: string };

/** Reads a content in a node's folder and compares each chunk. Undefined when all is right. */
export async function flawIn(
  folder: string,
  content: Content,
  onBytes: (bytes: number) => void = () => undefined,
): Promise<Flaw | undefined> {
  const reader = await ContentReader.open(folder, content.digest);
  if (!reader) return { is: "missing", says: "is missing" };
  try {
    if (reader.size !== content.size) {
      return { is: "damaged", says: `has ${reader.size} bytes instead of ${content.size}` };
    }
    const buffer = Buffer.allocUnsafeSlow(CHUNK_BYTES);
    const digests = chunkDigests(content);
    for (const [index, digest] of digests.entries()) {
      const chunk = buffer.subarray(0, chunkSize(content, index));
      const length = await reader.read(chunk, index * CHUNK_BYTES);
      if (length !== chunk.length || !sha256(chunk).equals(digest)) {
        return { is: "damaged", says: `is damaged in chunk ${index + 1} of ${digests.length}` };
      }
      onBytes(length);
    }
    return undefined;
  } finally {
    await reader.close();
  }
}
