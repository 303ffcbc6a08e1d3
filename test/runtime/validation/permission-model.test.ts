/** Node's permission model disables fsync. The errors say so, and do not blame the owner of the folder. */

import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../../storage/folder.js";
import { contains, t } from "../../tap.js";

const FLAG = process.allowedNodeEnvironmentFlags.has("--permission") ? "--permission" : "--experimental-permission";
const CLIENT = JSON.stringify(new URL("../../../runtime/client.js", import.meta.url));
const APPLICATION = `
  import { disk, open as openCluster } from ${CLIENT};
  const [, data, uploads, existing] = process.argv;
  const calls = [() => openCluster({ data }), () => openCluster({ temporary: true }), () => disk(uploads), () => disk(existing)];
  const failure = ({ code, message, next }) => ({ code, message, next });
  const outcomes = [];
  for (const call of calls) outcomes.push(await Promise.resolve().then(call).then(() => null, failure));
  console.log(JSON.stringify(outcomes));
  process.exit();`;

for (const mayWrite of [true, false]) {
  t.test(`the permission model ${mayWrite ? "with" : "without"} the right to write`, async (t) => {
    const folder = temporaryFolder(t);
    const flags = ["--no-warnings", FLAG, "--allow-fs-read=*", ...(mayWrite ? ["--allow-fs-write=*"] : [])];
    const paths = [join(folder, "data"), join(folder, "uploads"), folder];
    const printed = execFileSync(process.execPath, [...flags, "--input-type=module", "-e", APPLICATION, ...paths], {
      encoding: "utf8",
      env: { ...process.env, NODE_OPTIONS: "" },
    });
    const refusal = { code: "not-writable", message: contains("cannot run under Node's permission model") };
    t.match(JSON.parse(printed), [refusal, refusal, refusal, mayWrite ? null : refusal]);
    t.notMatch(printed, /owner/);
    t.equal(existsSync(join(folder, "data")), false);
  });
}
