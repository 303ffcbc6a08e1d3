/** Whatever byte is flipped and whatever page is zeroed: it is noticed, or everything is still as it was written. */

import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Broken } from "../../actors/protocol.js";
import { randomFrom } from "../../cli/prove/simulation/random.js";
import { openLmdb } from "../../storage/open-lmdb.js";
import type { Storage } from "../../storage/storage.js";
import { concluded, put } from "../contract/records.js";
import { rounds } from "../sample.js";
import { t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

const IDENTITY = { cluster: "abc", node: "n1" };
const PAGE_BYTES = 4096;
const KEYS = 600;
const ROUNDS = rounds(40, 200);

const folder = join(temporaryFolder(t), "n1");
const expected = new Map<string, string>();

/** Enough for a tree with branches, some values that need pages of their own, and a log. */
function fill(storage: Storage, commits: number): void {
  for (let commit = 0; commit < commits; commit += 1) {
    const writes = Array.from({ length: 30 }, (_, index) => {
      const key = `key/${((commit * 30 + index) * 7919) % KEYS}`;
      const value = `"${commit}${"v".repeat(index === 7 ? 9000 : (index * commit) % 500)}"`;
      expected.set(key, value);
      return put(key, value);
    });
    storage.commit({ records: [concluded(`t${commit}`)], writes });
  }
}

const storage = openLmdb({ folder, identity: IDENTITY, create: true });
Array.from(storage.replay());
fill(storage, 30);
storage.close();
const again = openLmdb({ folder, identity: IDENTITY, create: false });
const log = JSON.stringify(Array.from(again.replay()));
again.close();
const whole = readFileSync(join(folder, "lmdb", "data.mdb"));

/** What a damaged copy of the store still answers wrongly, if it is opened. */
function unnoticed(harm: (bytes: Buffer) => void): string[] | "noticed" {
  const damaged = join(temporaryFolder(t), "n1");
  cpSync(folder, damaged, { recursive: true });
  const bytes = Buffer.from(whole);
  harm(bytes);
  writeFileSync(join(damaged, "lmdb", "data.mdb"), bytes);
  const store = openedAnyway(damaged);
  if (!store) return "noticed";
  const wrong = [...expected].filter(([key, value]) => store.get(key)?.value !== value).map(([key]) => key);
  if (JSON.stringify(Array.from(store.replay())) !== log) wrong.push("the log");
  if (store.keys("", KEYS * 2).length !== expected.size) wrong.push("the list of keys");
  store.commit({ records: [], writes: [put("another", "1")] });
  store.close();
  rmSync(damaged, { recursive: true });
  return wrong;
}

function openedAnyway(damaged: string): Storage | undefined {
  try {
    return openLmdb({ folder: damaged, identity: IDENTITY, create: false });
  } catch (error) {
    if (error instanceof Broken) return undefined;
    throw error;
  }
}

const KINDS: Record<string, (random: () => number) => (bytes: Buffer) => void> = {
  "flipped bytes": (random) => (bytes) => {
    const at = Math.floor(random() * bytes.length);
    bytes.writeUInt8(bytes.readUInt8(at) ^ (1 + Math.floor(random() * 255)), at);
  },
  "flipped bits in the heads of pages": (random) => (bytes) => {
    const page = Math.floor((random() * bytes.length) / PAGE_BYTES);
    const at = page * PAGE_BYTES + Math.floor(random() * 48);
    bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << Math.floor(random() * 8)), at);
  },
  "pages of zeros": (random) => (bytes) => {
    const start = Math.floor((random() * bytes.length) / PAGE_BYTES) * PAGE_BYTES;
    bytes.fill(0, start, start + PAGE_BYTES);
  },
};

for (const [kind, draw] of Object.entries(KINDS)) {
  t.test(kind, async (t) => {
    const random = randomFrom(kind.length);
    let noticed = 0;
    for (let round = 0; round < ROUNDS; round += 1) {
      const answer = unnoticed(draw(random));
      if (answer === "noticed") noticed += 1;
      else t.same(answer, [], `round ${round} of ${kind}`);
    }
    t.ok(noticed > 0, `${noticed} of ${ROUNDS} were noticed; the others hit what nobody reads`);
  });
}
