/** Backs up a running cluster, and compacts its stores, one at a time. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Compacted, Keeping } from "../../../api/cluster/backups.js";
import type { Shape } from "../../../api/cluster/shape.js";
import { AyesError } from "../../../api/errors.js";
import { Semaphore } from "../../../async/semaphore.js";
import type { Supervisor } from "../../../nodes/supervisor/supervisor.js";
import { shareOfMemory } from "../../../support/machine-memory.js";
import type { Examiners } from "../../examiner/examiner.js";
import type { ExpiryClock } from "../../expiry/clock.js";
import { waitUntilServing } from "../../status/serving-replicas.js";
import type { Tasks } from "../../tasks.js";
import { compactNode, oneByOne } from "../compaction.js";
import { backupOf } from "./backup.js";
import { BackupWriter } from "./backup-format.js";
import { KeptContents } from "./cluster-snapshot.js";

export type BackupServiceOptions = {
  folder: string;
  shape: Shape;
  supervisor: Supervisor;
  examiners: Examiners;
  tasks: Tasks;
  expiryClock: ExpiryClock;
  /** Absent at a participant, which has only its own data. */
  repairs?: { requireAgreement(): Promise<void> };
  lacksCoordinator?: () => boolean;
  /** Throws when the cluster is closed. */
  checkOpen(): void;
};

/** How long a compacted replica may take to catch up while others write. */
const SERVING_WITHIN_MS = 60_000;
/** Each backup has a process that reads its pages, and keeps it for as long as its reader takes. */
const MAX_BACKUPS = shareOfMemory(1 / 128, 4, 64);
/**
 * Further backups wait, but one of them starts whenever all running backups have stood still for this long. Their readers may have
 * abandoned them, or may be waiting for the next backup.
 */
const STALLED_MS = 60_000;
const POLL_MS = 100;

export class BackupService implements Keeping {
  readonly #options: BackupServiceOptions;
  readonly #contents: KeptContents;
  readonly #compactions = new Semaphore(1);
  #backups = 0;
  /** When a backup last started or produced a piece. */
  #advancedAt = 0;

  constructor(options: BackupServiceOptions) {
    this.#options = options;
    this.#contents = new KeptContents(options.supervisor);
  }

  /** A generator runs `return` only after a pending `next`, so a reader that leaves would otherwise wait for its turn and use it. */
  backup(): AsyncGenerator<Uint8Array> {
    let hasLeft = false;
    const pieces = this.#pieces(() => hasLeft);
    const end = pieces.return.bind(pieces);
    pieces.return = (value) => {
      hasLeft = true;
      return end(value);
    };
    return pieces;
  }

  async *#pieces(hasLeft: () => boolean): AsyncGenerator<Uint8Array> {
    const { tasks, checkOpen } = this.#options;
    checkOpen();
    await this.#options.repairs?.requireAgreement();
    await this.#takeSlot(hasLeft);
    const task = tasks.begin({ kind: "backup" });
    const writer = new BackupWriter();
    try {
      const parts = { ...this.#options, task, contents: this.#contents };
      for await (const entry of backupOf(parts)) {
        this.#advancedAt = performance.now();
        yield writer.encode(entry);
      }
      yield writer.end();
    } finally {
      this.#backups -= 1;
      tasks.end(task);
    }
  }

  async #takeSlot(hasLeft: () => boolean): Promise<void> {
    while (this.#backups >= MAX_BACKUPS && performance.now() - this.#advancedAt < STALLED_MS) {
      await sleep(POLL_MS);
      this.#options.checkOpen();
      if (hasLeft()) throw new AyesError("closed", "the backup was closed before it started");
    }
    this.#backups += 1;
    this.#advancedAt = performance.now();
  }

  async compact(node?: string): Promise<Compacted[]> {
    const { supervisor, checkOpen } = this.#options;
    checkOpen();
    const nodes = node === undefined ? supervisor.children().map(({ spec }) => spec.self) : [node];
    // One after the other, so that at most one node is down.
    return this.#compactions.run(() => this.#compactAll(nodes));
  }

  async #compactAll(nodes: readonly string[]): Promise<Compacted[]> {
    const { tasks, shape, supervisor, examiners, checkOpen } = this.#options;
    return oneByOne(nodes, (node) => {
      // The cluster may have been closed while others were compacted.
      checkOpen();
      return tasks.run({ kind: "compact", node }, async () => {
        const compacted = await compactNode(node, { supervisor, examiners });
        // In an up-set the next node may be the only complete one until this one has caught up.
        if (shape.membership === "up-set") await waitUntilServing(supervisor, SERVING_WITHIN_MS);
        return compacted;
      });
    });
  }
}
