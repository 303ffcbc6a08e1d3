/** Keeps files open that are being read, so that a reader sees the same bytes when the file is replaced or deleted. */

import { type FileRow, fileKey } from "../../../../actors/data/file.js";
import { AyesError } from "../../../api/errors.js";
import type { FileTraffic, OpenFile } from "../../../api/files.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../../../api/reads.js";
import { handled } from "../../../async/handled-promises.js";
import { statOf } from "../../../encoding/file-contents.js";
import { newId } from "../../../encoding/ids.js";
import { mustBe } from "../../../validation/expectations.js";
import { checkPath, noFile } from "../../../validation/file-paths.js";
import type { Keeper } from "./keeper.js";
import { type OnDamage, VerifiedContent } from "./verified.js";

/** Files that may be open at once. */
const MOST = 4096;
/** A minute. It is counted in sweeps, because a reader cannot send its heartbeat while the whole process is suspended. */
const IDLE_SWEEPS = 12;
const SWEEP_MS = 5000;
/** Attempts to open a file that is replaced again and again. */
const TRIES = 5;

export type OpenFilesOptions = {
  keepers: readonly Keeper[];
  snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot>;
  onDamage: OnDamage;
};

type Reading = { file: VerifiedContent; idleSweeps: number };

export class OpenFiles implements Pick<FileTraffic, "openFile" | "readFile" | "closeFile"> {
  readonly #options: OpenFilesOptions;
  readonly #readings = new Map<string, Reading>();
  readonly #sweeper: NodeJS.Timeout;

  constructor(options: OpenFilesOptions) {
    this.#options = options;
    this.#sweeper = setInterval(() => this.#sweep(), SWEEP_MS).unref();
  }

  async openFile(path: string, options?: ReadOptions): Promise<OpenFile> {
    const checked = checkPath(path);
    if (this.#readings.size >= MOST)
      throw new AyesError("overloaded", `the limit of ${MOST} files open for reading has been reached`, {
        next: "close files that you no longer read",
      });
    for (let tries = 0; tries < TRIES; tries += 1) {
      const { entries, replica } = await this.#options.snapshot({ keys: [fileKey(checked)] }, options);
      const [found] = entries;
      if (found?.value === undefined) throw noFile(checked);
      const row = found.value as FileRow;
      const { onDamage } = this.#options;
      const file = new VerifiedContent(row, this.#from(replica), onDamage);
      if (await file.open()) {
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
    await reading?.file.close();
  }

  async close(): Promise<void> {
    clearInterval(this.#sweeper);
    await Promise.all([...this.#readings.keys()].map((id) => this.closeFile(id)));
  }

  /** The replica that was asked for the row first. */
  #from(replica: string): Keeper[] {
    const { keepers } = this.#options;
    return [...keepers].sort((left, right) => Number(right.node === replica) - Number(left.node === replica));
  }

  #sweep(): void {
    for (const [id, reading] of this.#readings) {
      reading.idleSweeps += 1;
      if (reading.idleSweeps > IDLE_SWEEPS) handled(this.closeFile(id));
    }
  }
}
