/** Packs the records of transactions that commit as usual. They are nearly all that a log gets. */

import { type EndRecord, isEnd, type LogRecord, type Prepared } from "../actors/record.js";
import { countOf } from "../actors/shape.js";
import type { Write } from "../actors/transaction.js";
import { Packing } from "./packing.js";

/** A structure names the fields of objects once in a row, where the first one stands. */
type Structure = { id: number; size: number; definition: Buffer };

const DEFINES = [0xd4, 0x72];
const definitions = new Packing();

function structure(id: number, names: string): Structure {
  definitions.start();
  for (const byte of [...DEFINES, id]) definitions.byte(byte);
  const fields = names.split(" ");
  definitions.list(fields.length);
  for (const field of fields) definitions.text(field);
  return { id, size: fields.length, definition: definitions.row };
}

const WRITE = structure(0x40, "key value version");
const EXPIRING_WRITE = structure(0x47, "key value version expiresAt");
const PREPARED = structure(0x41, "kind txn attempt coordinator participants writes reads position at");
const CONCLUDED = structure(0x42, "kind txn attempt outcome position");
// Up to 0.6.0, only a transaction that its coordinator does not decide had a fingerprint.
const UNLED = structure(0x45, "kind txn attempt coordinator participants writes reads position at fingerprint way");
const UNLED_END = structure(0x46, "kind txn attempt outcome position fingerprint way");
const ENDED = structure(0x43, "kind txn attempt outcome position fingerprint");
const DECIDED = structure(0x44, "kind txn attempt outcome position fingerprint participants at");
const ENDS = { concluded: CONCLUDED, ended: ENDED, decided: DECIDED };

export class RecordPacking {
  readonly #packing: Packing;
  /** The structures that the row has defined. */
  #defined = 0;

  constructor(packing: Packing) {
    this.#packing = packing;
  }

  /** Adds all records of a row. False if one of them has another form: then the row has to be packed otherwise. */
  add(records: readonly LogRecord[]): boolean {
    this.#defined = 0;
    this.#packing.list(records.length);
    for (const record of records) if (!this.#add(record)) return false;
    return true;
  }

  /** A record with any other field than those of its structure is left to the general writer, so that none is lost. */
  #add(record: LogRecord): boolean {
    if (record.kind === "prepared") {
      return fits(record, isLed(record) ? PREPARED : UNLED) && this.#prepared(record);
    }
    return isEnd(record) && fits(record, structureOf(record)) && this.#end(record);
  }

  #prepared(record: Prepared): boolean {
    const packing = this.#packing;
    this.#begin(isLed(record) ? PREPARED : UNLED, record);
    packing.text(record.coordinator);
    this.#texts(record.participants);
    packing.list(record.writes.length);
    for (const write of record.writes) this.#write(write);
    this.#texts(record.reads);
    packing.number(record.position);
    packing.number(record.at);
    if (record.fingerprint !== undefined) packing.number(record.fingerprint);
    if (record.way !== undefined) packing.text(record.way);
    return record.writes.every((write) => fits(write, write.expiresAt === undefined ? WRITE : EXPIRING_WRITE));
  }

  #end(record: EndRecord): boolean {
    const packing = this.#packing;
    if (record.position === undefined) return false;
    this.#begin(structureOf(record), record);
    packing.text(record.outcome);
    packing.number(record.position);
    if (record.fingerprint === undefined) return true;
    packing.number(record.fingerprint);
    if (record.kind === "concluded" && record.way !== undefined) packing.text(record.way);
    if (record.kind !== "decided") return true;
    this.#texts(record.participants);
    packing.number(record.at);
    return true;
  }

  #begin(structure: Structure, { kind, txn, attempt }: { kind: string; txn: string; attempt: number }): void {
    this.#open(structure);
    this.#packing.text(kind);
    this.#packing.text(txn);
    this.#packing.number(attempt);
  }

  #write({ key, value, version, expiresAt }: Write): void {
    this.#open(expiresAt === undefined ? WRITE : EXPIRING_WRITE);
    this.#packing.text(key);
    this.#packing.value(value);
    this.#packing.text(version);
    if (expiresAt !== undefined) this.#packing.number(expiresAt);
  }

  #open({ id, definition }: Structure): void {
    const bit = 1 << (id & 0x1f);
    if (this.#defined & bit) this.#packing.byte(id);
    else this.#packing.packed(definition);
    this.#defined |= bit;
  }

  #texts(texts: readonly string[]): void {
    this.#packing.list(texts.length);
    for (const text of texts) this.#packing.text(text);
  }
}

function structureOf(record: EndRecord): Structure {
  return record.kind === "concluded" && !isLed(record) ? UNLED_END : ENDS[record.kind];
}

/** Old records with a fingerprint name no way: they fit no structure. */
function isLed({ fingerprint, way }: Pick<Prepared, "fingerprint" | "way">): boolean {
  return fingerprint === undefined || way === undefined;
}

/** Whether it has only the fields of the structure. None but `position` is ever absent. */
function fits(object: object, { size }: Structure): boolean {
  return countOf(object) === size;
}
