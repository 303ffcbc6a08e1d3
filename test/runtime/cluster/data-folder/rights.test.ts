/** Nobody but its owner can read anything of a data folder, however careless the program's umask is. */

import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import fs, { chmodSync, chownSync, lstatSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import type { LogEntry } from "../../../../runtime/api/log.js";
import { lockFolder } from "../../../../runtime/cluster/data-folder/lock-file.js";
import { connectLink } from "../../../../runtime/connect-link.js";
import { MAIN } from "../../../cli/ayes.js";
import { open } from "../../../fixture.js";
import { t } from "../../../tap.js";

const place = mkdtempSync(join(tmpdir(), "ayes-rights-"));
const data = join(place, "data");
t.teardown(() => rmSync(place, { recursive: true, force: true }));

/** What others could read, write or list, with its rights. */
function openToOthers(folder: string): string[] {
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return ["", ...names].flatMap((name) => {
    const path = join(folder, name);
    const found = lstatSync(path);
    const mode = found.mode & 0o777;
    const wanted = found.isDirectory() ? 0o700 : 0o600;
    return mode === wanted ? [] : [`${relative(folder, path) || "."} ${mode.toString(8)}`];
  });
}

t.test("a folder that was used with an umask of 0", { skip: process.platform === "win32" }, async (t) => {
  const line = 'umask 0; exec "$0" "$1" up --data "$2" --port 0 --hosts processes --record "$2.recording"';
  const up = spawn("sh", ["-c", line, process.execPath, MAIN, data], { stdio: ["ignore", "pipe", "inherit"] });
  const url = String((await once(up.stdout, "data"))[0])
    .trim()
    .replace("ready ", "");
  const cluster = await connectLink(url);
  t.match(await cluster.put("a", 1), { outcome: "committed" });
  t.match(await cluster.files.write("large", randomBytes(2 * 1024 * 1024)), { outcome: "committed" });
  await cluster.validate("n1", { rule: "create-only", keys: "log/*" });
  mkdirSync(join(place, "site"), { mode: 0o700 });
  await cluster.folders.attach("site", join(place, "site"));
  const staged = await cluster.traffic.beginUpload();
  await cluster.traffic.upload(staged, randomBytes(2 * 1024 * 1024));
  const names = readdirSync(data, { recursive: true, encoding: "utf8" });
  for (const name of ["cluster.json", "lock", "links", "folders.json", "validators.json"])
    t.ok(names.includes(name), name);
  for (const part of ["data.mdb", "contents/", "staged/"])
    t.ok(
      names.some((name) => name.includes(part)),
      part,
    );
  t.same(openToOthers(place), []);
  await cluster.close();
  up.kill("SIGTERM");
  await once(up, "exit");
  t.same(openToOthers(place), [], "nor afterwards");
});

t.test("a folder that others may look into is told about", { skip: process.platform === "win32" }, async (t) => {
  chmodSync(data, 0o755);
  const told: LogEntry[] = [];
  const cluster = await open({ data, log: (entry) => told.push(entry) });
  await cluster.close();
  const says = /other users can access the data folder .* \(mode 755\)\. Restrict it with `chmod 700`/;
  t.match(
    told.find(({ event }) => event === "folder-open-to-others"),
    { level: "warn", says },
  );
});

t.test(
  "root leaves the lock file to the service, also in a folder of root",
  { skip: process.getuid?.() !== 0 },
  async (t) => {
    const [volume, service] = [join(place, "volume"), 65534];
    mkdirSync(join(volume, "nodes"), { recursive: true });
    chownSync(join(volume, "nodes"), service, service);
    lockFolder(volume)();
    t.equal(lstatSync(join(volume, "lock")).uid, service);
  },
);

t.test(
  "a new cluster is refused on NFS, and an existing one opens",
  { skip: process.platform !== "linux" },
  async (t) => {
    const [NFS, NINE_P] = [0x6969, 0x01021997];
    const { statfsSync } = fs;
    const mount = (type?: number): void => {
      Object.assign(fs, { statfsSync: type ? (path: string) => ({ ...statfsSync(path), type }) : statfsSync });
      syncBuiltinESMExports();
    };
    t.teardown(() => mount());
    const options = { data: join(place, "shared"), replicas: 1 };
    mount(NFS);
    await t.rejects(open(options), { code: "invalid", message: /network file system \(NFS\).* No data was created/ });
    t.same(readdirSync(options.data), []);
    for (const type of [NINE_P, NFS]) {
      mount(type);
      await using cluster = await open(options);
      t.match(await cluster.put("a", type), { outcome: "committed" });
    }
  },
);
