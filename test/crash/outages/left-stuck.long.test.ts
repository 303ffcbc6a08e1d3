/** Data folders that 0.9.0 has left with a transaction in doubt after a long outage. */

import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { nodeOf } from "../../../cli/prove/torture/nodes.js";
import { poll } from "../../../cli/terminal/polling.js";
import type { Cluster } from "../../../runtime/client.js";
import { runAyes, startAyes } from "../../cli/ayes.js";
import { freePorts } from "../../contract/ports.js";
import { connect, open, settled } from "../../fixture.js";
import { FAIL, getStuck, inRelease } from "../../formats/stuck.js";
import { skipOnWindows } from "../../requirements.js";
import { NO_HISTORY } from "../../runtime/released.js";
import { sample } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

const skip = skipOnWindows("SIGKILL") || NO_HISTORY;

async function ordersOf(app: Cluster) {
  await settled(app);
  return Promise.all(["n1", "n2"].map(async (replica) => (await app.get("order", { replica })).value));
}

t.test("a three-phase commit that another replica has applied ends by itself", { skip }, async (t) => {
  const cwd = temporaryFolder(t);
  await getStuck(cwd);
  const app = await open({ data: join(cwd, "data") });
  t.teardown(() => app.close());
  t.same(await ordersOf(app), ["paid", "paid"]);
});

for (const [order, value] of sample([
  ["commit", "paid"],
  ["abort", undefined],
] as const)) {
  t.test(`if no disk proves the outcome, the advised command can ${order}`, { skip }, async (t) => {
    const cwd = temporaryFolder(t);
    await inRelease(
      cwd,
      {},
      `await app.put("order", "paid", { deadlineMs: 60000 }); process.kill(process.pid, "SIGKILL");`,
    );
    const disk = join(cwd, "data/nodes/n2");
    renameSync(disk, join(cwd, "away"));
    await inRelease(cwd, {}, FAIL);
    rmSync(disk, { recursive: true, force: true });
    renameSync(join(cwd, "away"), disk);

    const [port] = await freePorts(1);
    const server = await startAyes(cwd, ["up", "--data", "data", "--port", `${port}`, "--chaos"]);
    t.teardown(server.stop);
    const AYES_URL = `http://127.0.0.1:${port}`;
    const app = await connect(AYES_URL);
    t.teardown(() => app.close());
    const next = await poll(async () => nodeOf(await app.status(), "c1").next, Boolean);
    t.match(next, /--chaos.*reported as aborted.*acknowledged/);
    const [, command = "", reason = ""] = /`ayes (.*?) "(.*?)"`/.exec(next ?? "") ?? [];
    const ended = await runAyes(cwd, [...command.replace("commit", order).split(" "), reason], { AYES_URL });
    t.match(ended, { code: 0 });
    t.same(await ordersOf(app), [value, value]);
    t.same(await app.doubt.list(), []);
    t.match(await app.put("order", "shipped"), { outcome: "committed" });
  });
}
