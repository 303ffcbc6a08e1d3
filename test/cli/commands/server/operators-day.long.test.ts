/** An ordinary day of a server with clients: its log is turned over, nodes die and stand still, it is backed up and restarted. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync, readdirSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/client.js";
import { freePorts } from "../../../contract/ports.js";
import { killHard } from "../../../crash/kill-hard.js";
import { defaultDeadlines } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { MAIN, runAyes } from "../../ayes.js";
import { Crowd } from "./crowd.js";

/** Far fewer than usual, and still enough for a small cluster and its clients. */
const FILES = 256;
const ENOUGH = 30;
/** What may be told of such a day, and nothing else above \`info\`. */
const EXPECTED = ["node-down", "node-silent", "slow-flush", "in-doubt"];

const folder = temporaryFolder(t);
const log = join(folder, "ayes.log");

/** A server of the shell, as an operator starts it. */
async function start(port: string): Promise<{ server: ChildProcess; url: string }> {
  const words = ["up", "--data", "data", "--hosts", "processes", "--port", port].join(" ");
  const output = openSync(log, "a");
  const command = `ulimit -n ${FILES}; exec '${process.execPath}' '${MAIN}' ${words}`;
  const server = spawn("sh", ["-c", command], { cwd: folder, stdio: ["ignore", "pipe", output] });
  closeSync(output);
  t.teardown(() => server.kill("SIGKILL"));
  const [line] = await once(server.stdout ?? server, "data");
  return { server, url: String(line).replace("ready ", "").trim() };
}

/** Which keys a program hears of that never looks after its connection. */
async function listen(cluster: ReturningCluster, heard: string[]): Promise<void> {
  for await (const { changes } of cluster.watch({ since: "begin" })) {
    for (const { key } of changes) heard.push(String(key));
  }
}

/** Lines of all logs that nobody expects on such a day. */
function surprises(): object[] {
  const logs = readdirSync(folder).filter((name) => name.startsWith("ayes.log"));
  const lines = logs.flatMap((name) => readFileSync(join(folder, name), "utf8").trimEnd().split("\n"));
  const events = lines.map((line) => JSON.parse(line) as { level: string; event: string });
  return events.filter(({ level, event }) => level !== "info" && !EXPECTED.includes(event));
}

t.test("every answer is right, and the log tells what was done, and nothing else", async (t) => {
  let { server, url } = await start(String((await freePorts(1))[0]));
  const operator = await defaultDeadlines.connect(url);
  const reader = await defaultDeadlines.connect(url);
  const heard: string[] = [];
  const listening = listen(reader, heard);
  const crowd = new Crowd(url);
  await crowd.begin();
  /** Clients are served, again or still. */
  const works = async (when: string) => {
    const before = crowd.committed;
    await until(`clients are served ${when}`, () => crowd.committed > before + ENOUGH);
  };
  await works("in the morning");

  renameSync(log, join(folder, "ayes.log.1"));
  server.kill("SIGHUP");
  await until("there is a log again", () => existsSync(log));
  await killHard(await operator.status(), "n2");
  await works("after a node was killed");

  const { pid = 0 } = nodeOf(await operator.status(), "n3");
  process.kill(pid, "SIGSTOP");
  t.match(await operator.get("nothing"), { value: undefined }, "others answer for a node that stands still");
  process.kill(pid, "SIGCONT");
  await works("after a node stood still");

  t.match(await runAyes(folder, ["backup", url, "noon.ayes"]), { code: 0, err: "" });
  t.match(await runAyes(folder, ["restore", "noon.ayes", "--check"]), { code: 0 });

  const ended = once(server, "exit");
  server.kill("SIGTERM");
  t.same(await ended, [0, null]);
  ({ server, url } = await start(new URL(url).port));
  await works("after a restart");
  await crowd.end();

  const there = new Set<string>();
  for await (const { key } of operator.scanAll()) there.add(String(key));
  await until("the watch has heard of all", () => heard.length >= there.size);
  await reader.close();
  await listening;
  await operator.close();
  server.kill("SIGTERM");
  await once(server, "exit");

  t.same(crowd.strange, [], "nobody got an answer that is none");
  const wrong = [...crowd.told].filter(
    ([key, told]) => told !== "unknown" && there.has(key) !== (told === "committed"),
  );
  t.same(wrong, []);
  t.same([...heard].sort(), [...there].sort(), "each change was heard of once, over the restart too");
  t.same(surprises(), []);
});
