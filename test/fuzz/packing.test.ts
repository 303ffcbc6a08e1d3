/** Rows that are packed by hand: the general reader finds in them what was written, whatever that is. */

import { deepStrictEqual } from "node:assert/strict";
import * as fc from "fast-check";
import type { Concluded, Decided, Ended, LogRecord, Prepared } from "../../actors/record.js";
import type { Write } from "../../actors/transaction.js";
import {
  decodeChanges,
  decodeFrame,
  decodeRecords,
  decodeStored,
  encodeChanges,
  encodeFrame,
  encodeRecords,
  type Part,
} from "../../storage/codec.js";
import { seed } from "../sample.js";
import { t } from "../tap.js";
import { anyText } from "./hostile.js";
import { RECORDS } from "./log-records.js";

const RUNS = { seed: 7 + seed, numRuns: 500 };

/** Plain objects, as readers make them. */
function plain<T>(fields: { [K in keyof T]: fc.Arbitrary<T[K]> }): fc.Arbitrary<T> {
  return fc.record<T>(fields, { noNullPrototype: true }) as fc.Arbitrary<T>;
}

/** Lengths at which the form of a text changes, in several alphabets. */
const long = fc
  .tuple(fc.constantFrom("a", "ä", "😀"), fc.constantFrom(15, 31, 32, 63, 64, 255, 256))
  .map(([unit, length]) => unit.repeat(length));
/** Texts are stored as UTF-8, which has no half characters. */
const text = fc.oneof(anyText, long).map((given) => Buffer.from(given).toString());
const huge = fc.constantFrom("a".repeat(70_000), "ä".repeat(70_000));
const count = fc.oneof(fc.constantFrom(0, 63, 64, 127, 128, 2 ** 32 - 1, 2 ** 32), fc.maxSafeNat());
const texts = fc.array(text, { maxLength: 20 });
const bytes = fc.uint8Array().map((given) => Buffer.from(given));
const value = fc.oneof({ weight: 50, arbitrary: fc.oneof(text, bytes, fc.constant(undefined)) }, huge);
const writes = fc.array(plain<Write>({ key: text, value, version: text }), { maxLength: 20 });
const outcome = fc.constantFrom("committed" as const, "aborted" as const);
const end = { txn: text, attempt: count, outcome, position: count };

const prepared = {
  ...{ kind: fc.constant("prepared" as const), txn: text, attempt: count, coordinator: text, participants: texts },
  ...{ writes, reads: texts, position: count, at: count },
};
const concluded = { kind: fc.constant("concluded" as const), ...end };

const usual: fc.Arbitrary<LogRecord> = fc.oneof(
  plain<Prepared>(prepared),
  plain<Prepared>({ ...prepared, until: count }),
  plain<Concluded>(concluded),
  plain<Concluded>({ ...concluded, fingerprint: count }),
  plain<Decided>({ kind: fc.constant("decided"), ...end, participants: texts, fingerprint: count, at: count }),
  plain<Ended>({ kind: fc.constant("ended"), ...end, fingerprint: count }),
);

t.test("records of every kind, alone and together", async () => {
  const rare = fc.constantFrom<LogRecord[]>(...Object.values(RECORDS));
  const rows = fc.oneof(fc.array(usual, { maxLength: 20 }), fc.array(fc.oneof(usual, rare), { maxLength: 4 }));
  const check = (records: LogRecord[]) => deepStrictEqual(decodeRecords("7", encodeRecords("7", records)), records);
  await fc.assert(fc.property(rows, check), RUNS);
});

t.test("changes, with the data rows where they are said to lie, also in the journal", async () => {
  const parts = fc.array(plain<Part>({ position: count, txn: text, writes }), { maxLength: 20 });
  const check = (wanted: Part[]) => {
    const { sealed, rows } = encodeChanges(7, wanted);
    const log = new Map([[8, undefined] as const, [9, sealed] as const]);
    const frame = { reach: { clock: 1, begin: 2 }, log, changes: [[7, sealed]] as [number, Buffer][] };
    deepStrictEqual(decodeFrame(encodeFrame(frame)), frame);
    const found = decodeChanges(7, sealed)?.parts() ?? [];
    deepStrictEqual(
      found.flatMap((part) => part.rows),
      rows.map(({ key, bytes, begin, end }) => [key, bytes?.subarray(begin, end)]),
    );
    const read = found.map(({ position, txn, rows }) => [position, txn, rows.map(([key, row]) => readBack(key, row))]);
    deepStrictEqual(
      read,
      wanted.map(({ position, txn, writes }) => [position, txn, writes.map(asRead)]),
    );
  };
  await fc.assert(fc.property(parts, check), RUNS);
});

function readBack(key: string, row: Uint8Array | undefined) {
  return { key, ...(row && decodeStored(key, row)) };
}

/** Bytes come back as a plain array of bytes. Of a deletion only the key is kept. */
function asRead({ key, value, version }: Write) {
  if (value === undefined) return { key };
  return { key, value: typeof value === "string" ? value : new Uint8Array(value), version };
}
