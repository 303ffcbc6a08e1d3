/**
 * Gives a participant that has lost its folder a copy of another one's store, over a line between the two. While a
 * participant is away nothing is written, so a copy that is made meanwhile holds all that was committed.
 */

import { closeSync, createReadStream, fsyncSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { contentSizes } from "../../../storage/contents/kept-contents.js";
import type { Copy } from "../../../storage/maintenance/copy.js";
import type { Target } from "../../../storage/maintenance/snapshot.js";
import { flushFolder, removePath } from "../../../storage/system.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import type { Line } from "../../network/connection.js";
import { tryOr } from "../../support/thrown-values.js";
import { requireDisk } from "../data-folder/own-disk.js";
import { orDiskFull, requireRoomToRepair, storeBytes } from "../data-folder/room-for-copy.js";
import { Examiner } from "../examiner/examiner.js";
import { discardDraft, draftOf, place, prepareDraft } from "./placement.js";

/** The files of a store. That with its identity comes last: before it, a store cannot be opened. */
const FILES = [join("lmdb", "data.mdb"), "mark", "node.json"];
const PIECE_BYTES = 1024 * 1024;
/** Pieces that are under way at once, so that not each of them costs a round trip. */
const PIECES = 4;

/** The bytes of the copy, and of all contents of its source. */
type Sizes = { store: number; contents: number };
/** Only the first piece has the `sizes`. */
type Piece = { file: string; bytes: Uint8Array; sizes?: Sizes } | { whole: true };

/** Makes a copy, and sends a piece of it for each frame that arrives. `end` is to be called when the line is lost. */
export function offerCopy(line: Line, target: Target, copy: Copy): { hear(): void; end(): void } {
  const pieces = piecesOf(target, copy);
  const send = async () => {
    const { value } = await pieces.next();
    if (value) line.send(value);
  };
  // A failure here would end the process. The next copy for the same node removes what is left.
  const clean = (): void => tryOr(undefined, () => removePath(copy.folder));
  return {
    hear: () => void send().catch((error: unknown) => line.refuse(asAyesError(error))),
    end: () => void pieces.return(undefined).then(clean, clean),
  };
}

async function* piecesOf(target: Target, copy: Copy): AsyncGenerator<Piece, undefined> {
  let sizes: Sizes | undefined = { store: storeBytes(target.folder), contents: await contentBytes(target.folder) };
  requireRoomToRepair(sizes.store, copy.folder);
  await new Examiner().closeAfter(async (examiner) => {
    await examiner.ready;
    await examiner.open(target);
    await examiner.copy(copy, () => undefined);
  });
  for (const file of FILES) {
    const content = createReadStream(join(copy.folder, file), { highWaterMark: PIECE_BYTES });
    for await (const bytes of content) {
      yield { file, bytes: bytes as Buffer, ...(sizes && { sizes }) };
      sizes = undefined;
    }
  }
  yield { whole: true };
}

async function contentBytes(folder: string): Promise<number> {
  return [...(await contentSizes(folder)).values()].reduce((sum, size) => sum + size, 0);
}

/** Takes a copy from the other end of the line, and puts it where the store of this participant belongs. */
export async function fetchCopy(line: Line, folder: string): Promise<void> {
  try {
    await receiveDraft(line, folder);
    await prepareDraft(folder);
    place(folder, "damaged");
  } catch (error) {
    throw orDiskFull(error, draftOf(folder), "The storage was not replaced");
  } finally {
    discardDraft(folder);
  }
}

async function receiveDraft(line: Line, folder: string): Promise<void> {
  const draft = draftOf(folder);
  const files = new Map<string, number>();
  try {
    requireDisk(folder);
    removePath(draft);
    const keptBytes = await contentBytes(folder);
    const take = ({ file, bytes, sizes }: Exclude<Piece, { whole: true }>): void => {
      if (sizes) requireRoomToRepair(sizes.store + Math.max(0, sizes.contents - keptBytes), draft);
      writeFileSync(files.get(file) ?? openIn(draft, file, files), bytes);
      line.send({ next: true });
    };
    await new Promise<void>((resolve, reject) => {
      let hasFailed = false;
      const lost = (reason: string, refused?: { code: string }) => {
        const code = refused?.code === "disk-full" ? "disk-full" : "unavailable";
        reject(new AyesError(code, `the transfer of the replica's storage was interrupted: ${reason}`));
      };
      const hear = (frame: unknown) => {
        const piece = frame as Piece;
        try {
          if ("whole" in piece) resolve();
          else if (!hasFailed) take(piece);
        } catch (error) {
          hasFailed = true;
          reject(error);
        }
      };
      line.open({ hear, end: lost });
      for (let piece = 0; piece < PIECES; piece += 1) line.send({ next: true });
    });
    for (const file of files.values()) fsyncSync(file);
  } finally {
    for (const file of files.values()) closeSync(file);
    line.end("the transfer has ended");
  }
  for (const part of [join(draft, "lmdb"), draft]) flushFolder(part);
}

function openIn(draft: string, name: string, files: Map<string, number>): number {
  if (!FILES.includes(name))
    throw new AyesError("invalid", `the other replica sent the unexpected file ${JSON.stringify(name)}`);
  mkdirSync(dirname(join(draft, name)), { recursive: true, mode: 0o700 });
  const file = openSync(join(draft, name), "w", 0o600);
  files.set(name, file);
  return file;
}
