/** Keys, files and jobs move from a cluster to etcd or PostgreSQL, survive the loss of each server there, and move back. */

import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../runtime/client.js";
import { runAyes } from "../cli/ayes.js";
import { holds, MIB } from "../contract/files.js";
import { Child } from "../crash/kill-loop.js";
import { open, serve } from "../fixture.js";
import { EtcdServer, NO_ETCD } from "../servers/etcd-server.js";
import { NO_POSTGRES } from "../servers/postgres-server.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import type { Line } from "./moving-program.js";
import { ReplicatedPostgres } from "./postgres.js";

/** `progress` resolves when each writer has committed several more transactions. */
type Faults = (progress: () => Promise<void>) => Promise<void>;

t.test("three members of etcd", { skip: NO_ETCD }, async (t) => {
  const etcd = await EtcdServer.start(3);
  t.teardown(() => etcd.stop());
  await roundTrip(t, etcd.url(), async (progress) => {
    for (const member of etcd.members) {
      await member.kill();
      await progress();
      await member.restart();
    }
  });
});

t.test("PostgreSQL with a synchronous standby", { skip: NO_POSTGRES }, async (t) => {
  const database = await ReplicatedPostgres.start();
  t.teardown(() => database.stop());
  await roundTrip(t, `postgres://ayes@127.0.0.1:${database.options.port}/postgres`, async () => {
    await database.killPrimary();
    database.moveAddress();
    await database.promote();
  });
});

async function roundTrip(t: Test, url: string, faults: Faults): Promise<void> {
  const [source, target] = [await served(t), await served(t)];
  await fill(source.cluster);
  await move(t, source.url, url);
  const writers = ["a", "b"].map(
    (name) => new Child<Line>(new URL("./moving-program.js", import.meta.url), [url, name]),
  );
  const commitsOf = ({ lines }: Child<Line>): Line[] => lines.filter(({ outcome }) => outcome === "committed");
  const progress = async (): Promise<void> => {
    const goals = writers.map((writer) => ({ writer, count: commitsOf(writer).length + 4 }));
    await until("both writers commit", () => goals.every(({ writer, count }) => commitsOf(writer).length >= count));
  };
  await progress()
    .then(() => faults(progress))
    .then(progress)
    .finally(() => Promise.all(writers.map((writer) => writer.kill())));
  const pauses = writers.flatMap((one) => commitsOf(one).map(({ at }, index, all) => at - (all[index - 1]?.at ?? at)));
  t.comment(`the longest time between two commits of a writer was ${Math.max(...pauses)} ms`);
  await move(t, url, target.url);
  t.same(await contentsOf(target.cluster), await contentsOf(source.cluster));
  t.same(
    await violationsIn(
      target.cluster,
      writers.flatMap(({ lines }) => lines),
    ),
    [],
  );
}

async function served(t: Test): Promise<{ cluster: ReturningCluster; url: string }> {
  const cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  t.teardown(() => serving.close().then(cluster.close));
  return { cluster, url: serving.url };
}

async function move(t: Test, from: string, to: string): Promise<void> {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, "data.jsonl"), (await runAyes(folder, ["export", from])).out);
  t.match(await runAyes(folder, ["import", to, "data.jsonl"]), { code: 0, err: "" });
}

async function fill(cluster: ReturningCluster): Promise<void> {
  const twin = randomBytes(100_000);
  await cluster.transaction(async (t) => {
    for (let index = 0; index < 30; index += 1) {
      t.put(`old/${index}`, index % 2 === 0 ? { index } : randomBytes(9));
      await t.files.write(`old/${index}/in/a/deep/folder`, randomBytes(index * 2000));
    }
    await t.files.write("old/largest", randomBytes(4 * MIB));
    await t.files.write("old/twin.png", twin, { type: "image/png", modifiedAt: 1 });
    await t.files.write("old/twin.raw", twin, { modifiedAt: 2 });
    await t.files.copy("old/twin.png", "old/twin2.png");
    for (const id of ["one", "two"]) t.send("mails", { id }, { id });
  });
}

async function contentsOf(cluster: ReturningCluster): Promise<object> {
  const jobs: unknown[] = [];
  await cluster.queue("mails").drain(({ data }) => void jobs.push(JSON.stringify(data)));
  const unversioned = (all: readonly object[]): object[] => all.map((one) => ({ ...one, version: "" }));
  return {
    keys: unversioned((await cluster.scan({ prefix: "old/" })).entries),
    files: unversioned((await cluster.files.list({ prefix: "old/" })).files),
    jobs: jobs.sort(),
  };
}

async function violationsIn(cluster: ReturningCluster, lines: readonly Line[]): Promise<string[]> {
  const query = { prefix: "written/", limit: 10_000 };
  const sizes = new Map((await cluster.scan(query)).entries.map(({ key, value }) => [String(key), Number(value)]));
  const found = lines
    .filter(({ name, outcome }) => outcome !== "unknown" && sizes.has(name) !== (outcome === "committed"))
    .map(({ name, outcome }) => `${name} was reported as ${outcome}`);
  if ((await cluster.files.list(query)).files.length !== sizes.size) found.push("a file has no key");
  for (const path of [...sizes.keys(), "latest"]) {
    const name = path === "latest" ? String((await cluster.get(path)).value) : path;
    if (!(await holds(cluster, path, Buffer.alloc(sizes.get(name) ?? 0, name)))) found.push(`${path} is torn`);
  }
  return found;
}
