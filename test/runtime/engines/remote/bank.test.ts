/** Programs that transfer between accounts (`bank.ts`), one that sums them up, and nodes that die meanwhile. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { poll, until } from "../../../../cli/terminal/polling.js";
import { open, serve } from "../../../fixture.js";
import { t } from "../../../tap.js";

const PROGRAM = fileURLToPath(new URL("bank.js", import.meta.url));

t.test("the sum never changes, and no balance is below zero", async (t) => {
  const cluster = await open({ temporary: true, hosts: "processes", chaos: true });
  const serving = await serve(cluster, { port: 0, chaos: true });
  t.teardown(async () => {
    await serving.close();
    await cluster.close();
  });
  const opened = spawn(process.execPath, [PROGRAM, serving.url, "open"], { stdio: "inherit" });
  t.same(await once(opened, "exit"), [0, null]);
  const tellers = [start(serving.url), start(serving.url)];
  const audit = start(serving.url, "audit");
  for (const [node, at] of [["n2"], ["c1", "after-decision"], ["n1", "after-vote"]] as const) {
    await until("each teller has ten commits", () =>
      tellers.every(({ lines }) => lines.filter(isCommitted).length >= 10),
    );
    await cluster.crash(node, at && { at });
    for (const { lines } of tellers) lines.length = 0;
  }
  await until("each teller commits again", () => tellers.every(({ lines }) => lines.some(isCommitted)));
  await until("the audit has run five times", () => audit.lines.length >= 5);
  for (const { child } of [...tellers, audit]) child.kill();
  for (const line of audit.lines) t.match(line, /^sum 1000, least \d+$/);
  const overdraw = () => cluster.transact([{ op: "add", key: ["accounts", 0], delta: -1001 }]);
  // The last node that was to die may do so only now.
  const result = await poll(overdraw, (result) => !("why" in result) || result.why.code === "constraint");
  t.match(result, {
    outcome: "aborted",
    why: { code: "constraint", key: ["accounts", 0], constraint: 'min 0 on ["accounts"]' },
  });
});

function start(...args: string[]): { child: ChildProcess; lines: string[] } {
  const child = spawn(process.execPath, [PROGRAM, ...args], { stdio: ["ignore", "pipe", "inherit"] });
  t.teardown(() => child.kill("SIGKILL"));
  const lines: string[] = [];
  createInterface({ input: child.stdout }).on("line", (line) => lines.push(line));
  return { child, lines };
}

function isCommitted(line: string): boolean {
  return line.includes(": committed");
}
