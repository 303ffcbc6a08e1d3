/** A replica as a keeper of contents, reached from outside of its node: by its folder here, or by a line to its machine. */

import { existsSync } from "node:fs";
import { stat, statfs } from "node:fs/promises";
import { join } from "node:path";
import type { Digest } from "../../../actors/data/file.js";
import type { NodeId } from "../../../actors/transaction.js";
import { ContentReader } from "../../../storage/contents/content-reader.js";
import { contentsFolder, stagedFolder } from "../../../storage/contents/contents.js";
import { canStage, StagedFile, unstage } from "../../../storage/contents/staging.js";
import { AyesError } from "../../api/errors.js";
import type { Content } from "../../encoding/file-contents.js";
import { type Flaw, flawIn } from "../examiner/content-examination.js";

/** A content on its way to a replica. */
export type Staging = Pick<StagedFile, "write" | "seal" | "drop">;
/** An open content. */
export type Reading = Pick<ContentReader, "size" | "read" | "close">;
/** Free bytes for staging. Replicas that name the same disk share them. `free` includes the reserve for uploads. */
export type Room = { disk: string; bytes: number; free: number };
export type Place = "kept" | "staged";

/** A replica on another machine rejects with `unavailable` when that is away. */
export interface Keeper {
  readonly node: NodeId;
  /** False for a replica that is missing: it lacks the upload, and votes no. */
  readonly canStage: boolean;
  stage(name: string): Promise<Staging>;
  /** Whether this is staged. */
  holds(name: string): Promise<boolean>;
  /** Removes a staged content, if the node has not taken it over. */
  unstage(name: string): Promise<void>;
  /** Undefined when it is not there, or is no file. */
  open(name: Digest | string, place?: Place): Promise<Reading | undefined>;
  /** Compares a content with its digests. Undefined when all is right. */
  flawIn(content: Content): Promise<Flaw | undefined>;
  room(): Promise<Room>;
  /** Lets go of its machine. */
  close(): void;
}

/** Kept free at each replica, for keeping promises. */
const RESERVE_BYTES = 64 * 1024 * 1024;

/** A replica whose folder is on this machine. */
export class FolderKeeper implements Keeper {
  readonly node: NodeId;
  readonly #folder: string;

  constructor(node: NodeId, folder: string) {
    this.node = node;
    this.#folder = folder;
  }

  get canStage(): boolean {
    return canStage(this.#folder);
  }

  stage(name: string): Promise<Staging> {
    return StagedFile.create(this.#folder, name);
  }

  async holds(name: string): Promise<boolean> {
    return existsSync(join(stagedFolder(this.#folder), name));
  }

  async unstage(name: string): Promise<void> {
    unstage(this.#folder, name);
  }

  open(name: Digest | string, place: Place = "kept"): Promise<Reading | undefined> {
    return ContentReader.open(this.#folder, name, place === "kept" ? contentsFolder : stagedFolder).catch(
      (error: Error) => {
        const hint = process.platform === "win32" ? "" : " (see `ulimit -n`)";
        const next = `try again when the process has free descriptors and memory${hint}`;
        throw new AyesError("unavailable", `${this.node} could not open a file: ${error.message}`, {
          node: this.node,
          next,
        });
      },
    );
  }

  flawIn(content: Content): Promise<Flaw | undefined> {
    return flawIn(this.#folder, content);
  }

  async room(): Promise<Room> {
    const { dev } = await stat(this.#folder);
    const { bavail, bsize } = await statfs(this.#folder);
    return { disk: String(dev), bytes: Math.max(0, bavail * bsize - RESERVE_BYTES), free: bavail * bsize };
  }

  close(): void {
    // Folders are not held.
  }
}

/**
 * Does the same for several replicas. One that is lost meanwhile, or has got a new store, is left out unless all are: it
 * gets the content from the others.
 */
export async function forEach<T, Done>(all: readonly T[], work: (one: T) => Promise<Done>): Promise<Done[]> {
  const ended = await Promise.allSettled(all.map(work));
  const failed = ended.flatMap((result) => (result.status === "rejected" ? [result.reason] : []));
  const fatal = failed.length < ended.length ? failed.filter((error) => !isLost(error)) : failed;
  if (fatal.length > 0) throw fatal[0];
  return ended.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
}

function isLost(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === "ENOENT" || code === "unavailable";
}
