/** Shows the past of a cluster that does not run, from its durable logs. A step is a commit. */

import { Node } from "../../../actors/node.js";
import { isLast, type LogRecord } from "../../../actors/record.js";
import type { Change, NodeId, Stored, TxnId } from "../../../actors/transaction.js";
import { SETTINGS } from "../../../actors/waits/timeouts.js";
import type { Shape } from "../../api/cluster/shape.js";
import type { Trace, TraceQuery, TraceSummary } from "../../api/cluster/tracing.js";
import { AyesError } from "../../api/errors.js";
import { transactionOf } from "../../encoding/batch-ids.js";
import { shownKey, shownLocks } from "../../encoding/user-keys.js";
import { checkId } from "../../validation/transactions.js";
import { roleOf } from "../data-folder/cluster-file.js";
import { TraceBook } from "../tracing/trace-book.js";
import { summaryOf } from "../tracing/trace-summary.js";
import { LogBook } from "./log-book.js";
import { type ReadFolder, type ReadStore, readStores } from "./stores.js";
import type { History, Past, PastDoubt, PastLock, PastMoment, PastNode, PastQuery } from "./types.js";
import { pageOf, Values } from "./values.js";

/** Reads a folder. Rejects with `no-cluster` and with `in-use`. */
export async function historyOfFolder(folder: string): Promise<History> {
  return new FolderHistory(await readStores(folder));
}

/**
 * Traces one transaction by the logs, without reading everything. Rejects also with `not-found`, and with `invalid` for what is
 * no id.
 */
export async function traceOfFolder(folder: string, txn: string): Promise<{ trace: Trace; nodes: PastNode[] }> {
  const about = transactionOf(checkId(txn));
  const history = new FolderHistory(await readStores(folder, about));
  return { trace: history.trace(about), nodes: history.past.nodes };
}

class FolderHistory implements History {
  readonly past: Past;
  readonly #shape: Shape;
  readonly #changes: readonly Change[];
  readonly #values: Values;
  readonly #stores: readonly ReadStore[];
  readonly #traces: TraceBook;
  #book: LogBook | undefined;
  /** Whether a replica has a change on disk, for all that can be read. */
  readonly #has = new Map<NodeId, (change: Change) => boolean>();

  constructor({ folder, shape, stores, changes, chief }: ReadFolder) {
    this.#shape = shape;
    this.#stores = stores;
    const nodes = [...new Set([...shape.coordinators, ...shape.replicas])];
    this.#traces = new TraceBook({
      folder,
      nodes: () => nodes,
      records: async () => [],
      over: stores.map(({ node }) => node),
    });
    this.#changes = changes;
    const { left = 0, reach } = chief?.progress ?? {};
    const complete = chief !== undefined && left === 0 && reach?.begin === 0;
    this.#values = new Values(changes, dataOf(chief?.rows ?? []), complete);
    for (const { node, past } of stores) {
      if (!past || !shape.replicas.includes(node)) continue;
      const names = new Set(past.changes.map(({ txn }) => txn));
      this.#has.set(node, ({ position, txn }) => position <= past.progress.left || names.has(txn));
    }
    const ended = endedOf(shape, stores);
    const { cluster, protocol, membership } = shape;
    this.past = {
      source: "logs",
      place: folder,
      ...{ cluster, protocol, membership, complete },
      steps: changes.length,
      first: changes[0]?.position ?? 0,
      last: changes.at(-1)?.position ?? 0,
      nodes: stores.map((store) =>
        this.#nodeOf(store, ended.find(({ node }) => node === store.node)?.core.sizes().locks),
      ),
      inDoubt: doubtsOf(ended, shape),
      locks: ended.flatMap(({ node, core }) => locksOf(node, core)),
    };
  }

  stepAt(position: number): number {
    const { first, last, complete } = this.past;
    if (Number.isInteger(position) && position >= (complete ? 0 : first - 1) && position <= last) {
      return this.#changes.filter((change) => change.position <= position).length;
    }
    throw new AyesError(
      "invalid",
      `position ${position} is not in the history, which has positions ${first} to ${last}`,
    );
  }

  at({ step, ...query }: PastQuery): PastMoment {
    const { steps, nodes, locks, inDoubt } = this.past;
    if (!Number.isInteger(step) || step < 0 || step > steps) {
      throw new AyesError("invalid", `step must be an integer from 0 to ${steps}, not ${step}`);
    }
    const change = this.#changes[step - 1];
    const isEnd = step === steps;
    return {
      step,
      ...(change && { event: { text: `committed ${change.txn}`, txn: change.txn, position: change.position } }),
      nodes: nodes.map((node) => (isEnd ? node : this.#nodeAt(node, change))),
      ...(isEnd && { locks, inDoubt }),
      ...pageOf(this.#values, (key) => this.#values.at(key, step), query),
    };
  }

  transactions(query?: TraceQuery): TraceSummary[] {
    // Made when first needed: it takes a while.
    this.#book ??= this.#bookOf(() => true);
    return this.#book.list(query);
  }

  /** As it was drawn while it ran. The logs have the last word: the end may not have been written down there. */
  trace(asked: string): Trace {
    const txn = transactionOf(checkId(asked));
    const [heard, book] = [this.#traces.heard(txn), this.#bookOf((other) => other === txn)];
    if (!heard) return book.trace(txn);
    const [logged] = book.list();
    const isEndKnown = summaryOf(txn, heard.steps, heard.nodes).outcome === logged?.outcome;
    return logged === undefined || isEndKnown ? heard : book.trace(txn);
  }

  #bookOf(isMeant: (txn: TxnId) => boolean): LogBook {
    const nodes = this.#stores.map(({ node }) => node);
    const book = new LogBook(nodes, (change) => [...this.#has].flatMap(([node, has]) => (has(change) ? [node] : [])));
    book.takeChanges(this.#changes.filter(({ txn }) => isMeant(txn)));
    for (const { node, past } of this.#stores) {
      book.takeLog(
        node,
        (past?.records ?? []).filter((record) => "txn" in record && isMeant(record.txn)),
      );
    }
    return book;
  }

  #nodeOf({ node, past, problem }: ReadStore, locks: number | undefined): PastNode {
    const role = roleOf(node, this.#shape);
    if (!past) return { id: node, role, state: "unreadable", problems: [problem ?? "its storage cannot be read"] };
    const problems = past.damages.map(({ message }) => message);
    const has = this.#has.get(node);
    return {
      ...{ id: node, role, problems },
      state: problems.length > 0 ? "damaged" : "whole",
      epoch: past.progress.epoch,
      records: past.records.length,
      ...(locks !== undefined && { locks }),
      ...(has && {
        position: past.changes.reduce((most, { position }) => Math.max(most, position), past.progress.left),
        lacks: this.#changes.filter((change) => !has(change)).length,
      }),
    };
  }

  /** Before the end only the changes on its disk are known. */
  #nodeAt({ id, role, state, problems }: PastNode, change: Change | undefined): PastNode {
    const has = this.#has.get(id);
    const lacks = has && change && !has(change) ? { lacks: 1 } : {};
    return { id, role, state, problems, ...(has && change && { position: change.position }), ...lacks };
  }
}

function dataOf(rows: readonly [string, Stored["value"], string][]): Map<string, Stored> {
  return new Map(rows.map(([key, value, version]) => [key, { value, version }]));
}

/** A node with its log replayed, as at a start. */
type Ended = { node: NodeId; core: Node; records: readonly LogRecord[] };

function endedOf(shape: Shape, stores: readonly ReadStore[]): Ended[] {
  const open = new Set(stores.flatMap(({ past }) => openIn(past?.records ?? [])));
  return stores.flatMap((store) => endedNode(shape, store, open) ?? []);
}

/** Transactions of which the log has more than the end: only these matter when a node starts. */
function openIn(records: readonly LogRecord[]): TxnId[] {
  return records.flatMap((record) => ("txn" in record && !isLast(record) ? [record.txn] : []));
}

function endedNode(shape: Shape, { node, past }: ReadStore, open: ReadonlySet<TxnId>): Ended | undefined {
  if (!past) return undefined;
  const { coordinators, replicas, membership } = shape;
  const nodes = [...new Set([...coordinators, ...replicas])];
  const founders = membership === "up-set" ? replicas : undefined;
  const { epoch, reach } = past.progress;
  const core = new Node({ self: node, nodes, replicas, founders, epoch, reach, settings: SETTINGS });
  const records = past.records.filter((record) => !("txn" in record) || open.has(record.txn));
  for (const record of records) core.replay(record);
  return { node, core, records };
}

function locksOf(node: NodeId, core: Node): PastLock[] {
  return core.locks().map(({ txn, writes, reads }) => {
    return { node, txn, writes: writes.map(shownKey), reads: reads.map(shownKey) };
  });
}

/** Transactions whose end is missing in a log that can be read. */
function doubtsOf(all: readonly Ended[], shape: Shape): PastDoubt[] {
  const open = all.flatMap(({ node, core }) => core.inDoubt().map((doubt) => ({ ...doubt, node })));
  return [...new Set(open.map(({ txn }) => txn))].map((txn): PastDoubt => {
    const here = open.filter((doubt) => doubt.txn === txn);
    const written = here.flatMap(({ writes, reads }) => [...writes, ...reads]);
    return {
      txn,
      keys: shownLocks([...new Set(written)]).keys,
      at: Math.min(...here.map(({ at }) => at)),
      logs: Object.fromEntries(all.map((ended) => [ended.node, proven(ended, txn, shape)])),
      waitingFor: [...new Set(here.flatMap(({ waitingFor }) => waitingFor))].sort(),
    };
  });
}

function proven({ node, core, records }: Ended, txn: TxnId, { coordinators, replicas }: Shape): string {
  const isOf = (record: LogRecord) => "txn" in record && record.txn === txn;
  const decided = records.find((record) => isOf(record) && (record.kind === "decided" || record.kind === "ended"));
  if (decided && "outcome" in decided) return `decided ${decided.outcome}`;
  const { says, forced } = core.evidenceOf(txn);
  if (forced !== undefined) return `forced ${forced}`;
  if (says !== "unseen" || replicas.includes(node)) return says === "unseen" ? "no promise" : says;
  return coordinators.includes(node) ? "no decision" : says;
}
