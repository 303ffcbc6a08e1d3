/** What a program awaits keeps it alive, also when all threads or processes of its nodes are gone: no call ends it in silence. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

const BEREFT = fileURLToPath(new URL("./bereft.js", import.meta.url));

const { NODE_OPTIONS: _, ...env } = process.env;

const programs = ["threads", "processes"].map((hosts) => {
  const data = join(temporaryFolder(t), "data");
  const child = spawn(process.execPath, [BEREFT, data, hosts], { env, stdio: ["ignore", "pipe", "inherit"] });
  t.teardown(() => child.kill("SIGKILL"));
  return { hosts, ended: Promise.all([text(child.stdout), once(child, "exit")]) };
});

for (const { hosts, ended } of programs) {
  t.test(`nodes in ${hosts}`, async (t) => {
    const [said, [code]] = await ended;
    const names = said
      .trim()
      .split("\n")
      .map((line) => line.split(":")[0]);
    t.same(names, ["put", "again", "get", "function", "file", "closed"], "each call ends");
    if (hosts === "threads") t.match(said, /again: unavailable\nget: unavailable\n/, "with the reason");
    t.equal(code, 0);
  });
}
