/** An upload with its commit, compared with a plain `PutObject` and an insert, on PostgreSQL and MinIO. Both servers flush. */

import { randomBytes, randomUUID } from "node:crypto";
import { PutObjectCommand } from "@aws-sdk/client-s3";
import { Pool } from "pg";
import { join, postgres, s3 } from "../../../runtime/client.js";
import { PostgresServer } from "../../servers/postgres-server.js";
import { NO_S3, S3Server } from "../../servers/s3-servers.js";
import type { Row } from "../applications.js";
import { costOf, inTurn } from "../in-turn.js";

const INSERT = "insert into pictures values ($1)";
const SIZES = { "100 KB": 100_000, "5 MB": 5_000_000 };

export async function uploadRows(rounds: number, forMs: number): Promise<Row[]> {
  if (NO_S3) throw new Error(`${NO_S3}. Run .ci/run --install-only`);
  const [database, server] = [await PostgresServer.start({ fsync: "on" }), await S3Server.start("MinIO")];
  const [pool, bucket] = [new Pool(database.options), await server.bucket()];
  await pool.query("create table pictures (key text primary key)");
  const app = await join({ db: postgres(pool) }, { aborts: "throw" });
  const uploads = app.uploads("pictures", s3(server.client, { bucket }));
  const rows: Row[] = [];
  for (const [label, size] of Object.entries(SIZES)) {
    const Body = randomBytes(size);
    const plain = async (): Promise<void> => {
      const Key = randomUUID();
      await server.client.send(new PutObjectCommand({ Bucket: bucket, Key, Body }));
      await pool.query(INSERT, [Key]);
    };
    const atomic = async (): Promise<void> => {
      const { key } = await uploads.write((id) => id, Body);
      const transaction = await pool.connect();
      await transaction.query("begin");
      await transaction.query(INSERT, [key]);
      await uploads.keep(key, { transaction });
      await transaction.query("commit");
      transaction.release();
    };
    const seen = await inTurn({ plain, atomic }, { atOnce: 1, rounds, forMs, warmUp: rows.length === 0 ? 200 : 3 });
    const [ours, theirs] = [seen.atomic, seen.plain].map((one) => `${one.medianMs.toFixed(1)} ms (${costOf(one)})`);
    const value = seen.atomic.medianMs / seen.plain.medianMs;
    rows.push({
      name: `upload of ${label} / PutObject and insert`,
      value,
      bound: "",
      holds: true,
      of: `${ours} / ${theirs}`,
    });
  }
  await app.close();
  await pool.end();
  await Promise.all([database.stop(), server.stop()]);
  return rows;
}
