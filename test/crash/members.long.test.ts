/** The program dies at steps of a change of members: its folder holds the old ones or the new ones, and all that was said. */

import { cpSync } from "node:fs";
import { join } from "node:path";
import { readStores, storeViolations } from "../../cli/prove/torture/stores.js";
import { open } from "../fixture.js";
import { rounds, sample } from "../sample.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import { runChild } from "./kill-loop.js";

const PROGRAM = new URL("./members-program.js", import.meta.url);
const OLD = "c1 n1 n2";
/** Who may belong after a change was cut short, and how many renames there are at least. */
const CHANGES = {
  add: { members: [OLD, `${OLD} n3`], steps: 3 },
  remove: { members: [OLD, "c1 n1"], steps: 1 },
  replace: { members: [OLD], steps: 3 },
};

/** It dies at one of so many steps. */
const STRIDE = rounds(2, 1);

const template = temporaryFolder(t);
const first = await open({ data: template, replicas: 2 });
for (let key = 0; key < 50; key += 1) await first.put(`key/${key}`, key);
await first.close();

async function check(t: Test, data: string, told: ReadonlyMap<number, number>, members: readonly string[]) {
  const cluster = await open({ data });
  const { nodes } = await cluster.status();
  t.ok(members.includes(nodes.map(({ id }) => id).join(" ")), `members are ${nodes.map(({ id }) => id)}`);
  t.same(new Set(nodes.map(({ state }) => state)), new Set(["up"]));
  for (const { id, role } of nodes) {
    if (role !== "replica") continue;
    for (const [client, round] of told) {
      const { value } = await cluster.get(`client/${client}`, { replica: id });
      t.ok(Number(value) >= round, `${id} has round ${round} of client ${client}: ${value}`);
    }
  }
  t.match(await cluster.put("after", 1), { outcome: "committed" });
  await cluster.close();
  t.same(storeViolations(readStores(data)), [], "all replicas hold the same, and nothing is left open");
}

for (const [change, { members, steps }] of sample(Object.entries(CHANGES), { stride: 3 })) {
  t.test(`${change}, its nodes in threads and in processes by turns`, async (t) => {
    let step = 1 - STRIDE;
    for (let ended = false; !ended;) {
      step += STRIDE;
      const data = join(temporaryFolder(t), "data");
      cpSync(template, data, { recursive: true });
      const hosts = Math.ceil(step / STRIDE) % 2 === 1 ? "threads" : "processes";
      const { lines, code, signal } = await runChild<[number, number]>(PROGRAM, [data, hosts, change, String(step)]);
      await check(t, data, new Map(lines), members);
      // A program that fails by itself would fail at every later step too.
      ended = signal === null;
      if (ended) t.equal(code, 0);
    }
    t.ok(step > steps, `it ended when there was no step ${step}`);
  });
}
