/** Damaged and hostile records and rows: each is refused, or says what was written; a node can stand what is let through. */

import { isDeepStrictEqual } from "node:util";
import { crc32 } from "node:zlib";
import * as fc from "fast-check";
import { Node } from "../../actors/node.js";
import { Broken } from "../../actors/protocol.js";
import type { LogRecord } from "../../actors/record.js";
import type { Stored } from "../../actors/transaction.js";
import {
  decodeChanges,
  decodeRecords,
  decodeStored,
  encodeChanges,
  encodeRecords,
  encodeStored,
  packed,
} from "../../storage/codec.js";
import { NODES, SETTINGS } from "../runtime/nodes/stage.js";
import { type Campaign, demand, type Finding, search } from "./campaign.js";
import { anyDamage, type Damage, damaged } from "./damage.js";
import { anyText } from "./hostile.js";
import { RECORDS } from "./log-records.js";
import { mutated } from "./mutation.js";
import { DamagedStore } from "./stores.js";

const PLACE = "7";

/** Rows as they are written, with something done to their bytes. */
type Row = { kind: "row"; records: LogRecord[]; stored: Stored; damage: Damage };
/** What somebody wrote who knows how to seal. */
type Forgery = { kind: "forgery"; content: unknown; inStore: boolean };

const anyRecords = fc.array(fc.constantFrom<LogRecord[]>(...Object.values(RECORDS)), { minLength: 1, maxLength: 4 });
const anyRow: fc.Arbitrary<Row> = fc.record({
  kind: fc.constant("row"),
  records: anyRecords,
  stored: fc.record({ value: fc.oneof(anyText, fc.uint8Array()), version: anyText }).map(wellFormed),
  damage: anyDamage,
});
const anyForgery: fc.Arbitrary<Forgery> = fc.record({
  kind: fc.constant("forgery"),
  content: anyRecords.chain(mutated),
  inStore: fc.integer({ min: 0, max: 99 }).map((drawn) => drawn === 0),
});

export async function fuzzRecords(campaign: Campaign): Promise<Finding | undefined> {
  const store = new DamagedStore();
  const check = (one: Row | Forgery) => {
    if (one.kind === "row") return judgeRow(one);
    const row = sealed(packed(one.content));
    judgeForgery(row);
    if (one.inStore) store.judge(row);
  };
  try {
    return await search(campaign, { input: fc.oneof(anyRow, anyForgery), check });
  } finally {
    store.close();
  }
}

function judgeRow({ records, stored, damage }: Row): void {
  const rows = [{ position: 3, txn: "t", writes: [{ key: "k", ...stored }] }];
  const log = decodeRecords(PLACE, damaged(encodeRecords(PLACE, records), damage));
  const found = decodeStored("k", damaged(encodeStored("k", stored), damage));
  const changes = decodeChanges(7, damaged(encodeChanges(7, rows).sealed, damage));
  const isWhole = damage.how === "none";
  demand(log ? isDeepStrictEqual(log, records) : !isWhole, `of the log was read ${JSON.stringify(log)}`);
  demand(found ? isDeepStrictEqual(found, stored) : !isWhole, `of the data was read ${JSON.stringify(found)}`);
  demand(changes ? changes.parts()[0]?.txn === "t" : !isWhole, "other changes were read");
}

/** As data, as changes and as a log: whoever reads it refuses it, or can live with it. */
function judgeForgery(row: Buffer): void {
  const stored = decodeStored(PLACE, row);
  demand(!stored || (typeof stored.version === "string" && stored.value !== undefined), "a value is none");
  try {
    decodeChanges(Number(PLACE), row)?.parts();
  } catch (error) {
    demand(error instanceof RangeError, String(error));
  }
  const records = decodeRecords(PLACE, row);
  if (!records) return;
  const reach = { clock: 0, begin: 0 };
  const core = new Node({ self: "n1", nodes: NODES, replicas: ["n1", "n2"], epoch: 2, reach, settings: SETTINGS });
  try {
    for (const record of records) core.replay(record);
  } catch (error) {
    if (!(error instanceof Broken)) throw error;
  }
}

function sealed(body: Buffer): Buffer {
  const row = Buffer.alloc(4 + body.length);
  row.writeUInt32LE(crc32(body, crc32(PLACE)), 0);
  row.set(body, 4);
  return row;
}

/** Texts are stored as UTF-8, which has no half characters. */
function wellFormed({ value, version }: Stored): Stored {
  const text = (given: string) => Buffer.from(given).toString();
  return { value: typeof value === "string" ? text(value) : value, version: text(version) };
}
