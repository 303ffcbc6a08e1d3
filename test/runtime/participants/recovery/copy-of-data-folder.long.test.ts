/** A copied data folder leaves the attached folders, uploads and external decision log of its original alone. A moved one keeps them. */

import { cpSync, existsSync, mkdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/client.js";
import { isHeld, open } from "../../../fixture.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";
import { status, text } from "../../addons/folders/deployed-folder.js";
import { takeWarning } from "../../addons/jobs/warnings.js";
import { Scene } from "../../addons/uploads/scene.js";

const openAt = (data: string, more = {}): Promise<ReturningCluster> =>
  open({ data, replicas: 1, log: () => undefined, ...more });
const copy = (from: string, to: string): void => cpSync(from, to, { recursive: true });
const publish = async (cluster: ReturningCluster, content: string) =>
  cluster.transaction((t) => t.folder("site").write("page", content), { maxAttempts: 1 });

/** A stopped cluster with an attached folder, and an upload that has not been kept. */
async function stopped(t: Test) {
  const home = temporaryFolder(t);
  const [data, other, site] = [join(home, "data"), join(home, "other"), join(home, "site")];
  mkdirSync(site);
  await using cluster = await openAt(data);
  await cluster.folders.attach("site", site);
  await publish(cluster, "original");
  const scene = new Scene(cluster);
  return { data, other, site, scene, key: await scene.write() };
}

t.test("a copy refuses the folder of its original, and can attach a copy of that folder", async (t) => {
  const { data, other, site } = await stopped(t);
  copy(data, other);
  copy(site, `${site}-copy`);
  await using staging = await openAt(other);
  const refusal = /is attached to the cluster in .*data, of which this cluster is a copy. Nothing was written/;
  t.match(await status(staging), { state: "unavailable", reason: refusal });
  t.match(await publish(staging, "staging"), { outcome: "aborted", why: { code: "unavailable", detail: refusal } });
  await t.rejects(staging.folders.undo("site"), { code: "unavailable", message: refusal });
  await t.rejects(staging.folders.attach("site", site), { code: "invalid", message: refusal });
  t.match(await staging.folders.attach("site", `${site}-copy`), { state: "ready" });
  t.match(await publish(staging, "staging"), { outcome: "committed" });
  t.same([text(site, "page"), text(`${site}-copy`, "page")], ["original", "staging"]);
});

t.test("a copy stays one when its original moves, and the moved folder keeps its attached folder", async (t) => {
  const { data, other, site, scene, key } = await stopped(t);
  copy(data, other);
  await (await openAt(other)).close();
  copy(data, `${data}-moved`);
  rmSync(data, { recursive: true });
  await using staging = await openAt(other);
  await new Scene(staging, scene).expire();
  t.same(scene.files(), [key], "the copy deletes no upload");
  await takeWarning(`restored or copied, so the queue ${scene.queue} is paused`);
  t.match(await status(staging), { state: "unavailable" });
  await staging.folders.detach("site");
  t.ok(existsSync(join(site, ".ayes", "folder.json")));
  await using moved = await openAt(`${data}-moved`);
  t.match(await publish(moved, "moved"), { outcome: "committed" });
  const movedScene = new Scene(moved, scene);
  await movedScene.expire();
  t.same(scene.files(), [key], "a move by copying looks like a staging copy on another machine");
  await takeWarning(`restored or copied, so the queue ${scene.queue} is paused`);
  await moved.queue(scene.queue).resume();
  t.same(await movedScene.survivors(), []);
});

t.test(
  "a copy takes over when its original is deleted, unless the original has changed the folder since",
  async (t) => {
    for (const hasChanged of [false, true]) {
      const { data, other } = await stopped(t);
      copy(data, other);
      const events: string[] = [];
      await (await openAt(other, { log: ({ event }: { event: string }) => events.push(event) })).close();
      t.ok(events.includes("folder-copied"));
      if (hasChanged) {
        await using original = await openAt(data);
        await publish(original, "later");
      }
      rmSync(data, { recursive: true });
      for (const start of ["first", "second"]) {
        await using moved = await openAt(other);
        t.match(await publish(moved, start), { outcome: hasChanged ? "aborted" : "committed" }, start);
      }
    }
  },
);

t.test("a link to the data folder is no copy", async (t) => {
  const { data, other } = await stopped(t);
  renameSync(data, other);
  symlinkSync(other, data);
  await using cluster = await openAt(other);
  t.match(await status(cluster), { state: "ready" });
});

t.test("a copy refuses to open while it links to the storage of its original", async (t) => {
  const { data, other } = await stopped(t);
  renameSync(join(data, "nodes", "n1"), `${data}-disk`);
  symlinkSync(`${data}-disk`, join(data, "nodes", "n1"));
  await (await openAt(data)).close();
  copy(data, other);
  const message = /is a copy of .*data, and both use the same storage for n1\. Nothing was written.*cp -aL.*rename /;
  const openAndClose = async () => (await openAt(other)).close();
  for (const start of ["first", "second"]) await t.rejects(openAndClose, { code: "invalid", message }, start);

  cpSync(data, `${other}-2`, { recursive: true, dereference: true });
  await (await openAt(`${other}-2`)).close();
  renameSync(data, `${data}-old`);
  await using moved = await openAt(other);
  t.match(await publish(moved, "moved"), { outcome: "committed" }, "both pieces of advice work");
});

t.test("a copy replaces its original, by the advice or by taking its place", async (t) => {
  const { data, other, site } = await stopped(t);
  for (const target of [other, `${other}-2`]) copy(data, target);
  await (await openAt(`${other}-2`)).close();
  const cluster = await openAt(other);
  t.match(await status(cluster), { reason: /rename or delete .*data, and attach the folder again/ });
  renameSync(data, `${data}-old`);
  t.match(await cluster.folders.attach("site", site), { state: "ready", undo: { files: 1 } });
  await cluster.close();
  renameSync(`${other}-2`, data);
  await using restored = await openAt(data);
  t.match(await publish(restored, "restored"), { outcome: "committed" });
});

t.test("a copy with another prefix leaves the external decision log alone", { skip: NO_ETCD }, async (t) => {
  const etcd = await EtcdServer.start();
  t.teardown(() => etcd.stop());
  const home = temporaryFolder(t);
  const [data, register] = [join(home, "data"), etcd.url("production")];
  await (await openAt(data, { register })).close();
  copy(data, join(home, "copy"));
  await using staging = await openAt(join(home, "copy"), { register: etcd.url("staging") });
  const settings = { inquireAfterMs: 50, resendAfterMs: 50 };
  await using original = await openAt(data, { register, chaos: true, settings });
  for (const at of ["before-decision", "after-decision"] as const) {
    await original.crash("c1", { at, restart: false });
    const writing = original.put(at, true);
    await until("the coordinator has crashed", () => isHeld(original, "c1"));
    await original.restart("c1");
    const { outcome } = await writing;
    t.equal((await original.get(at)).value, outcome === "committed" ? true : undefined);
  }
  t.not((await staging.put("a", 1, { deadlineMs: 500 })).outcome, "committed", "the copy has no decision log");
});
