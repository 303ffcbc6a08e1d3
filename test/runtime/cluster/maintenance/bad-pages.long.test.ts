/** A disk damages a page of one replica without changing the file's times. The damage gives no wrong answer, and stays with that replica. */

import { spawnSync } from "node:child_process";
import { closeSync, cpSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/client.js";
import { fileOf } from "../../../../storage/lmdb/environment.js";
import { stamped, vouchFor } from "../../../../storage/lmdb/untouched.js";
import { open } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";

const KEY = "stock/1250";
/** Offsets from the key: its last byte, and the upper half of its value's length, which would make the library read beyond the file. */
const [IN_KEY, IN_LENGTH] = [9, -5];
const LIBRARY = new URL("../../../../runtime/client.js", import.meta.url).href;

const whole = temporaryFolder(t);
t.before(async () => {
  await using app = await open({ data: whole });
  await app.transact(Array.from({ length: 500 }, (_, item) => ({ op: "put", key: `stock/${1000 + item}`, value: 10 })));
});

async function damaged(t: Test, offset: number): Promise<string> {
  const data = join(temporaryFolder(t), "data");
  cpSync(whole, data, { recursive: true });
  const folder = join(data, "nodes", "n1");
  const bytes = readFileSync(fileOf(folder));
  let at = bytes.indexOf(KEY);
  // In a leaf of the data, the length of the key stands before it in two bytes.
  while (bytes.readUInt16LE(at - 2) !== KEY.length || bytes[at - (at % 4096) + 18] !== 2)
    at = bytes.indexOf(KEY, at + 1);
  const file = openSync(fileOf(folder), "r+");
  writeSync(file, Buffer.of(bytes.readUInt8(at + offset) ^ 0x40), 0, 1, at + offset);
  closeSync(file);
  vouchFor(folder, stamped(folder));
  return data;
}

const n1 = async (app: ReturningCluster) => (await app.status()).nodes.find(({ id }) => id === "n1");
const isIn = (app: ReturningCluster, state: string) =>
  until(`n1 is ${state}`, async () => (await n1(app))?.state === state);

const VOTES = {
  "an addition": (app: ReturningCluster) => app.transact([{ op: "add", key: KEY, delta: -1 }], { deadlineMs: 2000 }),
  "a check for the absence": (app: ReturningCluster) =>
    app.transact([{ op: "put", key: "other", value: 1 }], { checks: [{ key: KEY, is: "absent" }], deadlineMs: 2000 }),
};
for (const [name, write] of gateSample(Object.entries(VOTES))) {
  t.test(`the replica does not vote on ${name} of a key that it has lost`, async (t) => {
    await using app = await open({ data: await damaged(t, IN_KEY), autoRepair: false });
    t.not((await write(app)).outcome, "committed");
    await isIn(app, "gave-up");
    t.match(await app.get(KEY), { value: 10 });
    await app.restart("n1").catch(() => undefined);
    t.match(await n1(app), { state: "gave-up" }, "a restart finds the damage again");
  });
}

t.test("an ordinary restart of a node reads no rows, and a start after a clean close neither", async (t) => {
  const data = await damaged(t, IN_KEY);
  for (const hosts of ["threads", "processes"] as const) {
    await using app = await open({ data, hosts, chaos: true });
    await app.crash("n1", { restart: false });
    await isIn(app, "held");
    await app.restart("n1");
    t.match(await n1(app), { state: "up" }, hosts);
  }
});

const USES = {
  "a read": `await app.get("${KEY}", { replica: "n1", deadlineMs: 2000 }).catch(() => {});`,
  "a write into its page": `await app.put("${KEY}a", 1);`,
  "deletions in the pages before it": `await app.transact(Array.from({ length: 200 }, (_, n) => ({ op: "del", key: "stock/" + (1000 + n) })));`,
};
for (const [name, use] of gateSample(Object.entries(USES))) {
  t.test(`the application survives ${name} after a clean close`, async (t) => {
    const data = await damaged(t, IN_LENGTH);
    const program = `const app = await (await import(${JSON.stringify(LIBRARY)})).open({ data: ${JSON.stringify(data)}, autoRepair: false });
      ${use} await app.status(); await app.close();`;
    const ended = spawnSync(process.execPath, ["--input-type=module", "-e", program], { cwd: data });
    t.match(ended, { signal: null, status: 0 });
    await using app = await open({ data, autoRepair: false });
    await app.get(KEY, { replica: "n1", deadlineMs: 2000 }).catch(() => undefined);
    await isIn(app, "gave-up");
    t.match(await n1(app), { reason: /damaged/ });
    t.match(await app.get(KEY), { value: 10 });
  });
}

t.test("a node in a process gives up for the same reason", async (t) => {
  await using app = await open({ data: await damaged(t, IN_LENGTH), hosts: "processes", autoRepair: false });
  await t.rejects(app.get(KEY, { replica: "n1", deadlineMs: 2000 }), { message: /n1/ });
  await isIn(app, "gave-up");
  t.match(await n1(app), { reason: /is damaged/ });
  t.match(await app.get(KEY), { value: 10 });
});
