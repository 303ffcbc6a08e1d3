/** Ayes in a container: as process 1, and with read-only folders. */

import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { until } from "../../cli/terminal/polling.js";
import { open, serve } from "../fixture.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { MAIN, runAyes } from "./ayes.js";

const skip = spawnSync("unshare", ["--pid", "--fork", "--mount", "true"]).status !== 0 && "needs root, and unshare";
const CLIENT = new URL("../../runtime/client.js", import.meta.url).href;

/** The mount exists only for the program that follows these words. */
const readOnly = (folder: string) => [
  "unshare",
  "--mount",
  "sh",
  "-c",
  `mount -t tmpfs -o ro none ${folder} && exec "$@"`,
  "sh",
];

t.test("as process 1, a command that has no handler of its own ends with a signal", { skip }, async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster, { port: 0 });
  for (const [signal, code] of [
    ["SIGTERM", 143],
    ["SIGINT", 130],
  ] as const) {
    const container = spawn("unshare", [
      "--pid",
      "--fork",
      "--kill-child",
      process.execPath,
      MAIN,
      "import",
      serving.url,
      "-",
    ]);
    t.teardown(() => container.kill("SIGKILL"));
    // The pipe takes only a part of this, so the command is reading when the write has ended.
    await new Promise((read) => container.stdin.write("\n".repeat(2 ** 20), read));
    process.kill(Number(readFileSync(`/proc/${container.pid}/task/${container.pid}/children`, "utf8")), signal);
    await until("the command has ended", () => container.exitCode !== null);
    t.equal(container.exitCode, code, signal);
  }
  await serving.close();
});

t.test("as process 1, a server still stops cleanly", { skip }, async (t) => {
  const words = ["--pid", "--fork", "--kill-child", process.execPath, MAIN, "up", "--port", "0", "--replicas", "1"];
  const container = spawn("unshare", words, { cwd: temporaryFolder(t) });
  t.teardown(() => container.kill("SIGKILL"));
  await once(container.stdout, "data");
  process.kill(Number(readFileSync(`/proc/${container.pid}/task/${container.pid}/children`, "utf8")), "SIGTERM");
  t.same(await once(container, "exit"), [0, null]);
});

t.test("nodes in processes start with a read-only /dev/shm", { skip }, async (t) => {
  const words = ["--hosts", "processes", "--replicas", "1", "--port", "0", "--execute", "put a 7; get a"];
  t.match(await runAyes(temporaryFolder(t), words, { AYES_URL: "" }, readOnly("/dev/shm")), { code: 0, out: /7/ });
});

t.test("a temporary cluster names the read-only folder, and follows TMPDIR", { skip }, async (t) => {
  const [fixed, writable] = [temporaryFolder(t), temporaryFolder(t)];
  const program = `const { open } = await import("${CLIENT}");
    await open({ temporary: true, replicas: 1 }).then((app) => app.close(), (error) => console.log(error.code, error.message));`;
  const [command = "", ...words] = [...readOnly(fixed), process.execPath, "--input-type=module", "-e", program];
  const run = (TMPDIR: string) => spawnSync(command, words, { env: { ...process.env, TMPDIR }, encoding: "utf8" });
  t.match(run(fixed).stdout, new RegExp(`^not-writable .*${fixed}.*read-only.*TMPDIR`));
  t.match(run(writable), { status: 0, stdout: /^$/ });
});
