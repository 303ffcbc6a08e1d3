/** The steps under "Downgrades" in the manual lead back to the last release without a loss. */

import { execFile } from "node:child_process";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { Pool } from "pg";
import type * as Ayes from "../../runtime/client.js";
import { postgres } from "../../runtime/client.js";
import { runAyes } from "../cli/ayes.js";
import { generous, join, open } from "../fixture.js";
import { NO_HISTORY, released, releasedPackage } from "../runtime/released.js";
import { NO_POSTGRES, PostgresServer } from "../servers/postgres-server.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import { LAST_RELEASE } from "./corrections.js";
import type { Untyped } from "./program.js";

type Shop = Pick<Ayes.Cluster, "transact" | "get"> & { queue(name: string): Untyped };

const pay = (shop: Shop, id: string) => shop.transact([{ op: "add", key: "paid", delta: 1 }], { id });

async function leaveWork(shop: Shop) {
  await pay(shop, "first");
  await shop.queue("mails").send("tea", { id: "mail" });
}

async function checkWork(t: Test, shop: Shop) {
  t.match(await shop.get("paid"), { value: 1 });
  for (const id of ["first", "second"]) t.match(await pay(shop, id), { outcome: "committed" });
  t.match(await shop.get("paid"), { value: 2 }, "the repeated payment does not run again");
  const mailed: unknown[] = [];
  await shop.queue("mails").drain(({ data }: Untyped) => void mailed.push(data));
  t.same(mailed, ["tea"]);
}

t.test(
  "the last release restores the backup of a cluster whose members have changed",
  { skip: NO_HISTORY },
  async (t) => {
    const cwd = temporaryFolder(t);
    const cluster = await open({ data: `${cwd}/new`, replicas: 2 });
    t.teardown(() => cluster.close());
    await cluster.nodes.remove("n2");
    await leaveWork(cluster);
    const invoice = Buffer.alloc(100_000, 7);
    await cluster.files.write("invoice", invoice);
    await cluster.close();
    t.match(await runAyes(cwd, ["backup", "new", "down.ayes"]), { code: 0 });

    const bundles = `${await releasedPackage(LAST_RELEASE)}/dist/bundled`;
    await promisify(execFile)(process.execPath, [`${bundles}/cli-main.cjs`, "restore", "down.ayes", "old"], { cwd });
    const release: typeof Ayes = await import(pathToFileURL(`${bundles}/runtime-client.js`).href);
    const old = await generous(release.open)({ data: `${cwd}/old` });
    t.teardown(() => old.close());
    await checkWork(t, old);
    t.ok(invoice.equals(await (await old.files.read("invoice")).bytes()));
  },
);

t.test("the last release uses the tables that this one has created", { skip: NO_HISTORY || NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  t.teardown(() => server.stop());
  const pool = new Pool(server.options).on("error", () => undefined);
  t.teardown(() => pool.end());
  const app = await join({ db: postgres(pool, { schema: "ayes" }) });
  await leaveWork(app).finally(() => app.close());

  const release = await released(LAST_RELEASE);
  const old = await generous(release.join)({ db: release.postgres(pool, { schema: "ayes" }) });
  await checkWork(t, old).finally(() => old.close());
});
