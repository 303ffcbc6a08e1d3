/** The child of the kill loop: replaces the pictures of users for ever, in all ways, and rolls some transactions back. */

import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { PutObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { Pool, type PoolClient } from "pg";
import { disk, postgres, s3 } from "../../../runtime/client.js";
import { defaultDeadlines } from "../../fixture.js";
import { configOf } from "../../servers/s3-servers.js";
import { report } from "../kill-loop.js";

export type Line = { reserved: string } | { ended: "committed" | "failed" };

/** `place` is the endpoint of the S3 server, or without a bucket the folder. */
const [url, place = "", bucket] = process.argv.slice(2);
const PADDING = Buffer.alloc(8 * 2 ** 20);
const ignore = (): void => undefined;
const chance = (share: number): boolean => Math.random() < share;

process.removeAllListeners("warning");
const poolOf = (max: number): Pool =>
  new Pool({ connectionString: url, max }).on("error", ignore).on("connect", (one) => one.on("error", ignore));
const [pool, busyPool] = [poolOf(10), poolOf(1)];
const app = await defaultDeadlines.join({ db: postgres(pool) }, { aborts: "throw" }).catch(() => {
  report<Line>({ ended: "failed" });
  return process.exit();
});
const client = bucket === undefined ? undefined : new S3Client(configOf(place));
const uploads = app.uploads("pictures", client ? s3(client, { bucket: String(bucket) }) : disk(place));

/** Each file begins with its key. A large one pauses after its first part, where a kill leaves a multipart upload. */
async function upload(): Promise<string> {
  let key = "";
  // On a slow machine, only the files with the longer time are kept.
  const expiring = { expiresMs: chance(0.6) ? 1000 : 600_000 };
  const keyOf = (id: string): string => {
    key = `pictures/${id}`;
    report<Line>({ reserved: key });
    return key;
  };
  async function* content(): AsyncGenerator<Uint8Array> {
    yield Buffer.from(key);
    if (chance(0.03)) yield* [PADDING, await sleep(500, Buffer.from("end"))];
  }
  if (chance(0.8)) return (await uploads.write(keyOf, content(), expiring)).key;
  await uploads.reserve(keyOf, expiring);
  if (client) await client.send(new PutObjectCommand({ Bucket: bucket, Key: key, Body: key }));
  else writeFileSync(`${place}/${key}`, key);
  return key;
}

/** Some pauses end just when the file expires, so that `keep` and the commit race with the clean-up. */
async function replace(db: Pick<PoolClient, "query">, transaction: object, key: string): Promise<void> {
  const pause = (): Promise<void> => sleep(chance(0.1) ? 900 + Math.random() * 400 : Math.random() * 20);
  const user = Math.floor(Math.random() * 20);
  await pause();
  const { rows } = await db.query("select picture from users where id = $1 for update", [user]);
  await db.query("update users set picture = $2 where id = $1", [user, key]);
  await uploads.keep(key, { transaction });
  await uploads.delete(rows[0].picture, { transaction });
  await pause();
  if (chance(0.2)) throw new Error("rolled back");
}

async function commit(key: string): Promise<void> {
  if (chance(0.5)) return app.transaction(async (t) => replace(await t.join("db"), t, key));
  await inTransaction(pool, (db) => replace(db, db, key));
}

/** Some saves lack a file. They roll back while their other calls are waiting, and the next save gets the connection. */
async function saveGallery(): Promise<void> {
  const keys = [await upload(), chance(0.5) ? "../missing" : await upload()];
  const first = 20 + 2 * Math.floor(Math.random() * 5);
  await inTransaction(busyPool, async (transaction) => {
    const locking = "select picture from users where id in ($1, $1 + 1) order by id for update";
    const old: string[] = (await transaction.query(locking, [first])).rows.map(({ picture }) => picture);
    for (const [index, key] of keys.entries())
      await transaction.query("update users set picture = $2 where id = $1", [first + index, key]);
    if (chance(0.2)) return uploads.replace(old, keys, { transaction });
    const save = (key: string, index: number): Promise<void> =>
      chance(0.5)
        ? uploads.replace(old[index], key, { transaction })
        : uploads.keep(key, { transaction }).then(() => uploads.delete(old[index], { transaction }));
    await Promise.all(keys.map(save));
  });
}

/** Another request always waits for the connection, and commits. */
async function saveGalleries(): Promise<void> {
  const repeat = async (step: () => Promise<void>): Promise<never> => {
    for (;;) await step().catch(() => sleep(100));
  };
  await Promise.all([repeat(saveGallery), repeat(() => inTransaction(busyPool, () => sleep(200)))]);
}

async function inTransaction(from: Pool, work: (db: PoolClient) => Promise<void>): Promise<void> {
  const db = await from.connect();
  try {
    await db.query("begin");
    await work(db);
    await db.query("commit");
  } finally {
    // Closing the connection rolls back.
    await db.query("rollback").then(
      () => db.release(),
      () => db.release(true),
    );
  }
}

async function work(): Promise<never> {
  for (;;) {
    try {
      const key = await upload();
      await commit(key).catch(() => commit(key));
      report<Line>({ ended: "committed" });
    } catch {
      report<Line>({ ended: "failed" });
      await sleep(100);
    }
  }
}

await Promise.all([work(), work(), saveGalleries()]);
