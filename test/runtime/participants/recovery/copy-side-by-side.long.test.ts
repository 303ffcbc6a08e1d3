/** A copy runs next to its original, which is killed at each step of a commit. The copy changes nothing that the original has left. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { until } from "../../../../cli/terminal/polling.js";
import { gateSample, sample } from "../../../sample.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import type { MariadbServer } from "../../../servers/mariadb-server.js";
import type { PostgresServer } from "../../../servers/postgres-server.js";
import { type Database, SKIP, startSqlServer } from "../../../servers/sql-servers.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";
import { takeWarning } from "../../addons/jobs/warnings.js";
import { jobsOf, Scene } from "../../addons/uploads/scene.js";
import { type DecisionLog, openShop, type Place, participantsAt } from "./copied-shop.js";
import type { Sale } from "./dying-shop.js";

const PROGRAM = fileURLToPath(new URL("dying-shop.js", import.meta.url));
/** The decision falls between these two steps, which every seed runs. In the gate, each kind of copy gets one of them. */
const CRITICAL = ["after prepare 3", "before end 1"];
const OTHERS = ["before prepare 1", "after prepare 1", "after prepare 2", "after end 1", "after end 2", "after end 3"];

type Site = { original: Place; copy: Place; databases: Database[]; copyLog(): Promise<unknown> };

function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" }).sort();
}

async function play(t: Test, { original, copy, databases, copyLog }: Site, steps: readonly string[]): Promise<void> {
  const site = join(original.home, "site");
  mkdirSync(site);
  const first = await openShop(original);
  if (original.log === "cluster") await first.app.folders.attach("site", site);
  const scene = new Scene(first.app);
  const keys = await Promise.all(steps.map(() => scene.write()));
  await first.close();
  await copyLog();
  const observer = participantsAt(original);
  const prepared = async () => (await Promise.all(Object.values(observer.stores).map((one) => one.prepared()))).flat();
  const left = async () => [(await prepared()).map(({ txn, store }) => txn + store), filesIn(site), scene.files()];
  let staging = await openShop(copy);
  // Ayes cannot detect a copy of etcd, so the manual asks for this step.
  if (copy.log === "etcd") await staging.app.queue(scene.queue).pause();

  for (const [id, step] of steps.entries()) {
    const key = String(keys[id]);
    const sale: Sale = { place: original, step, id, key, uploads: { name: scene.uploads.name, folder: scene.folder } };
    const child = spawn(process.execPath, [PROGRAM, JSON.stringify(sale)], { stdio: "inherit" });
    t.same(await once(child, "exit"), [null, "SIGKILL"], step);
    await until("the servers have closed the sessions", async () => !(await prepared()).some(({ isHeld }) => isHeld));
    const before = await left();
    if (CRITICAL.includes(step)) t.equal(before[0]?.length, 3, "all participants are prepared");
    // A cluster recovers its attached folders when it opens.
    if (copy.log === "cluster") staging = await staging.close().then(() => openShop(copy));
    for (const _ of ["a scan may be running", "this scan is new"]) await staging.app.doubt.list();
    await new Scene(staging.app, scene).expire();
    t.same(await left(), before, "the copy has changed nothing");

    const { app, close } = await openShop(original);
    await until("the original has recovered", async () => (await prepared()).length === 0);
    const found = await Promise.all(databases.map((one) => one.query(`select id from sold where id = ${id}`)));
    const parts = [...found.map((rows) => rows.length > 0), existsSync(join(observer.stores.objects.objects, `${id}`))];
    parts.push((await app.get(["sold", id])).value === true);
    parts.push((await jobsOf(app, scene.uploads)).every(({ data }) => data.key !== key));
    if (original.log === "cluster") parts.push(existsSync(join(site, String(id))));
    t.same(new Set(parts), new Set([step.includes("end")]), "the original has all or nothing");
    await close();
  }
  await Promise.all([staging.close(), observer.end()]);
  if (copy.log !== "etcd") await takeWarning(`restored or copied, so the queue ${scene.queue} is paused`);
}

for (const kind of sample(["MariaDB", "MySQL"] as const))
  t.test(`PostgreSQL, ${kind} and a custom participant`, { skip: SKIP.PostgreSQL || SKIP[kind] }, async (t) => {
    const servers = [
      await startSqlServer(t, "PostgreSQL", { max_prepared_transactions: 10 }),
      await startSqlServer(t, kind),
    ];
    const [postgres, mysql] = servers.map(({ process }) => (process as PostgresServer | MariadbServer).options) as [
      object,
      object,
    ];
    const admin = await servers[0]?.database();
    await servers[1]?.database();

    async function siteOf(t: Test, log: DecisionLog, etcd = ""): Promise<Omit<Site, "copyLog">> {
      const home = temporaryFolder(t);
      const create = () => Promise.all(servers.map((server) => server.database()));
      const [databases, copies] = [await create(), await create()];
      for (const database of [...databases, ...copies]) await database.query("create table sold (id int primary key)");
      const placeOf = ([database]: Database[]): Place => {
        return { log, name: new URL(String(database?.url)).pathname.slice(1), home, postgres, mysql, etcd };
      };
      return { original: placeOf(databases), copy: placeOf(copies), databases };
    }
    const stepsOf = (first: number) => [
      ...gateSample(CRITICAL, { first: first / 2 }),
      ...sample(OTHERS, { stride: 6, outerStride: 2, first }),
    ];

    await t.test("a copied deciding database", async (t) => {
      const site = await siteOf(t, "database");
      const [original, copy] = [site.original, site.copy].map(({ name }) => `${name}_log`);
      await admin?.query(`create database ${original}`);
      const copyLog = async () => admin?.query(`create database ${copy} template ${original}`);
      await play(t, { ...site, copyLog }, stepsOf(0));
    });

    await t.test("a copied data folder, with an attached folder", async (t) => {
      const site = await siteOf(t, "cluster");
      const { home, name } = site.original;
      const copyLog = async () => cpSync(join(home, name), join(home, site.copy.name), { recursive: true });
      await play(t, { ...site, copyLog }, stepsOf(2));
    });

    await t.test("a copied prefix of etcd", { skip: NO_ETCD }, async (t) => {
      const etcd = await EtcdServer.start();
      t.teardown(() => etcd.stop());
      const site = await siteOf(t, "etcd", etcd.url("x").slice(0, -1));
      const copyLog = async () => {
        const [from, to] = [etcd.client(site.original.name), etcd.client(site.copy.name)];
        const { found } = await from.transact({ do: [{ get: " ", end: "\x7f" }] });
        const entries = found[0]?.entries ?? [];
        t.ok(entries.length > 0);
        for (const { key, value } of entries) await to.transact({ do: [{ put: key, value }] });
        for (const client of [from, to]) client.close();
      };
      await play(t, { ...site, copyLog }, stepsOf(4));
    });
  });
