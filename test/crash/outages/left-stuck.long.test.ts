/**
 * Data folders that 0.9.0 has left with a transaction in doubt after a long outage. In `stuck`, the other nodes have committed and
 * forgotten a three-phase commit. In `stranded`, the coordinator has forgotten two writes while the disk of n2 was missing.
 */

import { join } from "node:path";
import { until } from "../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../runtime/client.js";
import { runAyes, startAyes } from "../../cli/ayes.js";
import { freePorts } from "../../contract/ports.js";
import { connect, settled } from "../../fixture.js";
import { FORMATS, unpack } from "../../formats/golden.js";
import { skipOnWindows } from "../../requirements.js";
import { sample } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { contains, type Test, t } from "../../tap.js";

const skip = skipOnWindows("SIGKILL");

async function ordersOf(app: ReturningCluster) {
  await settled(app);
  return Promise.all(["n1", "n2"].map(async (replica) => (await app.get("order", { replica })).value));
}

/** Serves the folder `data` without options. `ayes` runs a command as a shell would. */
async function defaultServer(t: Test, cwd: string) {
  const [port] = await freePorts(1);
  const server = await startAyes(cwd, ["up", "--data", "data", "--port", `${port}`]);
  t.teardown(server.stop);
  const AYES_URL = `http://127.0.0.1:${port}`;
  const app = await connect(AYES_URL);
  t.teardown(() => app.close());
  const wordsOf = (line: string) => [...line.matchAll(/"(.*?)"|\S+/g)].map(([word, quoted]) => quoted ?? word);
  return { app, ayes: (line: string) => runAyes(cwd, wordsOf(line), { AYES_URL }) };
}

for (const [order, value] of sample([
  ["commit", "paid"],
  ["abort", undefined],
] as const)) {
  t.test(`if no disk proves the outcome, the advised commands can ${order}`, { skip }, async (t) => {
    const cwd = temporaryFolder(t);
    unpack(join(FORMATS, "0.9.0", "stranded.json.gz"), join(cwd, "data"));
    const { app, ayes } = await defaultServer(t, cwd);
    const isCounted = async (): Promise<boolean> => {
      const [{ nodes }, { length }] = [await app.status(), await app.doubt.list()];
      return nodes.some(({ reason }) => reason?.startsWith(`${length} transaction`));
    };
    await until("the status counts all stuck transactions", isCounted);
    for (let left = (await app.doubt.list()).length; left > 0; left -= 1) {
      const { out: advice } = await ayes("status");
      t.match(advice, contains(`c1: ${left === 1 ? "1 transaction needs" : "2 transactions need"} a decision`));
      t.match(advice, /reported as aborted.*acknowledged/);
      const [resolve = "", list = ""] = [...advice.matchAll(/`ayes (.*?)`/g)].map(([, command]) => command);
      t.equal((await ayes(list)).out.match(/\tundecided\t/g)?.length, left);
      t.match(await ayes(resolve.replace("commit", order)), { code: 0 });
    }
    t.same(await ordersOf(app), [value, value]);
    t.same(await app.doubt.list(), []);
    t.match(await app.put("order", "shipped"), { outcome: "committed" });
  });
}

t.test("a default server ends the recorded transaction of 0.9.0, and asks for no decision", { skip }, async (t) => {
  const cwd = temporaryFolder(t);
  unpack(join(FORMATS, "0.9.0", "stuck.json.gz"), join(cwd, "data"));
  const { app, ayes } = await defaultServer(t, cwd);
  t.same(await ordersOf(app), ["paid", "paid"]);
  t.notMatch((await ayes("status")).out, /decision|in doubt/);
  t.match(await ayes("doubt"), { code: 0, out: "" });
  const { version } = await app.get("order");
  t.match(await ayes(`doubt resolve ${version} abort --reason "too late"`), { err: /is not in doubt/ });
});
