/** The high-water mark appears whole: a crash at the first opening leaves a store that can be opened. */

import fs, { readdirSync, statSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { sealText } from "../../storage/codec.js";
import { MarkWriter, readMark } from "../../storage/guard.js";
import { t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

t.test("there is no file before the first commit, and never an empty one", async (t) => {
  const folder = temporaryFolder(t);
  const writer = new MarkWriter(folder);
  t.same(readdirSync(folder), [], "an empty file would be refused as damaged after a crash here");
  t.equal(readMark(folder), undefined);
  writer.write({ commits: 1, bytes: 4096 });
  t.same(readMark(folder), { commits: 1, bytes: 4096 });
  writer.write({ commits: 123_456, bytes: 8_192_000 });
  t.same(readMark(folder), { commits: 123_456, bytes: 8_192_000 });
  const { size } = statSync(join(folder, "mark"));
  writer.close();
  const again = new MarkWriter(folder);
  again.write({ commits: 2, bytes: 4096 });
  again.close();
  t.same(readMark(folder), { commits: 2, bytes: 4096 }, "shorter text leaves no rest of the longer one");
  t.equal(statSync(join(folder, "mark")).size, size, "it is overwritten in place and never grows");
});

t.test("the shorter file of 0.10.0 has its new length on disk before a longer mark is written", async (t) => {
  const folder = temporaryFolder(t);
  const [path, old] = [join(folder, "mark"), { commits: 1, bytes: 4096 }];
  writeFileSync(path, sealText(JSON.stringify(old).padEnd(160)));
  const flushed: unknown[] = [];
  const { fsyncSync } = fs;
  fs.fsyncSync = () => void flushed.push([statSync(path).size, readMark(folder)]);
  syncBuiltinESMExports();
  const writer = new MarkWriter(folder);
  writer.write({ commits: 2, bytes: 4096 }, true);
  writer.close();
  fs.fsyncSync = fsyncSync;
  syncBuiltinESMExports();
  t.same(flushed, [[statSync(path).size, old]]);
  t.same(readMark(folder), { commits: 2, bytes: 4096 });
});
