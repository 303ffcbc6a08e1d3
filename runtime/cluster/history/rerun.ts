/** Replays a recording: runs every turn of every node again, and compares the results. */

import { createHash } from "node:crypto";
import { COPY_LEAP } from "../../../actors/changes/copy.js";
import { isOwnKey } from "../../../actors/data/key-order.js";
import type { NodeId } from "../../../actors/transaction.js";
import { FORMAT, type Heading, type RecordingEntry, type Standpoint } from "../../api/cluster/recording.js";
import { messageOf } from "../../support/thrown-values.js";
import { textOf } from "../tracing/recording-format.js";
import { comparableText } from "./comparison.js";
import { type Begun, type Contents, type Deviation, RecordedLife } from "./incarnation.js";

/** The turn of a node that differs from the recording. */
export type Difference = { node: NodeId; epoch: number; turn: number; what: string };

export type NodeReport = {
  node: NodeId;
  /** Incarnations in the recording. */
  lives: number;
  turns: number;
  /** Incarnations that began with more on disk than the recording of the one before has: its last turns were not recorded. */
  unheard: number;
  records: number;
  keys: number;
  inDoubt: string[];
  /** The hash of its committed data: replicas with the same data have the same one. */
  data: string;
  /** The hash of all that it has on disk. */
  state: string;
};

type Played = {
  life: RecordedLife | undefined;
  /** A standpoint of which more rows may come. */
  begun: Begun | undefined;
  lives: number;
  turns: number;
  unheard: number;
  /** A last turn that sent less than it would have: right if the node died of it. */
  cutShort: Difference | undefined;
};

export class Rerun {
  readonly heading: Heading;
  readonly #nodes = new Map<NodeId, Played>();

  /** Throws what is wrong with a heading. */
  constructor(heading: RecordingEntry | undefined) {
    if (heading?.kind !== "recording") throw new Error("the file has no recording header");
    if (heading.format !== FORMAT)
      throw new Error(`the recording has format ${heading.format}, but this version of Ayes reads format ${FORMAT}`);
    this.heading = heading;
  }

  /** Runs the next entry. Returns the first difference. */
  take(entry: RecordingEntry): Difference | undefined {
    switch (entry.kind) {
      case "standpoint":
        return this.#begin(entry);
      case "rows":
        this.#played(entry.node).begun?.rows.push(...entry.rows);
        return undefined;
      case "turn": {
        const played = this.#played(entry.line.node);
        return this.#settled(played) ?? this.#turn(played, entry.line);
      }
      case "life": {
        const played = this.#played(entry.life.node);
        if (entry.life.state !== "up" && entry.life.state !== "starting") played.cutShort = undefined;
        return undefined;
      }
      default:
        return undefined;
    }
  }

  /** Returns the results. A node's last turn may have sent less, because a recording can end before it reports the crash. */
  finish(): Difference | NodeReport[] {
    for (const played of this.#nodes.values()) {
      const difference = this.#settled(played);
      if (difference) return difference;
    }
    return [...this.#nodes].flatMap(([node, played]) => (played.life ? [reportOf(node, played, played.life)] : []));
  }

  /** The lives that run now. */
  *lives(): Iterable<[NodeId, RecordedLife]> {
    for (const [node, played] of this.#nodes) {
      this.#settled(played);
      if (played.life) yield [node, played.life];
    }
  }

  #begin(standpoint: Standpoint): Difference | undefined {
    const played = this.#played(standpoint.node);
    const difference = this.#settled(played);
    played.begun = { ...standpoint, rows: [] };
    return difference;
  }

  #turn(played: Played, line: Extract<RecordingEntry, { kind: "turn" }>["line"]): Difference | undefined {
    const { life, cutShort } = played;
    if (!life || life.epoch !== line.epoch || cutShort) return cutShort;
    played.turns += 1;
    const deviation = attempted(() => life.turn(line));
    if (!deviation) return undefined;
    const { node, epoch, turn } = line;
    const difference = { node, epoch, turn, what: deviation.what };
    if (deviation.cutShort) played.cutShort = difference;
    return deviation.cutShort ? undefined : difference;
  }

  /** Begins the life whose standpoint is known by now. */
  #settled(played: Played): Difference | undefined {
    const { begun, life } = played;
    if (!begun) return undefined;
    played.begun = undefined;
    // The same incarnation, recorded once more.
    if (life?.epoch === begun.epoch) return undefined;
    const lost = life && this.#compared(played, life, begun);
    played.life = new RecordedLife(this.heading, begun);
    played.lives += 1;
    played.cutShort = undefined;
    return lost;
  }

  /** A node begins its next incarnation with what it had on disk, or more: its last turns may not have been recorded. */
  #compared(played: Played, life: RecordedLife, begun: Begun): Difference | undefined {
    // A leap of the clock shows that it was given a copy of another replica's store.
    if (begun.reach.clock - life.core.positions.clock >= COPY_LEAP / 2) return undefined;
    if (isSame(life.durable, begun)) return undefined;
    life.stop();
    const had = life.durable;
    if (isSame(had, begun)) return undefined;
    played.unheard += 1;
    const lost = lostOf(logOf(had), logOf(begun));
    if (lost === undefined) return undefined;
    return {
      node: begun.node,
      epoch: begun.epoch,
      turn: 0,
      what: `after the restart, the node's log was missing ${lost.slice(0, 500)}`,
    };
  }

  #played(node: NodeId): Played {
    return this.#nodes.getOrInsertComputed(node, () => ({
      life: undefined,
      begun: undefined,
      lives: 0,
      turns: 0,
      unheard: 0,
      cutShort: undefined,
    }));
  }
}

/** A failed assertion of the core is a difference too: the recorded node went on. */
function attempted(work: () => Deviation | undefined): Deviation | undefined {
  try {
    return work();
  } catch (error) {
    return { what: `the replay threw an error: ${messageOf(error)}`, cutShort: false };
  }
}

function isSame(left: Contents, right: Contents): boolean {
  return textOf([logOf(left), left.rows]) === textOf([logOf(right), right.rows]);
}

function logOf({ records }: Contents): string[] {
  return records.map(comparableText).sort();
}

/** Whether a record was durable, and no later one supersedes it. */
function lostOf(had: readonly string[], found: readonly string[]): string | undefined {
  const there = new Set(found);
  const known = new Set(had);
  const news = found.filter((record) => !known.has(record)).join("\n");
  return had.find((record) => {
    const { txn } = JSON.parse(record) as { txn?: string };
    return !there.has(record) && !(txn !== undefined && news.includes(JSON.stringify(txn)));
  });
}

function reportOf(node: NodeId, { lives, turns, unheard }: Played, life: RecordedLife): NodeReport {
  const { records, rows } = life.contents;
  const inDoubt = life.core.inDoubt().map(({ txn }) => txn);
  const keys = rows.filter(([key]) => !isOwnKey(key)).length;
  const digests = { data: digestOf(rows), state: digestOf({ records: records.map(textOf).sort(), rows }) };
  return { node, lives, turns, unheard, records: records.length, keys, inDoubt, ...digests };
}

function digestOf(data: unknown): string {
  return createHash("sha256").update(textOf(data)).digest("hex").slice(0, 16);
}
