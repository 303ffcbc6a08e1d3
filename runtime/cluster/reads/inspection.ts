/** Shows the locks and log of single nodes, over the control plane: it answers also while the protocol is blocked. */

import type { LogRecord } from "../../../actors/record.js";
import type { NodeId, TxnId } from "../../../actors/transaction.js";
import type { LockStatus } from "../../api/cluster/status.js";
import { AyesError } from "../../api/errors.js";
import { withinOrThrow } from "../../async/deadline.js";
import { shownLocks, shownRange, shownRecord } from "../../encoding/user-keys.js";
import type { Host } from "../../nodes/hosts/host.js";
import { type NodeSpec, targetOf } from "../../nodes/node-spec.js";
import { callIfUp } from "../../nodes/supervisor/child.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { checkLimit, checkNode } from "../../validation/requests.js";
import type { Examiner, Examiners } from "../examiner/examiner.js";

/** A node that was frozen while it held a lock of LMDB would make the reader of its storage wait for ever. */
const READ_WITHIN_MS = 30_000;

export class Inspection {
  readonly #supervisor: Supervisor;
  readonly #replicas: readonly NodeId[];
  readonly #requireOpen: () => void;
  readonly #examiners: Examiners;
  /** Concurrent calls share a read, so that requests cannot start any number of processes. */
  readonly #reading = new Map<NodeId, Promise<LogRecord[]>>();

  /** `requireOpen` throws after the cluster was closed. */
  constructor(supervisor: Supervisor, replicas: readonly NodeId[], requireOpen: () => void, examiners: Examiners) {
    this.#supervisor = supervisor;
    this.#replicas = replicas;
    this.#requireOpen = requireOpen;
    this.#examiners = examiners;
  }

  async locks(): Promise<LockStatus[]> {
    this.#requireOpen();
    const lists = this.#upReplicas().map(async (node) => {
      const held = await this.#up(node).control.call((control) => control.locks());
      return held.map(({ txn, writes, reads, ranges }) => {
        const [written, read] = [shownLocks(writes), shownLocks(reads)];
        const files = [...written.files, ...read.files];
        const keys = { writes: written.keys, reads: read.keys, ranges: ranges.map(shownRange) };
        return { node, txn, ...keys, ...(files.length > 0 && { files }) };
      });
    });
    return (await Promise.all(lists)).flat();
  }

  async log(node: string, limit?: number): Promise<object[]> {
    this.#requireOpen();
    const most = checkLimit(limit);
    const child = this.#supervisor.child(checkNode(node));
    const live = await callIfUp(child, (control) => control.log(most));
    return (live ?? (await this.storedLog(child.spec)).slice(-most)).map(shownRecord);
  }

  /** Reads the log of a node that is down or does not respond, in another process, because its storage may be damaged. */
  storedLog(spec: NodeSpec): Promise<LogRecord[]> {
    const node = spec.self;
    const next = "start it, or run `ayes debug` with its data folder on its machine";
    if (spec.machine) throw new AyesError("unavailable", `${node} and its log are unreachable`, { node, next });
    const late = () => new AyesError("unavailable", `the storage of ${node} could not be read in time`, { node });
    const read = (examiner: Examiner) => withinOrThrow(READ_WITHIN_MS, recordsIn(examiner, spec), late);
    const reading = this.#reading.getOrInsertComputed(node, () => this.#examiners.start().closeAfter(read));
    return reading.finally(() => this.#reading.delete(node));
  }

  records(node: NodeId, txn: TxnId): Promise<readonly LogRecord[]> {
    return recordsOf(this.#supervisor, node, txn);
  }

  #upReplicas(): NodeId[] {
    return this.#replicas.filter((node) => this.#supervisor.host(node) !== undefined);
  }

  #up(node: NodeId): Host {
    const host = this.#supervisor.host(node);
    if (!host)
      throw new AyesError("unavailable", `${node} is down`, { node, next: `start it with \`restart ${node}\`` });
    return host;
  }
}

async function recordsIn(examiner: Examiner, spec: NodeSpec): Promise<LogRecord[]> {
  await examiner.ready;
  await examiner.open(targetOf(spec));
  const { records, damages } = await examiner.past({ rows: false, changes: [] });
  if (damages.length === 0) return records;
  throw new AyesError("corrupt-log", `the log of ${spec.self} is damaged`, { node: spec.self });
}

/** The records of a transaction in a node's log; none while the node is down. */
export async function recordsOf(supervisor: Supervisor, node: NodeId, txn: TxnId): Promise<readonly LogRecord[]> {
  return (await supervisor.ask(node, (control) => control.records(txn))) ?? [];
}
