/** The keys in a folder and a backup of 0.2.0, which kept an expiry apart from its value, expire when they should. */

import { readFileSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expiryIn, isExpiry } from "../../actors/data/expiry.js";
import type { ReturningCluster } from "../../runtime/client.js";
import { readBackup } from "../../runtime/cluster/maintenance/backup/backup-format.js";
import { restore } from "../../runtime/cluster/maintenance/backup/restore.js";
import { verifyFolder } from "../../runtime/cluster/maintenance/verify.js";
import { startParticipant } from "../../runtime/server/replica-server.js";
import type { Progress } from "../../storage/guard.js";
import { openEnvironment, transact } from "../../storage/lmdb/environment.js";
import { ExpiryMigration } from "../../storage/migrations/expiries.js";
import { open } from "../fixture.js";
import { exportOf, setDate } from "../runtime/cluster/expiry/dates.js";
import { fillUp, MIB, noDisk, smallDisk } from "../small-disk.js";
import { temporaryFolder } from "../storage/folder.js";
import { snapshot } from "../storage/snapshot.js";
import { type Test, t } from "../tap.js";
import { BULK, LATER, SOON } from "./expiries.js";
import { FORMATS, unpack } from "./golden.js";

const BACKUP = join(FORMATS, "0.2.0", "expiries.ayes");
type Expiries = Record<string, number | undefined>;

const SETTLED = { "k/extended": LATER, "k/kept": undefined, "k/plain": SOON, "k/shortened": SOON };
const IN_BACKUP: Expiries = { ...SETTLED, "k/late-extended": SOON, "k/late-kept": SOON };
const IN_FOLDER: Expiries = { ...SETTLED, "k/late": SOON, "k/late-extended": LATER, "k/late-kept": undefined };

const withoutBulk = (all: Expiries): Expiries =>
  Object.fromEntries(Object.entries(all).filter(([key]) => key.startsWith("k/")));

async function expectExpiries(t: Test, cluster: ReturningCluster, expected: Expiries): Promise<void> {
  t.match(await cluster.verify(), { whole: true, differences: [] });
  t.same(withoutBulk(await exportOf(cluster.backup())), expected);
  const indexed: string[] = [];
  for await (const entry of readBackup(cluster.backup())) {
    const keys = entry.kind === "rows" ? entry.rows.map(({ key }) => Buffer.from(key).toString()) : [];
    indexed.push(...keys.filter(isExpiry).map((row) => expiryIn(row).key));
  }
  const lasting = (date: number): string[] =>
    Object.keys(expected)
      .filter((key) => (expected[key] ?? Infinity) > date)
      .sort();
  t.equal(indexed.length, BULK + Object.keys(expected).length - lasting(LATER).length, "no stale row is left");
  // No removal can commit now, so only the migrated values can hide the keys.
  await cluster.crash("c1", { restart: false });
  for (const date of [SOON - 1, SOON, LATER]) {
    setDate(t, date);
    for (const replica of ["n1", "n2"]) {
      const { entries } = await cluster.scan({ prefix: "k/" }, { replica });
      t.same(
        entries.map(({ key }) => key),
        lasting(date),
      );
      t.equal(await cluster.count("b/", { replica }), date < SOON ? BULK : 0);
    }
  }
}

/** Leaves the folder as a kill does after the first step of n1's migration. */
async function interrupt(t: Test, data: string): Promise<void> {
  const folder = join(data, "nodes", "n1");
  const tables = openEnvironment(folder, "write");
  transact(tables, () => {
    const hasInlineExpiries = new ExpiryMigration(folder, tables).step();
    t.equal(hasInlineExpiries, false);
    tables.root.putSync("progress", { ...(tables.root.get("progress") as Progress), hasInlineExpiries });
  });
  await tables.root.close();
  const verification = await verifyFolder(data, { what: "verify", done: 0, of: 0 });
  t.match(verification, { whole: true, differences: [] }, "replicas do not differ because of the migration");
}

for (const isInterrupted of [false, true]) {
  t.test(
    `a folder with a transaction that one replica has missed${isInterrupted ? ", after half a migration" : ""}`,
    async (t) => {
      const data = temporaryFolder(t);
      unpack(join(FORMATS, "0.2.0", "expiries.json.gz"), data);
      if (isInterrupted) await interrupt(t, data);
      await using cluster = await open({ data, chaos: true });
      t.equal((await cluster.get("k/late", { replica: "n2", deadlineMs: 60_000 })).value, 1);
      t.match(readFileSync(join(data, "nodes", "n2", "node.json"), "utf8"), /"format":4/, "0.2.0 refuses the folder");
      await expectExpiries(t, cluster, IN_FOLDER);
    },
  );
}

const disk = smallDisk(t, 32);

t.test("an upgrade without enough disk space is refused before any node changes", { skip: noDisk(disk) }, async (t) => {
  const data = join(disk ?? "", "data");
  unpack(join(FORMATS, "0.2.0", "expiries.json.gz"), data);
  const before = snapshot(join(data, "nodes"));
  const leave = (bytes: number): void => {
    writeFileSync(join(data, "..", "filler"), "");
    const { bavail, bsize } = statfsSync(data);
    writeFileSync(join(data, "..", "filler"), Buffer.alloc(bavail * bsize - bytes));
  };
  let needed = 0;
  // With 3 MiB, the coordinator alone could be upgraded.
  for (const bytes of [0, 3 * MIB]) {
    leave(bytes);
    const error = await open({ data }).then(
      (cluster) => cluster.close(),
      (thrown: unknown) => thrown,
    );
    t.match(error, { code: "disk-full", message: /^upgrading .* Nothing was changed/ });
    t.same(snapshot(join(data, "nodes")), before);
    needed = Number(/needs (\d+) MiB/.exec(String(error))?.[1]);
  }
  leave(needed * MIB);
  await using cluster = await open({ data, chaos: true });
  t.equal((await cluster.get("k/late", { replica: "n2", deadlineMs: 60_000 })).value, 1, "the named space is enough");
});

t.test("a participant refuses such an upgrade too", { skip: noDisk(disk) }, async (t) => {
  const own = smallDisk(t, 8) ?? "";
  unpack(join(FORMATS, "0.2.0", "expiries.json.gz"), own);
  rmSync(join(own, "cluster.json"));
  fillUp(own);
  const starting = startParticipant({ id: "n1", listen: "127.0.0.1:0", data: own });
  await t.rejects(
    starting.then((participant) => participant.close()),
    { code: "disk-full", message: /^upgrading / },
  );
});

t.test(
  "a restored cluster runs on one machine, and a coordinator for several is told how to move the data",
  async (t) => {
    const data = join(temporaryFolder(t), "restored");
    await restore(BACKUP, data, {}, { what: "restore", done: 0, of: 0 });
    await t.rejects(open({ data, participants: { n1: "127.0.0.1:1", n2: "127.0.0.1:2" } }), {
      code: "wrong-cluster",
      next: /`ayes up`.*`ayes export FOLDER \| ayes import URL`/,
    });
  },
);

t.test("a backup", async (t) => {
  async function* bytes(): AsyncGenerator<Uint8Array> {
    yield readFileSync(BACKUP);
  }
  t.same(withoutBulk(await exportOf(bytes())), IN_BACKUP, "its export has the expiry of each last write");
  const data = join(temporaryFolder(t), "restored");
  await restore(BACKUP, data, {}, { what: "restore", done: 0, of: 0 });
  await using cluster = await open({ data, chaos: true });
  await expectExpiries(t, cluster, IN_BACKUP);
});
