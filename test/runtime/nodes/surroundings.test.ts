/** Nodes restart after the folders around them were removed, and stay within the limits of the system. */

import { chownSync, existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cli/terminal/polling.js";
import { SLOTS, storageSlots } from "../../../runtime/nodes/hosts/storage-slots.js";
import { SocketTransport } from "../../../runtime/nodes/transport/socket.js";
import { open } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

const onUnix = { skip: process.platform === "win32" && "the test needs the files and folders of Unix" };

t.test("a node in a process rejoins after the temporary folder was removed", onUnix, async (t) => {
  const [data, temporary] = [join(temporaryFolder(t), "long".repeat(25)), temporaryFolder(t)];
  const before = tmpdir();
  process.env.TMPDIR = temporary;
  t.teardown(() => void Object.assign(process.env, { TMPDIR: before }));
  const app = await open({ data, hosts: "processes", replicas: 1, chaos: true });
  try {
    const [sockets = ""] = readdirSync(temporary);
    const names = readdirSync(join(temporary, sockets));
    t.equal(names.length, 3, "the path of the data folder is too long for sockets");
    await app.crash("c1", { restart: false });
    // The nodes may restore their sockets while `rmSync` is at work.
    await until("the folder is removed", () => tryRemoving(temporary));
    await until("a node that runs listens again", () => existsSync(join(temporary, sockets, "n1")));
    await app.restart("c1");
    await until("all listen again", () => names.every((name) => existsSync(join(temporary, sockets, name))));
    t.match(await app.put("a", 1), { outcome: "committed" });
  } finally {
    await app.close();
  }
  t.same(readdirSync(temporary), [], "closing removes the restored folder");
});

function tryRemoving(folder: string): boolean {
  try {
    rmSync(folder, { recursive: true });
    return true;
  } catch {
    return false;
  }
}

const asRoot = { skip: process.geteuid?.() !== 0 && "only root can give a folder to another user" };

t.test("a temporary folder that now belongs to another user gets no socket", asRoot, async (t) => {
  const folder = join(temporaryFolder(t), "ayes-links-abc");
  mkdirSync(folder);
  chownSync(folder, 65_534, 65_534);
  const transport = new SocketTransport({ folder, cluster: "abc", self: "n1", epoch: 1 }, () => undefined);
  await t.rejects(transport.listen(), /replaced by another user/);
  t.same(readdirSync(folder), []);
});

t.test("a relative data folder is refused when the working folder was removed", onUnix, async (t) => {
  const [before, folder] = [process.cwd(), temporaryFolder(t)];
  process.chdir(folder);
  rmSync(folder, { recursive: true });
  const refusal = await open({ data: "data" }).catch((error: unknown) => error);
  process.chdir(before);
  t.match(refusal, { code: "invalid", message: /working folder, which was removed/ });
});

t.test("on macOS, a node thread enters its storage only while a semaphore is left", onUnix, async (t) => {
  const app = await open({ temporary: true, replicas: 1, chaos: true });
  t.teardown(() => app.close());
  // The lock of the data folder is taken by now. Only the host of a restarted node asks for the platform.
  t.intercept(process, "platform", { value: "darwin" });
  const slots = storageSlots();
  if (!slots) throw new Error("macOS has slots");
  await app.crash("n1", { restart: false });
  await app.restart("n1");
  const OTHER_THREAD = 1_000_000;
  for (let slot = 0; slot < SLOTS; slot += 1) slots.take(OTHER_THREAD + slot);
  const written = app.put("a", 1);
  t.equal(await Promise.race([written, sleep(300, "waiting")]), "waiting");
  slots.release(OTHER_THREAD);
  t.match(await written, { outcome: "committed" }, "one slot is enough");
  for (let slot = 1; slot < SLOTS; slot += 1) slots.release(OTHER_THREAD + slot);
});
