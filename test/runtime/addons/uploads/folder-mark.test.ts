/** A folder takes uploads after it was emptied or created again, and without a mark. An absent volume takes none. */

import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { disk } from "../../../../runtime/client.js";
import { NO_SQLITE } from "../../../servers/sqlite-file.js";
import { type Test, t } from "../../../tap.js";
import { inSqlite, png, Scene, temporaryFolder } from "./scene.js";

const OTHER_DEVICE = "/dev/shm";
const hasOtherDevice = fs.existsSync(OTHER_DEVICE) && fs.statSync(OTHER_DEVICE).dev !== fs.statSync(tmpdir()).dev;

function test(name: string, run: (t: Test, scene: Scene) => Promise<void>, skip: string | false = false): void {
  t.test(name, { skip: NO_SQLITE || skip }, async (t) => run(t, new Scene((await inSqlite(t)).app)));
}

test("an emptied folder is the same storage", async (t, scene) => {
  for (const isMarkedAgain of [false, true]) {
    const [id] = fs.readFileSync(`${scene.folder}/.ayes-uploads`, "utf8").split("\n").slice(-2);
    await scene.write();
    for (const name of fs.readdirSync(scene.folder)) fs.rmSync(`${scene.folder}/${name}`, { recursive: true });
    if (isMarkedAgain) disk(scene.folder);
    const key = await scene.kept();
    t.same(await scene.survivors(), [key]);
    t.ok(fs.readFileSync(`${scene.folder}/.ayes-uploads`, "utf8").endsWith(`${id}\n`), "other processes find the id");
  }
});

test("a replaced folder is used after a new call of disk, and completes no older deletion", async (t, scene) => {
  const { app, uploads, folder } = scene;
  const old = await scene.write();
  await app.queue(scene.queue).pause();
  fs.renameSync(folder, `${folder}-old`);
  fs.mkdirSync(folder);
  for (const call of [() => uploads.write(png, ""), () => uploads.reserve(png), () => uploads.keep(old)])
    await t.rejects(call() as Promise<unknown>, { code: "store-away" });
  const keys = [await new Scene(app, scene).kept(), await scene.kept()];
  await app.queue(scene.queue).resume();
  await scene.expire();
  t.same(scene.files(), keys.sort());
  t.ok((await app.queue<{ key: string }>(scene.queue).list()).some(({ data }) => data.key === old));
});

test(
  "nothing is written below an empty mount point",
  async (t, { app }) => {
    await app.queue("ayes-uploads.marked").pause();
    await app.queue("ayes-uploads.unmarked").pause();
    for (const name of ["marked", "unmarked"]) {
      const [folder, volume] = [`${temporaryFolder()}/files`, fs.mkdtempSync(`${OTHER_DEVICE}/ayes-volume-`)];
      t.teardown(() => fs.rmSync(volume, { recursive: true }));
      if (name === "unmarked") fs.mkdirSync(`${volume}/.ayes-uploads`);
      fs.symlinkSync(volume, folder);
      const uploads = app.uploads(name, disk(folder));
      const { key } = await uploads.write(png, "");
      fs.unlinkSync(folder);
      fs.mkdirSync(folder);
      for (const get of [() => uploads, () => app.uploads(name, disk(folder))])
        for (const call of [() => get().write(png, ""), () => get().reserve(png), () => get().keep(key)])
          await t.rejects(call() as Promise<unknown>, { code: "store-away" });
      t.same(fs.readdirSync(folder), [".ayes-uploads"]);
    }
  },
  !hasOtherDevice && "there is no second file system",
);

test("a folder whose mark cannot be written keeps and deletes files", async (t, { app }) => {
  const folder = temporaryFolder();
  fs.mkdirSync(`${folder}/.ayes-uploads`);
  const scene = new Scene(app, { folder, uploads: app.uploads("unmarked", disk(folder)) });
  const [kept, deleted] = [await scene.kept(), await scene.kept(), await scene.write()];
  await scene.uploads.delete(deleted);
  t.same(await scene.survivors(), [kept]);
});

t.test("a read-only folder serves only its writable subfolder", { skip: process.platform === "win32" }, async (t) => {
  const folder = fs.mkdtempSync(`${tmpdir()}/ayes-read-only-`);
  fs.mkdirSync(`${folder}/open`);
  fs.chmodSync(`${folder}/open`, 0o777);
  fs.chmodSync(folder, 0o555);
  t.teardown(() => {
    fs.chmodSync(folder, 0o700);
    fs.rmSync(folder, { recursive: true });
  });
  // Root may write everywhere.
  const program = `const { disk } = await import(process.argv[1]);
    if (process.getuid() === 0) process.setuid(65534);
    const storage = disk(process.argv[2]), said = (call) => call.then(() => "ok", (error) => error.code);
    for (const key of ["open/new/a.png", "absent/a.png"])
      console.log(await said(storage.write(key, { chunks: ["a"] }, new AbortController().signal)), await said(storage.delete(key)));`;
  const entry = import.meta.resolve("../../../../runtime/client.js");
  const output = execFileSync(process.execPath, ["--input-type=module", "-e", program, entry, folder]);
  t.equal(String(output), "ok ok\nEACCES EACCES\n");
});
