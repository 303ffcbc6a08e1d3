/** Runs one incarnation of a recorded node again: the real core on a store in memory, with the recorded inputs. */

import { ALWAYS } from "../../../actors/data/validator.js";
import { Node } from "../../../actors/node.js";
import type { LogRecord } from "../../../actors/record.js";
import { MemoryStorage } from "../../../storage/memory.js";
import { MemoryDisk } from "../../../storage/memory-disk.js";
import type { JournalLine } from "../../api/cluster/journal.js";
import { type Heading, type Standpoint, type StoredRow, storedRowOf } from "../../api/cluster/recording.js";
import { AyesError } from "../../api/errors.js";
import { released } from "../../nodes/instrumentation/journal.js";
import { replayAnswers } from "../../nodes/instrumentation/recorded-world.js";
import { ROUTER } from "../../nodes/node-spec.js";
import { worldOf } from "../../nodes/state/world.js";
import { compact } from "../../support/defined-properties.js";
import { textOf } from "../tracing/recording-format.js";
import { comparableText } from "./comparison.js";

/** A standpoint with all its rows. */
export type Begun = Standpoint & { rows: StoredRow[] };

/** All that a store holds, in no order. */
export type Contents = { records: readonly LogRecord[]; rows: StoredRow[] };

/** A difference from the recorded turn. `cutShort`: the recorded node only sent less, because it died. */
export type Deviation = { what: string; cutShort: boolean };

const SHOWN = 500;
const EVERYTHING = Number.MAX_SAFE_INTEGER;

export class RecordedLife {
  readonly epoch: number;
  readonly core: Node;
  readonly #disk = new MemoryDisk();
  readonly #storage = new MemoryStorage(this.#disk);
  #lazy: LogRecord[];
  #turn: number;

  constructor({ membership, settings }: Heading, begun: Begun) {
    const { node, epoch, turn, reach, records, lazy, rows, validator, members } = begun;
    // The header names no release, but only these stored recordings lack `backsOff`.
    if (!members?.backsOff)
      throw new AyesError(
        "invalid",
        "the recording is from Ayes 0.10.0 or earlier, and this version cannot replay it",
        {
          next: "replay it with the version that has made it",
        },
      );
    this.epoch = epoch;
    this.#turn = turn;
    this.#lazy = [...lazy];
    const writes = rows.map(([key, value, version, expiresAt]) => ({ key, value, version, ...compact({ expiresAt }) }));
    this.#storage.commit({ records, writes, reach });
    const founders = membership === "up-set" ? members.replicas : undefined;
    const options = { self: node, ...members, epoch, reach, settings, validator };
    this.core = new Node({ ...options, founders, judge: ROUTER, dropsExpiries: !members.keepsExpiries });
    if (begun.core) this.core.restore(begun.core);
    else for (const record of records) this.core.replay(record);
  }

  /** Runs the next turn. */
  turn(line: JournalLine): Deviation | undefined {
    if (line.isInterrupted) return undefined;
    const { found = {}, writes = [], validator = ALWAYS } = line.whole ?? {};
    this.#turn += 1;
    if (line.turn !== this.#turn) return { what: `turn ${this.#turn} is not in the recording`, cutShort: false };
    this.core.validate(validator);
    const output = this.core.turn(line.inputs, {
      ...worldOf(line.at, this.#storage, undefined),
      ...replayAnswers(found),
    });
    this.#lazy.push(...output.records.map(({ record }) => record));
    if (line.flushed) this.#flush(writes);
    else if (writes.length > 0) {
      this.#storage.take({ records: this.#lazy, writes });
      this.#lazy = [];
    }
    const messages = released(output.messages);
    const what =
      differenceOf("records", output.records, line.records) ??
      differenceOf("writes", output.writes, writes) ??
      differenceOf("messages", messages, line.messages);
    if (what === undefined) return undefined;
    return { what, cutShort: what.startsWith("messages") && isPart(line.messages, messages) };
  }

  /** Records and rows that are on disk. */
  get durable(): Contents {
    if (!this.#storage.owes) return this.contents;
    const disk = new MemoryDisk();
    disk.replace(this.#disk.rows());
    return contentsOf(new MemoryStorage(disk));
  }

  /** The same with those that have taken effect since. */
  get contents(): Contents {
    return contentsOf(this.#storage);
  }

  /** Writes pending records to disk, as an orderly stop does. */
  stop(): void {
    if (this.#lazy.length > 0 || this.#storage.owes) this.#flush([]);
  }

  #flush(writes: Parameters<MemoryStorage["commit"]>[0]["writes"]): void {
    this.#storage.commit({ records: this.#lazy, writes, reach: this.core.reach });
    this.#lazy = [];
  }
}

function contentsOf(storage: MemoryStorage): Contents {
  const rows = storage.scan({}, EVERYTHING).map(storedRowOf);
  return { records: [...storage.replay()], rows };
}

/** The first element that differs. */
function differenceOf(what: string, now: readonly unknown[], then: readonly unknown[]): string | undefined {
  if (textOf(now) === textOf(then)) return undefined;
  const places = Array.from({ length: Math.max(now.length, then.length) }, (_, index) => index);
  const index = places.find((place) => comparableText(now[place]) !== comparableText(then[place]));
  if (index === undefined) return undefined;
  const shown = (one: unknown) => (one === undefined ? "nothing" : textOf(one).slice(0, SHOWN));
  return `${what}[${index}] was ${shown(then[index])} in the recording, but is ${shown(now[index])} in the replay`;
}

/** Whether a list has all elements of another one, in the same order. */
function isPart(part: readonly unknown[], whole: readonly unknown[]): boolean {
  const texts = part.map(comparableText);
  let met = 0;
  for (const one of whole) if (comparableText(one) === texts[met]) met += 1;
  return met === texts.length;
}
