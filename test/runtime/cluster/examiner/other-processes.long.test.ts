/** The processes that check storage harm no node, whatever the application reads, and they end with the application. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { until } from "../../../../cli/terminal/polling.js";
import { tryOr } from "../../../../runtime/support/thrown-values.js";
import { open } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

const LIBRARY = new URL("../../../../runtime/client.js", import.meta.url).href;
const onLinux = { skip: process.platform !== "linux" && "needs /proc" };

/** Closing a lock file of LMDB drops all locks that this process holds on it. */
function readEveryFile(data: string): void {
  for (const name of readdirSync(data, { recursive: true, encoding: "utf8" }))
    tryOr(undefined, () => statSync(join(data, name)).isFile() && readFileSync(join(data, name)));
}

for (const hosts of gateSample(["threads", "processes"] as const, { first: 1 })) {
  t.test(`an application that reads its data folder can verify and back up while it writes: ${hosts}`, async (t) => {
    const data = temporaryFolder(t);
    const failures: string[] = [];
    await using app = await open({
      data,
      hosts,
      log: ({ event, says }) => event === "node-down" && failures.push(says),
    });
    let isWriting = true;
    const writers = Array.from({ length: 4 }, async (_, writer) => {
      const puts = Array.from({ length: 10 }, (_, n) => ({
        op: "put" as const,
        key: `${writer}/${n}`,
        value: "x".repeat(9000),
      }));
      while (isWriting) await app.transact(puts);
    });
    const reading = setInterval(() => readEveryFile(data), 300);
    try {
      for (let round = 0; round < 2; round += 1) {
        readEveryFile(data);
        t.match(await app.verify(), { whole: true });
        t.ok((await buffer(app.backup())).length > 9000);
        t.equal((await app.get("0/0")).value, "x".repeat(9000));
      }
    } finally {
      clearInterval(reading);
      isWriting = false;
      await Promise.all(writers);
    }
    t.same(failures, []);
  });
}

function childrenOf(pid: number): number[] {
  return readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ").filter(Boolean).map(Number);
}

/** A process that has ended stays listed until its new parent has waited for it. */
const isRunning = (pid: number) =>
  tryOr(false, () => !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, "utf8")));

t.test(
  "checking processes and nodes end with a killed application, even if their exit would hang",
  onLinux,
  async (t) => {
    // Children inherit neither flags nor NODE_OPTIONS, so the application passes the hanging exit on by itself.
    const program = `import child_process from "node:child_process";
    import { syncBuiltinESMExports } from "node:module";
    const { fork } = child_process;
    const hang = 'data:text/javascript,process.on("exit",()=>Atomics.wait(new Int32Array(new SharedArrayBuffer(4)),0,0,90000))';
    child_process.fork = (path, words, options) => {
      const child = fork(path, words, { ...options, execArgv: [...options.execArgv, "--import", hang] });
      // Only an examiner sends this. It waits for orders that never come.
      const { emit } = child;
      child.emit = (event, message, ...rest) => (message?.ready ? console.log("checking") : emit.call(child, event, message, ...rest));
      return child;
    };
    syncBuiltinESMExports();
    const app = await (await import(${JSON.stringify(LIBRARY)})).open({ data: process.argv[1], replicas: 1, hosts: "processes" });
    await app.verify();`;
    const parent = spawn(process.execPath, ["--input-type=module", "-e", program, temporaryFolder(t)], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    await once(parent.stdout, "data");
    const children = childrenOf(parent.pid ?? 0);
    t.ok(children.length >= 3, "two nodes and an examiner");
    parent.kill("SIGKILL");
    await until("all of them have ended", () => !children.some(isRunning));
  },
);
