/** Stops an incarnation of a node when a later one has opened its storage: two must never write it. */

import { closeSync, openSync } from "node:fs";
import { Broken } from "../../actors/protocol.js";
import { type Environment, fileOf, lastCommitOf } from "./environment.js";
import { hasCommitAfter } from "./free-pages.js";

export class Fence {
  readonly #folder: string;
  readonly #root: Environment["root"];
  readonly #epoch: number;
  readonly #file: number;
  readonly #pageSize: number;
  /** LMDB's number for the last commit of this incarnation. */
  ownCommit = 0;

  constructor(folder: string, environment: Environment, epoch: number) {
    this.#folder = folder;
    this.#root = environment.root;
    this.#epoch = epoch;
    this.#pageSize = lastCommitOf(environment).pageSize;
    this.#file = openSync(fileOf(folder), "r");
  }

  check(): void {
    if (!this.isCurrent()) throw new Broken("fenced", `${this.#folder} was opened by another instance of this node`);
  }

  /** This runs after every flush. Only a commit can raise the epoch, so a read transaction is rarely needed. */
  isCurrent(): boolean {
    if (!hasCommitAfter(this.#file, this.#pageSize, this.ownCommit)) return true;
    // Otherwise the library answers as of the beginning of this turn of the event loop.
    this.#root.resetReadTxn();
    return this.#root.get("progress")?.epoch === this.#epoch;
  }

  close(): void {
    closeSync(this.#file);
  }
}

/** A start reads `progress` before it holds LMDB's write lock. So each of its transactions checks that no other process has committed since. */
export function requireNoCommitSince(folder: string, { root }: Environment, { commits }: { commits: number }): void {
  if ((root.get("progress")?.commits ?? commits) !== commits) throw fencedAtStart(folder);
}

export function fencedAtStart(folder: string): Broken {
  return new Broken(
    "fenced",
    `${folder} was written by another instance of this node while this instance was starting`,
  );
}
