/** Planted bugs of the journal in front of the environment. */

import type { Mutant } from "./mutants.js";

const JOURNAL = "storage/journal.js";
const LMDB = "storage/lmdb/lmdb.js";
const FRAMES = "test/storage/journal.test.js";
const RECOVERY = "test/storage/journal-recovery.test.js";

export const JOURNAL_MUTANTS: readonly Mutant[] = [
  {
    name: "the torn tail of the journal is taken for whole",
    patches: [
      {
        file: JOURNAL,
        find: "if (zlib.crc32(bytes.subarray(at + 4, end), seed) !== bytes.readUInt32LE(at))",
        put: "if (false)",
      },
    ],
  },
  {
    name: "the bytes of a client pass for a frame",
    test: FRAMES,
    patches: [{ file: JOURNAL, find: "randomBytes(SECRET_BYTES).copy(whole);", put: "" }],
  },
  {
    name: "a commit is told to others before its flush",
    patches: [
      {
        file: JOURNAL,
        find: "this.#file.write(frame, size, this.#at);\n        this.#file.flush();",
        put: "this.#file.write(frame, size, this.#at);",
      },
    ],
  },
  {
    name: "the incarnation is looked at before the flush",
    test: RECOVERY,
    patches: [
      {
        file: LMDB,
        find: "const isWritten = guarded(",
        put: "this.#fence.check();\n        const isWritten = guarded(",
      },
      {
        file: LMDB,
        find: "        this.#fence.check();\n        this.#isCommitting = false;",
        put: "        this.#isCommitting = false;",
      },
    ],
  },
  {
    name: "the journal begins anew before the environment has its frames",
    test: RECOVERY,
    patches: [{ file: LMDB, find: "this.#log.write();", put: "" }],
  },
  {
    name: "an incarnation that was overtaken removes the later journal",
    test: RECOVERY,
    patches: [{ file: JOURNAL, find: "if (epoch <= upTo)", put: "if (epoch < Infinity)" }],
  },
  {
    name: "a missing journal is taken for an empty one",
    test: RECOVERY,
    patches: [
      { file: "storage/guard.js", find: "if (epoch !== found.epoch || number <= found.number)", put: "if (true)" },
    ],
  },
];
