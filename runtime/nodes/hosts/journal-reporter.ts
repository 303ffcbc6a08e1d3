/** Sends the supervisor as much of a node's journal as it has asked for. */

import type { Node } from "../../../actors/node.js";
import type { LogRecord } from "../../../actors/record.js";
import type { Key, Millis, NodeId } from "../../../actors/transaction.js";
import type { Storage } from "../../../storage/storage.js";
import type { JournalLine } from "../../api/cluster/journal.js";
import { type Rows, type StandpointEntry, storedRowOf } from "../../api/cluster/recording.js";
import type { Journal } from "../instrumentation/journal.js";
import { filtered, type TraceFilter } from "../instrumentation/trace-filter.js";
import type { Notice } from "./host.js";

export class JournalReporter {
  readonly #journal: Journal;
  readonly #notify: (notice: Notice) => void;
  #unlisten: (() => void) | undefined;

  constructor(journal: Journal, notify: (notice: Notice) => void) {
    this.#journal = journal;
    this.#notify = notify;
  }

  /** Begins with a standpoint if the journal is to be recorded: a recording can be run again only from a known state. */
  report(filter: TraceFilter | undefined, source: () => StandpointSource): void {
    this.#unlisten?.();
    if (filter === "recorded") for (const entry of standpointOf(source())) this.#notify({ notice: "recorded", entry });
    const send = (line: JournalLine) => {
      const passed = filter && filtered(line, filter);
      if (passed) this.#notify({ notice: "journal", line: passed });
    };
    this.#unlisten = filter && this.#journal.listen(send, filter === "whole" || filter === "recorded");
  }
}

export type StandpointSource = {
  self: NodeId;
  core: Node;
  storage: Storage;
  turn: number;
  lazy: readonly LogRecord[];
  at: Millis;
};

/** Rows of data in one entry. */
const PAGE = 100;

/**
 * The state of a node between two turns: its log, its data and, unless it has just started, what its core holds in
 * memory.
 */
export function* standpointOf({ self, core, storage, turn, lazy, at }: StandpointSource): Iterable<StandpointEntry> {
  const { epoch, reach } = storage;
  const { validator, members } = core;
  const seen = {
    node: self,
    epoch,
    turn,
    at,
    reach,
    records: [...storage.replay()],
    lazy: [...lazy],
    validator,
    members,
  };
  yield { kind: "standpoint", ...seen, ...(turn > 0 && { core: core.snapshot() }) };
  yield* rowsOf(self, storage);
}

function* rowsOf(node: NodeId, storage: Storage): Iterable<Rows> {
  let start: Key | undefined;
  for (;;) {
    const page = storage.scan({ start }, PAGE + 1);
    const rows = page.slice(0, PAGE).map(storedRowOf);
    if (rows.length > 0) yield { kind: "rows", node, rows };
    start = page[PAGE]?.key;
    if (start === undefined) return;
  }
}
