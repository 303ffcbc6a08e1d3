/** Compares a file in PostgreSQL with the same chunks in a plain `bytea` table, in turn in one run. */

import { randomBytes } from "node:crypto";
import pg from "pg";
import { join, postgres } from "../../../runtime/client.js";
import { NO_POSTGRES, PostgresServer } from "../../servers/postgres-server.js";
import { type Row, ratio } from "../applications.js";
import { median } from "../median.js";

const MIB = 1024 * 1024;
const CHUNKS = [...Array(16).keys()];
const FILES_IN_ROUND = 3;

export async function postgresFileRows(rounds: number): Promise<Row[]> {
  if (NO_POSTGRES) return [];
  const server = await PostgresServer.start({ fsync: "on" });
  const pool = new pg.Pool(server.options);
  try {
    return await compare(pool, rounds);
  } finally {
    await pool.end();
    await server.stop();
  }
}

async function compare(pool: pg.Pool, rounds: number): Promise<Row[]> {
  await using app = await join({ db: postgres(pool) }, { aborts: "throw" });
  await pool.query("create table plain (file text, number int, bytes bytea, primary key (file, number))");
  const bytes = randomBytes(CHUNKS.length * MIB);
  const works: ((file: string) => Promise<unknown>)[] = [
    (file) => app.files.write(file, bytes),
    async (file) => {
      for (const n of CHUNKS)
        await pool.query("insert into plain values ($1, $2, $3)", [file, n, bytes.subarray(n * MIB, (n + 1) * MIB)]);
    },
    async (file) => {
      for await (const _ of await app.files.read(file));
    },
    async (file) => {
      for (const n of CHUNKS) await pool.query("select bytes from plain where file = $1 and number = $2", [file, n]);
    },
  ];
  const rates = works.map((): number[] => []);
  // The first file creates the tables and compiles the code.
  for (let file = 0; file <= rounds * FILES_IN_ROUND; file += 1) {
    for (const [index, work] of works.entries()) {
      const start = performance.now();
      await work(String(file));
      if (file > 0) rates[index]?.push((CHUNKS.length * 1000) / (performance.now() - start));
    }
  }
  const [write = 0, plainWrite = 0, read = 0, plainRead = 0] = rates.map((all) => median(all));
  const [ours, plain] = [await mebibytesOf(pool, "ayes%"), await mebibytesOf(pool, "plain")];
  const disk = { value: ours / plain, bound: "<= 1.3", holds: ours / plain <= 1.3, of: `${ours} MiB of ${plain} MiB` };
  return [
    ratio("write 16 MiB to PostgreSQL / bytea (MiB)", write, plainWrite, 0.33),
    ratio("read 16 MiB from PostgreSQL / bytea (MiB)", read, plainRead, 0.58),
    { name: "disk of files in PostgreSQL / bytea", ...disk },
  ];
}

async function mebibytesOf(pool: pg.Pool, tables: string): Promise<number> {
  const sum = "select sum(pg_total_relation_size(oid)) as bytes from pg_class where relkind = 'r' and relname like $1";
  return Math.round((await pool.query(sum, [tables])).rows[0].bytes / MIB);
}
