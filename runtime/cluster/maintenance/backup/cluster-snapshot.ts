/**
 * Takes one moment of a running cluster: a snapshot of one replica's store, and the end of every transaction promised in it.
 *
 * 1. Nothing acknowledged is missing. A client hears `committed` only when every member has promised, so it is concluded or
 *    promised in the snapshot, and a promise of it ends as committed.
 * 2. Nothing is there without what it depends on. A transaction that read or replaced what another one wrote, or began after that
 *    one was acknowledged, was promised here later.
 * 3. Transactions are whole: a replica concludes one in one commit, and its promise names all writes.
 *
 * The ends are asked of the same replica. If it has forgotten one, another moment is taken.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { LogEvidence } from "../../../../actors/in-doubt/doubt.js";
import type { NodeId, Outcome, Position, TxnId } from "../../../../actors/transaction.js";
import type { Shape } from "../../../api/cluster/shape.js";
import { AyesError, asAyesError } from "../../../api/errors.js";
import type { Supervisor } from "../../../nodes/supervisor/supervisor.js";
import type { Examiner, Examiners } from "../../examiner/examiner.js";
import { openServing, requireServing } from "../../status/serving-replicas.js";

export type MomentParts = {
  shape: Shape;
  supervisor: Supervisor;
  contents: KeptContents;
  examiners: Examiners;
  /** At a participant: whether nobody who could decide a transaction is connected. */
  lacksCoordinator?: () => boolean;
};

export type Moment = {
  /** The replica whose store it is. */
  source: NodeId;
  /** Holds the snapshot open until `close`. */
  examiner: Examiner;
  size: number;
  /** The largest position in use. */
  clock: Position;
  takenAt: number;
  /** Transactions that are only promised in the snapshot, and have committed. */
  committed: TxnId[];
  /** Closes the snapshot. */
  close(): Promise<void>;
};

/** A node that was killed is back sooner, and a transaction that waits for votes ends at its deadline. */
const DECIDED_WITHIN_MS = 60_000;
/** Enough for a coordinator to restart, and for the other participants to report an outcome that they know. */
const COORDINATOR_WITHIN_MS = 5000;
const ASK_EVERY_MS = 20;
/** Moments that are tried: a replica may have forgotten an end before it is asked. */
const TRIES = 10;
const ASKED_AT_ONCE = 1000;

export async function takeMoment(parts: MomentParts): Promise<Moment> {
  let failure = new AyesError("unavailable");
  // A participant has only its own store.
  const here = parts.supervisor.children().map(({ spec }) => spec.self);
  const replicas = parts.shape.replicas.filter((node) => here.includes(node));
  for (let tries = 0; tries < TRIES; tries += 1) {
    const serving = await requireServing(replicas, parts.supervisor);
    const source = serving[tries % serving.length] as NodeId;
    try {
      return await momentOf(source, parts);
    } catch (error) {
      failure = asAyesError(error);
      if (failure.code === "blocked" || failure.code === "closed") break;
    }
  }
  throw failure;
}

async function momentOf(source: NodeId, parts: MomentParts): Promise<Moment> {
  const { supervisor, contents } = parts;
  const examiner = parts.examiners.start();
  // Before the snapshot, so that the files in it are still there when they are copied.
  const kept = contents.keep(source);
  const close = async () => {
    examiner.close();
    await kept.catch(() => undefined);
    await contents.letGo(source).catch(() => undefined);
  };
  try {
    await Promise.all([examiner.ready, kept]);
    const takenAt = Date.now();
    const { size, clock } = await openServing(source, examiner, supervisor);
    const committed = await committedOf(await examiner.promised(), source, parts);
    return { source, examiner, size, clock, takenAt, committed, close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** Waits until the replica knows how each of them ended. One that is killed meanwhile is asked when it is back. */
async function committedOf(promised: readonly TxnId[], node: NodeId, parts: MomentParts): Promise<TxnId[]> {
  const { supervisor, lacksCoordinator } = parts;
  let connectedAt = performance.now();
  const committed: TxnId[] = [];
  let open = [...promised];
  for (const end = performance.now() + DECIDED_WITHIN_MS; open.length > 0; await sleep(ASK_EVERY_MS)) {
    const asked = open.slice(0, ASKED_AT_ONCE);
    const told = await supervisor.ask(node, (control) => control.evidenceOf(asked));
    const ends = new Map(told?.map((testimony) => [testimony.txn, endIn(testimony)]));
    committed.push(...asked.filter((txn) => ends.get(txn) === "committed"));
    open = open.filter((txn) => ends.get(txn) === undefined);
    if (open.length === 0) break;
    if (!lacksCoordinator?.()) connectedAt = performance.now();
    if (performance.now() > connectedAt + COORDINATOR_WITHIN_MS) {
      const detail = `${node} cannot reach its coordinator, and has transactions in doubt (${open.length}, including ${open[0]})`;
      throw new AyesError("blocked", detail, { next: "start the coordinator, or decide them with `ayes doubt`", node });
    }
    if (performance.now() < end) continue;
    const detail = `the backup timed out waiting for in-doubt transactions (${open.length}, including ${open[0]})`;
    const next = "run `ayes doubt` to see what they are waiting for";
    throw new AyesError("blocked", detail, { next, node });
  }
  return committed;
}

/** Undefined while it is undecided. A forced outcome counts, since the data follow it. */
function endIn({ txn, says, forced }: LogEvidence): Outcome | undefined {
  const end = forced ?? says;
  if (end === "committed" || end === "aborted") return end;
  if (end !== "unseen" && end !== "forgotten") return undefined;
  throw new AyesError(
    "unavailable",
    `the outcome of transaction ${txn} was discarded before the backup could read it`,
    { next: "start the backup again" },
  );
}

/** Keeps a replica from removing contents of files while backups copy them. */
export class KeptContents {
  readonly #supervisor: Supervisor;
  readonly #copying = new Map<NodeId, number>();

  constructor(supervisor: Supervisor) {
    this.#supervisor = supervisor;
  }

  /** Nothing is removed once it resolves. */
  async keep(node: NodeId): Promise<void> {
    this.#copying.set(node, (this.#copying.get(node) ?? 0) + 1);
    await this.#tell(node, true);
  }

  async letGo(node: NodeId): Promise<void> {
    const left = (this.#copying.get(node) ?? 1) - 1;
    this.#copying.set(node, left);
    if (left === 0) await this.#tell(node, false);
  }

  #tell(node: NodeId, keepsContents: boolean): Promise<void> {
    return this.#supervisor.configure(node, { keepsContents }, (control) => control.keepContents(keepsContents));
  }
}
