/** Runs of `backup` and `restore` that overlap, and what a backup records about tokens. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import fs, { existsSync, readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { changeTokens } from "../../../runtime/cluster/data-folder/token-file.js";
import { writeBackup } from "../../../runtime/cluster/maintenance/backup/backup-file.js";
import { restore } from "../../../runtime/cluster/maintenance/backup/restore.js";
import { open, serve } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { type Test, t } from "../../tap.js";
import { runAyes } from "../ayes.js";

const WRITER = `
  const { writeBackup } = await import(${JSON.stringify(new URL("../../../runtime/cluster/maintenance/backup/backup-file.js", import.meta.url).href)});
  process.on("SIGTERM", () => process.exit(143));
  await writeBackup((async function* () {
    yield Buffer.from("half");
    console.log("begun");
    await new Promise((resolve) => process.stdin.on("end", resolve).resume());
  })(), process.argv[1]);
`;

/** Resolves when another process has written a part of its backup. The process completes it when its input ends. */
async function begun(t: Test, file: string) {
  const child = spawn(process.execPath, ["--input-type=module", "-e", WRITER, file]);
  t.teardown(() => child.kill("SIGKILL"));
  await once(child.stdout, "data");
  return child;
}

async function* pieces(text: string, halfway: () => unknown = () => undefined): AsyncGenerator<Uint8Array> {
  yield Buffer.from(text);
  await halfway();
  yield Buffer.from(text);
}

/** Makes a call of the system fail as it does on a share. */
function refuse(t: Test, call: "linkSync" | "fsyncSync", code: string): void {
  const original = fs[call];
  const use = (replacement: unknown): void => {
    Object.assign(fs, { [call]: replacement });
    syncBuiltinESMExports();
  };
  use(() => {
    throw Object.assign(new Error(code), { code });
  });
  t.teardown(() => use(original));
}

for (const hasLinks of [true, false]) {
  t.test(`the slower of two runs replaces nothing, ${hasLinks ? "with" : "without"} hard links`, async (t) => {
    if (!hasLinks) refuse(t, "linkSync", "EPERM");
    const folder = temporaryFolder(t);
    const file = join(folder, "nightly");
    const slower = pieces("slow", () => writeBackup(pieces("quick"), file));
    await t.rejects(writeBackup(slower, file), { code: "invalid", message: /already exists/ });
    t.equal(readFileSync(file, "utf8"), "quickquick");
    t.same(readdirSync(folder), ["nightly"]);
  });
}

t.test("a cancelled or killed run harms no other run, and its draft does not stay", async (t) => {
  const folder = temporaryFolder(t);
  const file = join(folder, "nightly");
  const [live, cancelled, killed] = await Promise.all([begun(t, file), begun(t, file), begun(t, file)]);
  cancelled.kill("SIGTERM");
  killed.kill("SIGKILL");
  await Promise.all([once(cancelled, "exit"), once(killed, "exit")]);
  t.equal(readdirSync(folder).length, 2);
  const [recent, old] = ["ayes-000000000000-1-0000000a.part", "ayes-000000000000-1-0000000b.part"];
  for (const name of [recent, old]) writeFileSync(join(folder, name), "of another computer");
  utimesSync(join(folder, old), 0, 0);
  await writeBackup(pieces("other"), join(folder, "other"));
  live.stdin.end();
  t.same(await once(live, "exit"), [0, null]);
  t.equal(readFileSync(file, "utf8"), "half");
  t.same(readdirSync(folder).sort(), [recent, "nightly", "other"]);
});

t.test("a backup replaces a symbolic link that leads nowhere", async (t) => {
  const file = join(temporaryFolder(t), "latest");
  fs.symlinkSync("deleted", file);
  await writeBackup(pieces("a"), file);
  t.equal(readFileSync(file, "utf8"), "aa");
});

t.test("a folder that cannot be flushed causes a warning", async (t) => {
  const file = join(temporaryFolder(t), "nightly");
  refuse(t, "fsyncSync", "EINVAL");
  const warnings: string[] = [];
  t.match(await writeBackup(pieces("ab"), file, (warning) => warnings.push(warning)), { bytes: 4 });
  t.match(warnings, [/is complete.*EINVAL/]);
});

t.test("a disk that fails to flush the folder fails the backup", async (t) => {
  refuse(t, "fsyncSync", "EIO");
  await t.rejects(writeBackup(pieces("ab"), join(temporaryFolder(t), "nightly")), { message: /power failure.*EIO/ });
});

t.test("backups of a cluster", async (t) => {
  const folder = temporaryFolder(t);
  const data = join(folder, "data");
  const original = await open({ data, replicas: 1 });
  await original.put("salary", 1);
  await writeBackup(original.backup(), join(folder, "open"));
  await changeTokens(data, () => [{ name: "ann", role: "admin", digest: "1".repeat(64), createdAt: 0 }]);
  await writeBackup(original.backup(), join(folder, "closed"));
  await original.close();

  for (const [name, status] of [
    ["open", 200],
    ["closed", 401],
  ] as const) {
    t.test(`a client without a token gets ${status} after a restore of the ${name} server`, async (t) => {
      const { out } = await runAyes(folder, ["restore", name, `${name}.data`, "--json"]);
      t.match(JSON.parse(out), { requiresTokens: name === "closed", next: /ayes token add NAME --role admin --data/ });
      const app = await open({ data: join(folder, `${name}.data`) });
      const server = await serve(app);
      t.teardown(() => server.close().then(() => app.close()));
      const get = (headers = {}) => fetch(`${server.url}/v1/keys/salary`, { headers }).then(({ status }) => status);
      t.equal(await get(), status);
      const added = await runAyes(folder, ["token", "add", "bob", "--role", "admin", "--data", `${name}.data`, "-q"]);
      t.equal(await get({ authorization: `Bearer ${added.out.trim()}` }), 200);
    });
  }

  t.test("a restore that loses a race leaves the winner's cluster alone", async (t) => {
    const target = join(folder, "contested");
    // The other restore completes between this one's check of the folder and its lock.
    const task = {
      done: 0,
      of: 0,
      get what() {
        return "restore";
      },
      set what(step: string) {
        if (step === "restore") fs.cpSync(data, target, { recursive: true });
      },
    };
    await t.rejects(restore(join(folder, "open"), target, {}, task), { code: "invalid", message: /is not empty/ });
    t.ok(existsSync(join(target, "nodes", "n1")));
  });
});
