/** Encodes rows, with a checksum over what a row says and where it stands, so that a stray byte is noticed. */

import zlib from "node:zlib";
import { Packr, RESET_BUFFER_MODE } from "msgpackr";
import { isCount, isText, listOf, type Shape } from "../actors/data/shape.js";
import { Broken } from "../actors/protocol.js";
import type { LogRecord } from "../actors/record.js";
import type { Key, Millis, Position, Reach, Stored, TxnId, Value, Write } from "../actors/transaction.js";
import { type ChangeRow, spanOf } from "./changes.js";
import type { LogRows } from "./lmdb/log-table.js";
import type { DataRow, RowSlice } from "./lmdb/redo.js";
import { Packing } from "./packing.js";
import { areRecords } from "./record-shape.js";

// With these options a row of many records names their fields once.
const packr = new Packr({ useRecords: true, maxSharedStructures: 0, moreTypes: false });
const CHECKSUM_BYTES = 4;

// Rows of one kind share memory, since they are needed for about as long.
const changeRows = new Packing();
const frames = new Packing();
/** A larger row of changes has its own memory, which `changeRows` would keep until the next rows have filled it. */
const SHARED_BYTES = 1024 * 1024;

export function encodeRecords(place: string, records: readonly LogRecord[]): Buffer {
  // `seal` makes a copy, so the library can use its buffer again. Otherwise it would fill one new buffer after the other.
  return seal(place, packr.pack(records, RESET_BUFFER_MODE));
}

/** Undefined when the bytes are not what was written at this place, or no records that this version knows. */
export function decodeRecords(place: string, row: Uint8Array): LogRecord[] | undefined {
  const records = opened(place, row);
  return areRecords(records) ? records : undefined;
}

/** Packs plain data for another process: many small things travel better as one. */
export function packed(data: unknown): Buffer {
  return packr.pack(data);
}

export function unpacked(bytes: Uint8Array): unknown {
  return packr.unpack(bytes);
}

export function encodeStored(key: string, { version, value, expiresAt }: Stored): Buffer {
  changeRows.start();
  packStored(changeRows, key, version, value, expiresAt);
  return changeRows.row;
}

/** Packs a sealed row of data, by itself or within another row. */
function packStored(packing: Packing, key: string, version: TxnId, value: Value, expiresAt: Millis | undefined): void {
  const begin = packing.length;
  packing.skip(CHECKSUM_BYTES);
  packing.list(expiresAt === undefined ? 2 : 3);
  packing.text(version);
  packing.value(value);
  if (expiresAt !== undefined) packing.double(expiresAt);
  const { memory, begin: first } = packing;
  const [start, end] = [first + begin, first + packing.length];
  memory.writeUInt32LE(checksumOf(key, memory, start + CHECKSUM_BYTES, end), start);
}

/** Undefined when the bytes are not what was written under this key. */
export function decodeStored(key: string, row: Uint8Array): Stored | undefined {
  const bytes = Buffer.isBuffer(row) ? row : Buffer.from(row.buffer, row.byteOffset, row.byteLength);
  if (!isSealed(key, bytes)) return undefined;
  try {
    return readStored(bytes, CHECKSUM_BYTES);
  } catch {
    return undefined;
  }
}

/** Whether a sealed row of data has an expiry. */
export function hasExpiry(row: Uint8Array): boolean {
  return row[CHECKSUM_BYTES] === TRIPLE;
}

/** The writes of one transaction in one commit; without an id when they were copied. */
export type Part = { position: Position; txn: TxnId; writes: readonly Write[] };

/** The same with sealed rows. */
export type ChangedRows = { position: Position; txn: TxnId; rows: DataRow[] };

/** A row of changes, and a function that unpacks its parts. */
export type Changed = { row: ChangeRow; parts(): ChangedRows[] };

/** A row of changes, and the data rows that lie in it. */
export type Encoded = { row: ChangeRow; sealed: Buffer; rows: RowSlice[] };

export function encodeChanges(number: number, parts: readonly Part[]): Encoded {
  const { low, high, count } = spanOf(parts.filter(({ position }) => position > 0));
  const valueBytes = valueBytesOf(parts);
  const packing = valueBytes > SHARED_BYTES ? new Packing() : changeRows;
  const rows: RowSlice[] = [];
  packing.start(valueBytes);
  packing.skip(CHECKSUM_BYTES);
  packing.list(4);
  for (const figure of [low, high, count]) packing.number(figure);
  const body = packing.open();
  packing.list(parts.length);
  for (const { position, txn, writes } of parts) {
    packing.list(3);
    packing.number(position);
    packing.text(txn);
    packing.list(writes.length);
    for (const write of writes) {
      packing.list(2);
      packing.text(write.key);
      rows.push(packData(packing, write));
    }
  }
  packing.close(body);
  const bytes = sealed(String(number), packing.row);
  for (const row of rows) if (row.begin > 0) row.bytes = bytes;
  return { row: { number, low, high, count, bytes: bytes.length }, sealed: bytes, rows };
}

function valueBytesOf(parts: readonly Part[]): number {
  let bytes = 0;
  for (const { writes } of parts) for (const { value } of writes) bytes += value?.length ?? 0;
  return bytes;
}

/** Its bytes are known when the row of changes is whole. */
function packData(packing: Packing, { key, version, value, expiresAt }: Write): RowSlice {
  if (value === undefined) {
    packing.value(undefined);
    return { key, bytes: undefined, begin: 0, end: 0 };
  }
  const begin = packing.open();
  packStored(packing, key, version, value, expiresAt);
  packing.close(begin);
  return { key, bytes: undefined, begin, end: packing.length };
}

/** Undefined when the bytes are not what was written at this place. The parts are unpacked only when they are wanted. */
export function decodeChanges(number: number, sealed: Uint8Array): Changed | undefined {
  const found = opened(String(number), sealed);
  if (!isChangeRow(found)) return undefined;
  const [low, high, count, packed] = found;
  const parts = () => {
    const all = packr.unpack(packed) as unknown;
    if (!areParts(all)) throw new RangeError(`row ${number} of the change history has an invalid format`);
    return all.map(([position, txn, rows]) => ({ position, txn, rows }));
  };
  return { row: { number, low, high, count, bytes: sealed.length }, parts };
}

/** What one commit writes to the tables, and how far the node has come with it. */
export type Frame = { reach: Reach; log: LogRows; changes: [number, Uint8Array][] };

export function encodeFrame({ reach, log, changes }: Frame): Buffer {
  frames.start();
  frames.list(3);
  frames.packed(packr.pack(reach));
  for (const rows of [log, new Map(changes)]) {
    frames.list(rows.size);
    for (const [number, row] of rows) {
      frames.list(2);
      frames.number(number);
      frames.value(row);
    }
  }
  return frames.row;
}

export function decodeFrame(body: Uint8Array): Frame {
  const [reach, log, changes] = packr.unpack(body) as [Reach, [number, Uint8Array | undefined][], Frame["changes"]];
  return { reach, log: new Map(log), changes };
}

const isBytes: Shape = (value) => value === undefined || value instanceof Uint8Array;
const isRow: Shape = (row) => Array.isArray(row) && isText(row[0]) && isBytes(row[1]);
const areRows = listOf(isRow);
const areParts = listOf((part) => Array.isArray(part) && isCount(part[0]) && isText(part[1]) && areRows(part[2])) as (
  found: unknown,
) => found is [Position, TxnId, DataRow[]][];

function isChangeRow(found: unknown): found is [Position, Position, number, Uint8Array] {
  return (
    Array.isArray(found) && found.length === 4 && found.slice(0, 3).every(isCount) && found[3] instanceof Uint8Array
  );
}

/** Adds a checksum to a small JSON text, for the files beside the environment. */
export function sealText(text: string): string {
  return `${text}\n${zlib.crc32(text).toString(16).padStart(8, "0")}\n`;
}

export function unsealText(sealed: string): string | undefined {
  const [text, checksum] = sealed.split("\n");
  return text !== undefined && checksum === zlib.crc32(text).toString(16).padStart(8, "0") ? text : undefined;
}

function seal(place: string, body: Uint8Array): Buffer {
  const row = Buffer.allocUnsafe(CHECKSUM_BYTES + body.length);
  row.set(body, CHECKSUM_BYTES);
  return sealed(place, row);
}

/** Fills in the checksum, for which a row has left room. */
function sealed(place: string, row: Buffer): Buffer {
  row.writeUInt32LE(checksumOf(place, row, CHECKSUM_BYTES), 0);
  return row;
}

/** Whether a row is what was written at this place. */
export function isSealed(place: string | Uint8Array, row: Uint8Array): boolean {
  if (row.length <= CHECKSUM_BYTES) return false;
  const checksum = (row[0] ?? 0) | ((row[1] ?? 0) << 8) | ((row[2] ?? 0) << 16) | ((row[3] ?? 0) << 24);
  return checksum >>> 0 === checksumOf(place, row, CHECKSUM_BYTES);
}

/** Unpacks a row. A right checksum does not prove that it was written by this program. */
function opened(place: string, row: Uint8Array): unknown {
  const body = unseal(place, row);
  try {
    return body && packr.unpack(body);
  } catch {
    return undefined;
  }
}

function unseal(place: string | Uint8Array, row: Uint8Array): Uint8Array | undefined {
  return isSealed(place, row) ? row.subarray(CHECKSUM_BYTES, row.length) : undefined;
}

const POLYNOMIAL = 0xedb88320;
/** From so many bytes on, native code is faster, call included. */
const NATIVE_FROM_BYTES = 256;
/** The same for the characters of a text. */
const NATIVE_FROM_UNITS = 32;

/** Eight tables of 256, one for each of eight bytes that are taken at once. */
const TABLES = tables();

/**
 * The checksum (CRC-32, as `zlib` has it) of a place and the row from `start` to `end`, without a call into native code
 * where that takes longer. With `zlib.crc32` alone, a scan of values of 100 bytes takes 8 to 15% more processor time.
 */
export function checksumOf(place: string | Uint8Array, row: Uint8Array, start: number, end = row.length): number {
  return continued(typeof place === "string" ? sumOfText(place) : zlib.crc32(place), row, start, end);
}

/** The checksum of what a sum is of, and these bytes. */
export function continued(seed: number, row: Uint8Array, start: number, end: number): number {
  if (end - start >= NATIVE_FROM_BYTES) return zlib.crc32(row.subarray(start, end), seed);
  let sum = ~seed;
  let at = start;
  for (; at + 8 <= end; at += 8) sum = eight(sum, row, at);
  for (; at < end; at += 1) sum = (sum >>> 8) ^ table(0, sum ^ (row[at] ?? 0));
  return ~sum >>> 0;
}

function sumOfText(text: string): number {
  if (text.length >= NATIVE_FROM_UNITS) return zlib.crc32(text);
  let sum = -1;
  for (let index = 0; index < text.length; index += 1) {
    const unit = text.charCodeAt(index);
    if (unit > 0x7f) return zlib.crc32(text);
    sum = (sum >>> 8) ^ table(0, sum ^ unit);
  }
  return ~sum >>> 0;
}

function eight(sum: number, row: Uint8Array, at: number): number {
  const low =
    sum ^ ((row[at] ?? 0) | ((row[at + 1] ?? 0) << 8) | ((row[at + 2] ?? 0) << 16) | ((row[at + 3] ?? 0) << 24));
  return (
    table(7, low) ^
    table(6, low >>> 8) ^
    table(5, low >>> 16) ^
    table(4, low >>> 24) ^
    table(3, row[at + 4] ?? 0) ^
    table(2, row[at + 5] ?? 0) ^
    table(1, row[at + 6] ?? 0) ^
    table(0, row[at + 7] ?? 0)
  );
}

function table(which: number, byte: number): number {
  return TABLES[which * 256 + (byte & 255)] ?? 0;
}

function tables(): Int32Array {
  const all = new Int32Array(8 * 256);
  for (let byte = 0; byte < 256; byte += 1) {
    let sum = byte;
    for (let bit = 0; bit < 8; bit += 1) sum = sum & 1 ? (sum >>> 1) ^ POLYNOMIAL : sum >>> 1;
    all[byte] = sum;
  }
  for (let index = 256; index < all.length; index += 1) {
    const before = all[index - 256] ?? 0;
    all[index] = (before >>> 8) ^ (all[before & 255] ?? 0);
  }
  return all;
}

const PAIR = 0x92;
const TRIPLE = 0x93;
const DOUBLE = 0xcb;
const DOUBLE_BYTES = 9;
const SHORT_TEXT = 0xa0;
const SHORT_TEXT_MOST = 31;
const TEXT_8 = 0xd9;
const TEXT_32 = 0xdb;
const BYTES_8 = 0xc4;
const BYTES_32 = 0xc6;

/**
 * Reads version and value, and the expiry if there is one, which are packed as a list in MessagePack. The general reader takes
 * three times as long, and a store does this most.
 */
export function readStored(row: Buffer, start: number): Stored {
  const expires = row[start] === TRIPLE;
  if (row[start] !== PAIR && !expires) throw new RangeError("a data row has an invalid header");
  const version = headAt(row, start + 1);
  const { begin, end, isText } = headAt(row, version.end);
  if (!version.isText || end + (expires ? DOUBLE_BYTES : 0) !== row.length || (expires && row[end] !== DOUBLE))
    throw new RangeError("a data row does not consist of a version and a value");
  const value = isText ? row.toString("utf8", begin, end) : new Uint8Array(row.subarray(begin, end));
  const txn = row.toString("utf8", version.begin, version.end);
  return expires ? { value, version: txn, expiresAt: row.readDoubleBE(end + 1) } : { value, version: txn };
}

/** Where a text or bytes begin and end. Their length takes 1, 2 or 4 bytes, or is part of the first one. */
function headAt(row: Buffer, at: number): { begin: number; end: number; isText: boolean } {
  const kind = row[at] ?? 0;
  const short = kind - SHORT_TEXT;
  if (short >= 0 && short <= SHORT_TEXT_MOST) return { begin: at + 1, end: at + 1 + short, isText: true };
  if (kind < BYTES_8 || (kind > BYTES_32 && kind < TEXT_8) || kind > TEXT_32) {
    throw new RangeError("a data row has a field that is neither a string nor bytes");
  }
  const isText = kind >= TEXT_8;
  const width = 1 << (kind - (isText ? TEXT_8 : BYTES_8));
  const begin = at + 1 + width;
  return { begin, end: begin + row.readUIntBE(at + 1, width), isText };
}

/** Opens a sealed row. Throws `Broken` when it is damaged. */
export function openedRow(folder: string, key: Key, row: Uint8Array): Stored {
  const stored = decodeStored(key, row);
  if (stored) return stored;
  throw new Broken("corrupt-data", `${folder}: the value of a key is damaged`);
}
