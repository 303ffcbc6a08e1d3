/** Keeps files open that are being read, so that a reader sees the same bytes when the file is replaced or deleted. */

import { type FileRow, fileKey } from "../../../actors/data/file.js";
import { AyesError } from "../../api/errors.js";
import type { FileTraffic, OpenFile } from "../../api/files.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../../api/reads.js";
import { handled } from "../../async/handled-promises.js";
import { statOf } from "../../encoding/file-contents.js";
import { newId } from "../../encoding/ids.js";
import { mustBe } from "../../validation/expectations.js";
import { checkPath, noFile } from "../../validation/file-paths.js";

/** Files that may be open at once. */
const MOST = 4096;
/** A minute. It is counted in sweeps, because a reader cannot send its heartbeat while the whole process is suspended. */
const IDLE_SWEEPS = 12;
const SWEEP_MS = 5000;
/** Attempts to open a file that is replaced again and again. */
const TRIES = 5;

export type OpenContent = {
  /** The bytes from a position to the end of its chunk. */
  read(position: number): Promise<Uint8Array>;
  close?(): Promise<void>;
  /** The replica that is being read. */
  readonly node?: string | undefined;
};

export type FileOrigin = {
  snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot>;
  /** Resolves with undefined if the content is missing, as it is after the file has been replaced. */
  open(found: { path: string; row: FileRow; replica: string }): Promise<OpenContent | undefined>;
};

type Reading = { file: OpenContent; idleSweeps: number };

export class OpenFiles implements Pick<FileTraffic, "openFile" | "readFile" | "closeFile"> {
  readonly #origin: FileOrigin;
  readonly #readings = new Map<string, Reading>();
  readonly #sweeper: NodeJS.Timeout;

  constructor(origin: FileOrigin) {
    this.#origin = origin;
    this.#sweeper = setInterval(() => this.#sweep(), SWEEP_MS).unref();
  }

  async openFile(path: string, options?: ReadOptions, origin: FileOrigin = this.#origin): Promise<OpenFile> {
    const checked = checkPath(path);
    if (this.#readings.size >= MOST)
      throw new AyesError("overloaded", `the limit of ${MOST} files open for reading has been reached`, {
        next: "close files that you no longer read",
      });
    for (let tries = 0; tries < TRIES; tries += 1) {
      const { entries, replica } = await origin.snapshot({ keys: [fileKey(checked)] }, options);
      const [found] = entries;
      if (found?.value === undefined) throw noFile(checked);
      const row = found.value as FileRow;
      const file = await origin.open({ path: checked, row, replica });
      if (file) {
        const id = newId();
        this.#readings.set(id, { file, idleSweeps: 0 });
        return { ...statOf(checked, found.version ?? "", row), id, replica: file.node ?? replica };
      }
    }
    throw new AyesError("corrupt-data", `no replica has an intact copy of file ${JSON.stringify(checked)}`, {
      file: checked,
    });
  }

  async readFile(id: string, position: number): Promise<Uint8Array> {
    const reading = this.#readings.get(id);
    if (!reading)
      throw new AyesError("not-found", "the file was closed, or it expired after a minute without a read", {
        next: "open the file again",
      });
    if (!Number.isSafeInteger(position) || position < 0) {
      throw mustBe("the position", "a non-negative integer", position);
    }
    reading.idleSweeps = 0;
    return reading.file.read(position);
  }

  async closeFile(id: string): Promise<void> {
    const reading = this.#readings.get(id);
    this.#readings.delete(id);
    await reading?.file.close?.();
  }

  async close(): Promise<void> {
    clearInterval(this.#sweeper);
    await Promise.all([...this.#readings.keys()].map((id) => this.closeFile(id)));
  }

  #sweep(): void {
    for (const [id, reading] of this.#readings) {
      reading.idleSweeps += 1;
      if (reading.idleSweeps > IDLE_SWEEPS) handled(this.closeFile(id));
    }
  }
}
