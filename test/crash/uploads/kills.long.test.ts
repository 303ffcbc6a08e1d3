/**
 * Three processes replace pictures while they freeze and die, and while the storage and the database stall and restart. A reader checks
 * all the time that each row has its file. At the end, the storage has exactly the files of the rows. The seed selects the storage,
 * and `--every-case` runs all of them with more faults. A further client has the wrong storage, and the folder is unmounted at times.
 */

import { readdirSync, renameSync, symlinkSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { GetObjectCommand } from "@aws-sdk/client-s3";
import { until } from "../../../cli/terminal/polling.js";
import { disk, s3, type UploadStorage } from "../../../runtime/client.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { join } from "../../fixture.js";
import { nextRandom } from "../../random.js";
import { temporaryFolder } from "../../runtime/addons/uploads/scene.js";
import { gateSample, rounds, sample } from "../../sample.js";
import { NO_S3, S3_KINDS, type S3Kind, S3Server } from "../../servers/s3-servers.js";
import type { ServerProcess } from "../../servers/server-process.js";
import { type Database, SKIP, startSqlServer } from "../../servers/sql-servers.js";
import { type Test, t } from "../../tap.js";
import { Child } from "../kill-loop.js";
import type { Line } from "./replacer.js";

// Outages and expired leases cause warnings.
process.removeAllListeners("warning");

type Place = {
  storage: UploadStorage;
  wrong: UploadStorage;
  unmount?(): Promise<void>;
  words: string[];
  server?: S3Server;
  /** The start of a file. Undefined if it is missing. Rejects during an outage. */
  read(key: string): Promise<string | undefined>;
  keys(): Promise<string[]>;
  unfinished(key: string): Promise<number>;
};

function missing(error: Error & { code?: string }): undefined {
  if (error.name !== "NoSuchKey" && error.code !== "ENOENT") throw error;
}

function inFolder(): Place {
  const [folder, path] = [temporaryFolder(), `${temporaryFolder()}/volume`];
  const mount = (target: string): void => {
    symlinkSync(target, `${path}.next`);
    renameSync(`${path}.next`, path);
  };
  mount(folder);
  return {
    storage: disk(folder),
    wrong: disk(temporaryFolder()),
    unmount: () => stall((name) => mount(name === "SIGSTOP" ? temporaryFolder() : folder)),
    words: [path],
    read: (key) => readFile(`${folder}/${key}`).then((bytes) => bytes.toString("utf8", 0, key.length), missing),
    keys: async () => readdirSync(`${folder}/pictures`).map((name) => `pictures/${name}`),
    unfinished: async () => 0,
  };
}

async function inBucket(t: Test, kind: S3Kind): Promise<Place> {
  const server = await S3Server.start(kind);
  t.teardown(() => server.stop());
  const Bucket = await server.bucket();
  const get = (Key: string) =>
    server.client.send(new GetObjectCommand({ Bucket, Key, Range: `bytes=0-${Key.length - 1}` }));
  return {
    server,
    storage: s3(server.client, { bucket: Bucket }),
    wrong: s3(server.client, { bucket: await server.bucket() }),
    words: [server.endpoint, Bucket],
    read: (key) => get(key).then(({ Body }) => Body?.transformToString(), missing),
    keys: () => server.keys(Bucket),
    unfinished: (key) => server.unfinished(Bucket, key),
  };
}

async function picturesIn(database: Database): Promise<string[]> {
  const rows = await database.query("select picture from users where picture is not null");
  return rows.map(({ picture }) => String(picture)).sort();
}

/** A key never returns to a row. So if the row has it before and after the read, it had it during the read. */
async function checkRows(database: Database, place: Place, violations: Set<string>): Promise<number> {
  const keys = await picturesIn(database);
  for (const key of keys)
    if ((await place.read(key)) !== key && (await picturesIn(database)).includes(key)) violations.add(key);
  return keys.length;
}

/** A stall outlasts the expiry of a file. */
async function stall(signal: (name: "SIGSTOP" | "SIGCONT") => void): Promise<void> {
  signal("SIGSTOP");
  await sleep(1500 + nextRandom() * 1000);
  signal("SIGCONT");
}

function faultsOf(server: ServerProcess | undefined): (() => Promise<void>)[] {
  if (!server) return [];
  const signal = (name: string): void => {
    for (const id of server.processes) tryOr(false, () => process.kill(id, name));
  };
  return [() => stall(signal), () => server.killAll().then(() => server.restart())];
}

async function disturb(start: () => Child<Line>, { server, unmount }: Place, database: ServerProcess, lines: Line[]) {
  const children = [start(), start(), start()];
  const committed = (): number => lines.filter((line) => "ended" in line && line.ended === "committed").length;
  const pick = (): number => Math.floor(nextRandom() * children.length);
  const kill = async (index = pick()): Promise<void> => {
    await children[index]?.kill();
    children[index] = start();
  };
  const freeze = (index = pick()): Promise<void> => stall((name) => children[index]?.signal(name));
  // A process that starts without the volume cannot tell its mount point from a new folder.
  const started = () => until("all processes have started", () => children.every((child) => child.lines.length > 0));
  const ofVolume = unmount ? [() => started().then(unmount)] : [];
  const faults = [...ofVolume, ...[server, database].flatMap(faultsOf)].flatMap((fault, first) => [
    ...gateSample([kill, freeze, kill], { stride: 3, first }),
    fault,
  ]);
  try {
    for (let round = 0; round < rounds(1, 5); round += 1) {
      for (const fault of faults) {
        const before = committed();
        await until("pictures are being replaced", () => committed() >= before + 3);
        await fault();
      }
    }
  } finally {
    await Promise.all(children.map((child) => child.kill()));
  }
  return committed();
}

async function check(t: Test, place: Place): Promise<void> {
  const postgres = await startSqlServer(t, "PostgreSQL");
  const database = await postgres.database();
  await database.query("create table users as select generate_series(0, 29) as id, null::text as picture");
  const [lines, violations] = [[] as Line[], new Set<string>()];
  const onLine = (line: Line): unknown => lines.push(line);
  const start = () =>
    new Child<Line>(new URL("./replacer.js", import.meta.url), [database.url, ...place.words], { onLine });
  let [isReading, reads] = [true, 0];
  const reader = (async () => {
    for (; isReading; await sleep(50)) reads += await checkRows(database, place, violations).catch(() => 0);
  })();
  await using stranger = await join({ db: database.store() }, { log: () => undefined });
  stranger.uploads("pictures", place.wrong);
  const commits = await disturb(start, place, postgres.process, lines).finally(() => (isReading = false));
  await place.server?.answers();
  await using app = await join({ db: database.store() });
  const uploads = app.uploads("pictures", place.storage);
  await until("no deletion is left", async () => {
    // This stands for the day after which the second deletions are due.
    await database.query("update ayes_jobs set due_at = 0, sort_at = 0 where state = 'waiting' and stage = 2");
    await uploads.sweep();
    return (await database.query("select 1 from ayes_jobs where state <> 'done'")).length === 0;
  });
  await reader;
  await checkRows(database, place, violations);
  t.same([...violations], [], "each row had its file at all times");
  t.same((await place.keys()).sort(), await picturesIn(database), "the storage has exactly the files of the rows");
  const reserved = lines.flatMap((line) => ("reserved" in line ? line.reserved : []));
  let unfinished = 0;
  for (const key of reserved) unfinished += await place.unfinished(key);
  t.equal(unfinished, 0, "no multipart upload is left");
  t.ok(reads > 0 && reserved.length > commits, `${reserved.length} files, ${commits} commits, ${reads} reads`);
}

for (const kind of sample([...S3_KINDS, "a folder"] as const, { stride: 3 })) {
  const skip = SKIP.PostgreSQL || (kind !== "a folder" && NO_S3);
  t.test(`in ${kind}`, { skip }, async (t) => check(t, kind === "a folder" ? inFolder() : await inBucket(t, kind)));
}
