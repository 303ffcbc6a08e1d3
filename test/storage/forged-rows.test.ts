/** Forged rows: with a right checksum, but not written by Ayes. They are refused, and no core sees them. */

import { crc32 } from "node:zlib";
import type { LogRecord } from "../../actors/record.js";
import { decodeChanges, decodeRecords, decodeStored, encodeRecords, packed } from "../../storage/codec.js";
import { concluded, prepared } from "../contract/records.js";
import { t } from "../tap.js";

const PLACE = "7";

function sealed(content: unknown): Buffer {
  const body = content instanceof Uint8Array ? content : packed(content);
  const row = Buffer.alloc(4 + body.length);
  row.writeUInt32LE(crc32(body, crc32(PLACE)), 0);
  row.set(body, 4);
  return row;
}

t.test("records are taken with all that their kind has, or not at all", async (t) => {
  const good: LogRecord[] = [prepared("t1"), concluded("t1")];
  t.same(decodeRecords(PLACE, sealed(good)), good);
  t.same(decodeRecords(PLACE, encodeRecords(PLACE, good)), good);
  const { txn: _, ...nameless } = concluded("t1");
  const bad = {
    "no list": concluded("t1"),
    "an unknown kind": [{ ...concluded("t1"), kind: "doubted" }],
    "no transaction": [nameless],
    "an outcome that is none": [{ ...concluded("t1"), outcome: "perhaps" }],
    "a write without a key": [{ ...prepared("t1"), writes: [{ value: "1", version: "t1" }] }],
    "one bad one among good ones": [...good, null],
    "no msgpack": Uint8Array.of(0xc1),
    "half a list": Uint8Array.of(0x92, 1),
  };
  for (const [name, content] of Object.entries(bad)) t.equal(decodeRecords(PLACE, sealed(content)), undefined, name);
});

t.test("rows of data and of changes likewise", async (t) => {
  t.same(decodeStored(PLACE, sealed(["v", "1"])), { version: "v", value: "1" });
  const bad = [
    ["v"],
    ["v", 1],
    [1, "v"],
    ["v", "1", "2"],
    "v",
    null,
    Uint8Array.of(0x92, 0xa1, 0x76, 0xdb, 255, 255, 255, 255),
  ];
  for (const content of bad) t.equal(decodeStored(PLACE, sealed(content)), undefined, JSON.stringify(content));
  for (const content of [[1, 2, 3], [1, 2, "3", new Uint8Array(1)], {}, 7]) {
    t.equal(decodeChanges(7, sealed(content)), undefined, JSON.stringify(content));
  }
  t.throws(
    () => decodeChanges(7, sealed([1, 1, 1, packed([[1, 2, 3]])]))?.parts(),
    /change history has an invalid format/,
  );
});
