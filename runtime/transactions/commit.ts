/** Commits an attempt of a transaction function: chooses the commit path by what the function has enlisted. */

import type { FolderPart } from "../addons/folders/capabilities.js";
import { commitWithFolders } from "../addons/folders/folders-only.js";
import type { JobCapabilities } from "../addons/jobs/capabilities.js";
import type { Operation, Result } from "../api/operations.js";
import { commitDecidedForCluster } from "../engines/commit/database-decides-for-cluster.js";
import { commitDecidedByEngine } from "../engines/commit/engine-decides.js";
import type { AttemptKeys } from "../engines/commit/engine-part.js";
import type { Engine } from "../engines/engine.js";
import { persist } from "../engines/retries.js";
import type { Ended } from "../participants/two-phase-commit.js";
import { compact } from "../support/defined-properties.js";
import type { Attempt } from "./attempt.js";
import type { Enlisted } from "./enlisted.js";
import type { Shared } from "./retry-loop.js";

export class AttemptCommit {
  readonly #attempt: Attempt;
  readonly #shared: Shared;
  readonly operations: readonly Operation[];
  readonly options: AttemptKeys["options"];

  /** The function must have returned. */
  constructor(attempt: Attempt, shared: Shared) {
    const { read, required, written } = attempt.content;
    this.#attempt = attempt;
    this.#shared = shared;
    this.operations = written;
    this.options = { checks: [...read, ...required], ...compact({ protocol: shared.settings.protocol }) };
  }

  run({ branches, folders: drafts }: Enlisted): Promise<Ended> {
    const { patienceMs, settings } = this.#shared;
    const txn = branches?.isUsed ? branches.txn : undefined;
    const waiting = drafts.part({ txn, protocol: this.options.protocol, patienceMs, signal: settings.signal });
    if (!waiting) return this.#commit(branches);
    return waiting.then((folders): Ended | Promise<Ended> => {
      if (!folders.refusal) return this.#commit(branches, folders).finally(folders.leave);
      drafts.isCrowdedOut = true;
      return { outcome: "aborted", txn: folders.txn, why: folders.refusal };
    });
  }

  async #commit(all: Enlisted["branches"], folders?: FolderPart): Promise<Ended> {
    const { engine, deadline } = this.#shared;
    const { operations, options } = this;
    const branches = all?.isUsed ? all : undefined;
    const commitAlone = () => this.#commitAlone(folders);
    const { commitInBranch }: JobCapabilities = engine.capabilities;
    const { rows: jobs } = this.#attempt.jobDraft;
    if (commitInBranch && all && (branches || jobs.length > 0)) {
      return await commitInBranch(all, operations, options.checks, jobs);
    }
    if (!branches) return await (folders ? commitWithFolders(folders, commitAlone) : commitAlone());

    const keys: AttemptKeys = {
      operations,
      options,
      folders: folders?.voters ?? [],
      send: folders?.send ?? ((...args) => engine.transact(...args)),
      leftMs: () => deadline.restMs,
      commitAlone,
      onCommit: (result) => this.#passTurn(result),
    };
    const { deciding } = branches;
    return await (deciding ? commitDecidedForCluster(branches, deciding, keys) : commitDecidedByEngine(branches, keys));
  }

  async #commitAlone(folders: FolderPart | undefined): Promise<Ended> {
    if (!folders && this.#attempt.onlyReads) return { outcome: "committed" };
    const { engine, turns, patienceMs } = this.#shared;
    const transact = () => this.#send((...args) => engine.transact(...args));
    // Folders have prepared under one transaction id, so their commit cannot be retried under another one.
    const sending = folders ? this.#send(folders.send) : turns.send(transact, this.options.checks, patienceMs);
    const result = await sending;
    if (result.outcome === "committed") this.#passTurn(result);
    return result;
  }

  /** If the response is lost, the transaction is sent again under the same id, so that it commits at most once. */
  #send(transact: Engine["transact"]): Promise<Result> {
    const { deadline, settings } = this.#shared;
    const options = { ...this.options, ...compact({ signal: settings.signal }), deadlineMs: deadline.restMs };
    return persist(
      (how) => transact(this.operations, how),
      options,
      async ({ outcome, txn }) => (outcome === "unknown" ? { id: txn } : undefined),
    );
  }

  /** Lets the next function in the queue for a contended key run, with the value that this one has written. */
  #passTurn(result: Result & { outcome: "committed" }): void {
    const { turns } = this.#shared;
    turns.wrote(this.operations, (key) => this.#attempt.seen(key), result);
    turns.end();
  }
}
