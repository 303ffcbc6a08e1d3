/** The watchdog with real threads and processes: it spares a node that computes or whose disk has paused, and ends one that spins. */

import { spawn, spawnSync } from "node:child_process";
import inspector from "node:inspector";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import { poll, until } from "../../../../cli/terminal/polling.js";
import { activityOf } from "../../../../runtime/nodes/state/activity.js";
import { open } from "../../../fixture.js";
import { timeLimit } from "../../../limits.js";
import { skipOnWindows } from "../../../requirements.js";
import { gateSample } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { runInThread } from "./threads.js";

const WATCHDOG_MS = 2000;
const COMMITTED = { outcome: "committed" };
/** Mounts a disk, freezes it after a line of input, and unmounts it at the end of the input. It also does so if the test dies. */
const DISK = `mkdir disk; mkfs.ext4 -q image 256M >&2; mount -o loop image disk
  trap '' PIPE; trap 'fsfreeze -u disk || true; umount -l disk' EXIT
  echo mounted; read line; fsfreeze -f disk; echo frozen; sleep 7; fsfreeze -u disk; echo thawed; read line`;

for (const hosts of gateSample(["threads", "processes"] as const, { first: 1 })) {
  t.test(`the watchdog spares a replica during a long vote in ${hosts}`, async (t) => {
    await using cluster = await open({ temporary: true, replicas: 1, hosts, watchdogMs: WATCHDOG_MS });
    await cluster.constrain("list", { shape: { type: "array", uniqueItems: true } });
    // The time of the vote grows with the square of the length. So each machine reaches a vote that outlasts the limit.
    const inTime = timeLimit("a vote outlasts the limit");
    for (let length = 2000, tookMs = 0; tookMs < 1.5 * WATCHDOG_MS && inTime(); length *= 1.4) {
      const [began, list] = [performance.now(), Array.from({ length }, (_, id) => ({ id }))];
      t.match(await cluster.put("list", list, { retry: false }), COMMITTED);
      tookMs = performance.now() - began;
    }
    t.match(nodeOf(await cluster.status(), "n1"), { restarts: 0 });
  });
}

for (const hosts of gateSample(["threads", "processes"] as const)) {
  t.test(`the watchdog spares ${hosts} while their only disk is frozen`, { skip: cannotFreeze() }, async (t) => {
    const folder = temporaryFolder(t);
    const shell = spawn("sh", ["-ec", DISK], { cwd: folder, detached: true, stdio: ["pipe", "pipe", "ignore"] });
    const steps = createInterface(shell.stdout)[Symbol.asyncIterator]();
    try {
      t.match(await steps.next(), { value: "mounted" });
      await using cluster = await open({
        data: join(folder, "disk/data"),
        replicas: 2,
        hosts,
        watchdogMs: WATCHDOG_MS,
      });
      await cluster.validate("n2", { rule: "person" });
      const write = cluster.put("a", 1, { retry: false });
      await until("n1 has prepared", async () => (await cluster.doubt.list()).length > 0);
      const [ballot] = await poll(
        () => cluster.ballots(),
        ({ length }) => length > 0,
      );
      // Only n2 has to flush, so n1 does not show that its disk is frozen too.
      shell.stdin.write("\n");
      t.match(await steps.next(), { value: "frozen" });
      await cluster.castVote(String(ballot?.txn), "n2", true);
      t.match(await steps.next(), { value: "thawed" });
      t.notMatch(await cluster.metrics(), /ayes_node_watchdog_restarts_total\S* [1-9]/);
      t.match(await write, COMMITTED);
    } finally {
      shell.stdin.end();
      await steps.next();
    }
  });
}

t.test("the watchdog ends a thread that spins", async (t) => {
  const log: string[] = [];
  await using cluster = await open({
    temporary: true,
    replicas: 1,
    watchdogMs: WATCHDOG_MS,
    log: ({ says }) => log.push(says),
  });
  await runInThread("n1", "for (;;);");
  // The limit is in processor time, of which a busy machine gives the thread only a share.
  await until("n1 has ended", () => log.some((says) => says.includes("it has been computing")), 600_000);
  t.match(await cluster.put("a", 1), COMMITTED);
  t.match(nodeOf(await cluster.status(), "n1"), { restarts: 1 });
});

t.test("the watchdog spares a thread that stands still while a debugger can be attached", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1, watchdogMs: WATCHDOG_MS });
  const restarts = async () => nodeOf(await cluster.status(), "n1").restarts;
  {
    using _ = inspector.open(0, "127.0.0.1");
    await runInThread("n1", "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);");
    await sleep(2 * WATCHDOG_MS);
    t.equal(await restarts(), 0);
  }
  await until("n1 has restarted", async () => (await restarts()) > 0);
});

t.test("without /proc, ps shows whether a process runs", { skip: skipOnWindows("SIGSTOP") }, async (t) => {
  const child = spawn("sh", ["-c", "while :; do :; done"]);
  t.teardown(() => child.kill("SIGKILL"));
  child.kill("SIGSTOP");
  await until("it is stopped", () => activityOf(0, child.pid).state === "stopped");
  child.kill("SIGCONT");
  await until("it runs", () => activityOf(0, child.pid).state === "running");
  t.same(activityOf(0, undefined), { state: "running" }, "nothing shows what a thread does");
});

function cannotFreeze(): string | false {
  const canMount = process.getuid?.() === 0 && spawnSync("losetup", ["--find"]).status === 0;
  return !canMount && "needs root and a loop device";
}
