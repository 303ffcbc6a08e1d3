/** Commits an attempt of a transaction function: chooses the commit path by what the function has enlisted. */

import { isWithin } from "../../actors/data/key-order.js";
import type { FolderPart } from "../addons/folders/capabilities.js";
import { commitWithFolders } from "../addons/folders/folders-only.js";
import type { JobCapabilities } from "../addons/jobs/capabilities.js";
import type { Why } from "../api/errors.js";
import type { Operation, Range, Result } from "../api/operations.js";
import { Deadline } from "../async/deadline.js";
import { coreRange } from "../encoding/user-keys.js";
import { commitDecidedForCluster } from "../engines/commit/database-decides-for-cluster.js";
import { commitDecidedByEngine } from "../engines/commit/engine-decides.js";
import type { AttemptKeys } from "../engines/commit/engine-part.js";
import { isAbout } from "../engines/retries.js";
import type { Ended } from "../participants/two-phase-commit.js";
import { compact } from "../support/defined-properties.js";
import { checkTransaction } from "../validation/transactions.js";
import type { Attempt } from "./attempt.js";
import { keysIn } from "./contention/turn-taking.js";
import type { Enlisted } from "./enlisted.js";
import type { Shared } from "./retry-loop.js";
import type { Write } from "./writes/write.js";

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
    const { engine, writer, deadline } = this.#shared;
    const { operations, options } = this;
    const branches = all?.isUsed ? all : undefined;
    const commitAlone = () => this.#commitAlone(folders);
    const { commitInBranch, hasJobTables }: JobCapabilities = engine.capabilities;
    const { rows: jobs, hasOnlyPlainSends } = this.#attempt.jobDraft;
    const isPlainWrite = jobs.length === 0 || (hasOnlyPlainSends && operations.length > 0 && hasJobTables?.());
    if (commitInBranch && all && (branches || !isPlainWrite)) {
      return await commitInBranch(all, operations, options.checks, jobs);
    }
    if (!branches) return await (folders ? commitWithFolders(folders, commitAlone) : commitAlone());

    const keys: AttemptKeys = {
      operations,
      options,
      folders: folders?.voters ?? [],
      send: folders?.send ?? ((transaction) => writer.write(transaction)),
      leftMs: () => deadline.restMs,
      commitAlone,
      onCommit: (result) => this.#passTurn(result),
    };
    const { deciding } = branches;
    return await (deciding ? commitDecidedForCluster(branches, deciding, keys) : commitDecidedByEngine(branches, keys));
  }

  async #commitAlone(folders: FolderPart | undefined): Promise<Ended> {
    if (!folders && this.#attempt.onlyReads) return { outcome: "committed" };
    const { writer, turns, deadline, settings, batch, hasTurn } = this.#shared;
    const { rows, hasOnlyPlainSends } = this.#attempt.jobDraft;
    const write: Write = checkTransaction(this.operations, { ...this.options, signal: settings.signal });
    write.deadline = new Deadline(settings.deadlineMs, performance, deadline.restMs);
    write.ofFunction = { turns, hasTurn, hasRead: (why) => this.#hasRead(why), commit: folders?.send };
    if (batch) Object.assign(write, batch);
    if (hasOnlyPlainSends) write.sends = rows;
    const result = await writer.write(write);
    if (result.outcome === "committed") this.#passTurn(result);
    return result;
  }

  #hasRead(why: Why): boolean {
    const isInRange = (range: Range): boolean => keysIn(why).some((key) => isWithin(key, coreRange(range)));
    return this.options.checks.some((check) => isAbout(check, why) || ("range" in check && isInRange(check.range)));
  }

  /** Lets the next function in the queue for a contended key run, with the value that this one has written. */
  #passTurn(result: Result & { outcome: "committed" }): void {
    const { turns } = this.#shared;
    turns.wrote(this.operations, (key) => this.#attempt.seen(key), result);
    turns.end();
  }
}
