/** After a disk has flipped one bit, a read, a scan, a count and the log give the right answer or an error. Nothing ends the process. */

import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { UNBEGUN } from "../../storage/guard.js";
import { PROGRESS_ROW } from "../../storage/lmdb/progress-row.js";
import { skipOnWindows } from "../requirements.js";
import { rounds, seed } from "../sample.js";
import { t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

const FLIPPER = fileURLToPath(new URL("./flipper.js", import.meta.url));
const FLIPS = rounds(300, 6000);

t.test("no flip gives a wrong answer or a signal", { skip: skipOnWindows("removal of open files") }, async (t) => {
  const top = temporaryFolder(t);
  const verdicts: { errors: number; wrong: string[] }[] = [];
  while (verdicts.length < FLIPS) {
    // A store that is refused stays open, so one process takes only some flips.
    const words = [FLIPPER, top, seed, verdicts.length, Math.min(FLIPS, verdicts.length + 100)].map(String);
    const { stdout, stderr, status, signal } = spawnSync(process.execPath, words, { encoding: "utf8" });
    if (status) throw new Error(stderr);
    verdicts.push(...(stdout.match(/^\{.*/gm) ?? []).map((line) => JSON.parse(line)));
    if (signal) verdicts.push({ errors: 1, wrong: [`flip ${verdicts.length}: ${signal}`] });
  }
  t.match(verdicts[0], { errors: 0 }, "the whole store gives no error");
  t.same(
    verdicts.filter(({ wrong }) => wrong.length > 0),
    [],
  );
  t.ok(verdicts.filter(({ errors }) => errors > 0).length > FLIPS / 3, "the flips have hit what is read");
});

t.test("every bit of the row `progress` is covered, and 0.10.0 can read and rewrite the row", async (t) => {
  const progress = { ...UNBEGUN, cluster: "abc", node: "n1", epoch: 3, placed: 12 };
  const row = PROGRESS_ROW.encode(progress);
  const wrong: string[] = [];
  for (let bit = 0; bit < 8 * row.length; bit += 1) {
    const flipped = Buffer.from(row);
    flipped.writeUInt8(row.readUInt8(bit >> 3) ^ (1 << (bit % 8)), bit >> 3);
    try {
      const found = PROGRESS_ROW.decode(flipped);
      if (
        Object.entries(progress).some(([name, value]) => JSON.stringify(Object(found)[name]) !== JSON.stringify(value))
      )
        wrong.push(flipped.toString());
    } catch (error) {
      if (!(error instanceof RangeError || error instanceof SyntaxError)) throw error;
    }
  }
  t.same(wrong, []);
  t.strictSame(JSON.parse(row.toString()), progress);
  const rewritten = Buffer.from(JSON.stringify({ ...JSON.parse(row.toString()), placed: 13 }));
  t.strictSame(PROGRESS_ROW.decode(rewritten), { ...progress, placed: 13 });
});
