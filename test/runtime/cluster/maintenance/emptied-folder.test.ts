/** The folder of a running coordinator is emptied. The advice must leave a folder that starts again. */

import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { startParticipant } from "../../../../runtime/server/replica-server.js";
import { freePorts } from "../../../contract/ports.js";
import { open, settled } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

const folder = temporaryFolder(t);
const [first, second] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
const participants = { B: first ?? "", C: second ?? "" };
for (const [id, listen] of Object.entries(participants)) {
  const participant = await startParticipant({ id, listen, data: join(folder, id) });
  t.teardown(() => participant.close());
}
const options = { data: join(folder, "A"), id: "A", participants, chaos: true, log: () => undefined };
const RULE = { rule: "max-value-bytes", bytes: 100 } as const;

t.test("a repair restores the files of the data folder", async (t) => {
  const cluster = await open(options);
  await cluster.validate("B", RULE);
  await cluster.put("a", 1);
  await settled(cluster);
  await cluster.crash("A", { restart: false });
  for (const name of readdirSync(options.data)) rmSync(join(options.data, name), { recursive: true });
  await t.rejects(cluster.restart("A"), { code: "no-store" });
  await cluster.repair("A");
  await cluster.close();

  const restarted = await open(options);
  t.teardown(() => restarted.close());
  t.match(await restarted.put("b", 2), { outcome: "committed" });
  t.same([(await restarted.get("a")).value, await restarted.validator("B")], [1, RULE]);
});

t.test("a start on an empty folder advises a rebuild, and no repair of a healthy participant", async (t) => {
  const empty = { ...options, data: join(folder, "empty") };
  const error = await open(empty).catch((error) => error);
  t.match(error, { code: "foreign-store", message: /belongs to another cluster.*with --rebuild/ });
  t.notMatch(error.message, /ayes repair|ayes restore/);
  const rebuilt = await open({ ...empty, rebuild: true });
  t.match(await rebuilt.get("b"), { value: 2 });
  await rebuilt.close();
});
