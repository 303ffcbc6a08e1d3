/** A file that may not be read, or that the disk does not give, is not called damaged: nobody should restore it. */

import { chmodSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readFolders, writeFolders } from "../../../../runtime/addons/folders/registry.js";
import { asAyesError } from "../../../../runtime/api/errors.js";
import { readEpochs, readShape, writeEpochs } from "../../../../runtime/cluster/data-folder/cluster-file.js";
import { readTokens } from "../../../../runtime/cluster/data-folder/token-file.js";
import { readEnrolment } from "../../../../runtime/cluster/machines/enrolment.js";
import { entriesOf } from "../../../../runtime/cluster/maintenance/backup/verified-backup.js";
import { readRules, writeRules } from "../../../../runtime/cluster/validators/validators.js";
import { readMark } from "../../../../storage/guard.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";

const READERS: Readonly<Record<string, (folder: string) => unknown>> = {
  "cluster.json": (folder) => readShape(folder, {}),
  epochs: readEpochs,
  "folders.json": readFolders,
  "validators.json": readRules,
  "tokens.json": readTokens,
  "participant.json": (folder) => readEnrolment(folder, "n1"),
  mark: readMark,
};

function dataFolder(t: Test): string {
  const folder = temporaryFolder(t);
  chmodSync(folder, 0o755);
  readShape(folder, {});
  writeEpochs(folder, { n1: 1 });
  writeFolders(folder, []);
  writeRules(folder, {});
  for (const name of ["participant.json", "tokens.json", "mark"]) writeFileSync(join(folder, name), "{}");
  return folder;
}

/** Runs `work` as somebody who may not read the file. The system refuses root nothing. */
function withoutRights(path: string, work: () => void): void {
  chmodSync(path, 0);
  const isRoot = process.geteuid?.() === 0;
  if (isRoot) process.seteuid?.(65_534);
  try {
    work();
  } finally {
    if (isRoot) process.seteuid?.(0);
  }
}

function failureOf(work: () => unknown): { code: string; message: string } {
  try {
    return { code: "none", message: JSON.stringify(work()) };
  } catch (error) {
    return asAyesError(error);
  }
}

t.test("without rights, each file is said to be forbidden", { skip: process.platform === "win32" }, async (t) => {
  const folder = dataFolder(t);
  for (const [name, read] of Object.entries(READERS)) {
    let said = {};
    withoutRights(join(folder, name), () => {
      said = failureOf(() => read(folder));
    });
    t.match(said, { code: "not-writable", message: /EACCES: permission denied/ }, name);
  }
});

t.test("nor is it called a node that stopped", { skip: process.platform === "win32" }, async (t) => {
  const folder = dataFolder(t);
  const file = join(folder, "mark");
  let said = {};
  withoutRights(file, () => {
    said = failureOf(() => readFileSync(file));
  });
  t.match(said, { code: "storage-failed", message: /EACCES: permission denied, open/, definite: false });
  const backup = entriesOf(folder, { what: "restore", done: 0, of: 0 }).next();
  await t.rejects(backup, { code: "EISDIR" }, "an error of the disk names the file, and is no damaged backup");
});

t.test("a file that the disk does not give is no damaged one", { skip: process.platform !== "linux" }, async (t) => {
  const folder = dataFolder(t);
  for (const name of ["cluster.json", "epochs", "folders.json", "validators.json", "mark"]) {
    rmSync(join(folder, name));
    // Its first page is never mapped, so that reading it fails.
    symlinkSync("/proc/self/mem", join(folder, name));
    t.match(
      failureOf(() => READERS[name]?.(folder)),
      { code: "storage-failed", message: /EIO/ },
      name,
    );
  }
});
