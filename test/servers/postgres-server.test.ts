/** A test's PostgreSQL leaves no shared memory behind, however the test ends. One run of all tests starts hundreds of servers. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { until } from "../../cli/terminal/polling.js";
import { t } from "../tap.js";
import { NO_POSTGRES } from "./postgres-server.js";

/** The statements that end a test. */
const ENDINGS = {
  "stops the server": "await server.stop();",
  "kills the server and then stops it": "await server.killAll(); await server.stop();",
  "exits without stopping the server": "process.exit();",
  "is killed": 'process.kill(process.pid, "SIGKILL");',
};

function programWith(ending: string) {
  return `
    import { once } from "node:events";
    import { PostgresServer } from "${new URL("./postgres-server.js", import.meta.url)}";
    const server = await PostgresServer.start();
    await server.restart();
    console.log(server.processes[0]);
    await once(process.stdin.resume(), "end");
    ${ending}`;
}

/** Lists the ids of the System V segments that a process has created. */
function segmentsOf(pid: string) {
  const [, ...rows] = readFileSync("/proc/sysvipc/shm", "utf8").trim().split("\n");
  return rows.map((row) => row.trim().split(/ +/)).flatMap(([, id, , , creator]) => (creator === pid ? [id] : []));
}

function sharedFilesOf(pid: string) {
  return readFileSync(`/proc/${pid}/maps`, "utf8").match(/\/dev\/shm\/\S+|\S+\/pg_dynshmem\/\S+/g) ?? [];
}

for (const [name, ending] of Object.entries(ENDINGS)) {
  t.test(`a test that ${name}`, { skip: NO_POSTGRES }, async (t) => {
    const words = ["--input-type=module", "--eval", programWith(ending)];
    const child = spawn(process.execPath, words, { stdio: ["pipe", "pipe", "inherit"] });
    t.teardown(() => void child.kill("SIGKILL"));
    const pid = Number.parseInt(String(await once(child.stdout, "data")), 10).toString();
    const files = sharedFilesOf(pid);
    t.equal(segmentsOf(pid).length, 1, "the running server has a segment");
    t.not(files.length, 0, "the running server has dynamic shared memory");

    child.stdin.end();
    await t.resolves(until("the segment is removed", () => segmentsOf(pid).length === 0));
    await t.resolves(until("the files are removed", () => !files.some(existsSync)));
  });
}
