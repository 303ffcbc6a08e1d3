/** SIGHUP, as log rotation, `pkill` and a closed terminal send it: a service goes on, and what belongs to a terminal ends in order. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, openSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../../cli/terminal/polling.js";
import { skipOnWindows } from "../../../requirements.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";
import { MAIN } from "../../ayes.js";

const UP = [MAIN, "up", "--data", "data", "--port", "0", "--replicas", "1"];
const withSignals = { skip: skipOnWindows("SIGHUP") };

/** Starts a server whose log goes there. */
async function started(t: Test, cwd: string, log: number | "pipe") {
  const server = spawn(process.execPath, UP, { cwd, stdio: ["ignore", "pipe", log] });
  t.teardown(() => server.kill("SIGKILL"));
  await once(server.stdout ?? server, "data");
  return server;
}

t.test("a log that was moved away is opened anew, as often as it is moved", withSignals, async (t) => {
  const cwd = temporaryFolder(t);
  const path = join(cwd, "ayes.log");
  const eventsIn = (name: string) => {
    const lines = existsSync(join(cwd, name)) ? readFileSync(join(cwd, name), "utf8").trimEnd().split("\n") : [];
    return lines.filter((line) => line !== "").map((line) => (JSON.parse(line) as { event: string }).event);
  };
  const server = await started(t, cwd, openSync(path, "a"));
  for (const name of ["first", "second"]) {
    renameSync(path, join(cwd, name));
    server.kill("SIGHUP");
    await until("there is a log again", () => eventsIn("ayes.log").length > 0);
  }
  const ended = once(server, "exit");
  server.kill("SIGTERM");
  t.same(await ended, [0, null]);
  t.match(eventsIn("first"), ["opening", "node-up", "node-up", "access", "serving"]);
  t.same(eventsIn("second"), ["log-reopened"]);
  t.same(eventsIn("ayes.log"), ["log-reopened", "draining", "stopped"]);
});

t.test("a server whose log goes to a pipe ignores it", withSignals, async (t) => {
  const server = await started(t, temporaryFolder(t), "pipe");
  server.kill("SIGHUP");
  await new Promise((resolve) => setTimeout(resolve, 300));
  const ended = once(server, "exit");
  server.kill("SIGTERM");
  t.same(await ended, [0, null], "it went on until it was told to stop");
});

const unless = process.platform === "linux" && existsSync("/usr/bin/script") ? {} : { skip: "needs script, of Linux" };

t.test("with its terminal a server ends, and leaves its folder free", unless, async (t) => {
  const cwd = temporaryFolder(t);
  const command = [process.execPath, ...UP].map((word) => `'${word}'`).join(" ");
  const terminal = spawn("script", ["--quiet", "--command", `exec ${command}`, "/dev/null"], { cwd });
  await once(terminal.stdout, "data");
  await until("it serves", () => existsSync(join(cwd, "data", "lock")));
  terminal.kill("SIGKILL");
  await until("it has ended in order", () => readFileSync(join(cwd, "data", "lock"), "utf8").trim() === "");
  t.pass();
});
