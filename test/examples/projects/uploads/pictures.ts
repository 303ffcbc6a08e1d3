import { PutObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { getSignedUrl } from "@aws-sdk/s3-request-presigner";
import { join, postgres, s3 } from "ayes";
import express from "express";
import { Pool } from "pg";

const pool = new Pool({ connectionString: process.env.DATABASE_URL });
const app = await join({ db: postgres(pool) });
// Without this option, the SDK signs URLs with the checksum of an empty file.
const client = new S3Client({ requestChecksumCalculation: "WHEN_REQUIRED" });
const uploads = app.uploads("pictures", s3(client, { bucket: "shop" }));
const maxBytes = 5_000_000;
await pool.query("create table if not exists users (id text primary key, picture text)");
app.work<string>("delete-picture", (job) => uploads.delete(job.data));

function setPicture(user: string, key: string) {
  return app.transaction(async (transaction) => {
    const db = await transaction.join("db");
    await db.query("insert into users values ($1) on conflict do nothing", [user]);
    const { rows } = await db.query("select picture from users where id = $1 for update", [user]);
    await db.query("update users set picture = $2 where id = $1", [user, key]);
    await uploads.replace(rows[0].picture, key, { transaction });
  });
}

const routes = express();
routes.put("/users/:user/picture", async (request, response) => {
  const { key } = await uploads.write((id) => `pictures/${id}.png`, request, { type: "image/png", maxBytes });
  await setPicture(request.params.user, key);
  response.json({ key });
});
routes.post("/uploads", async (_request, response) => {
  const { key } = await uploads.reserve((id) => `pictures/${id}.png`, { maxBytes });
  const url = await getSignedUrl(client, new PutObjectCommand({ Bucket: "shop", Key: key }), { expiresIn: 60 });
  response.json({ key, url });
});
routes.post("/users/:user/picture", async (request, response) => {
  await setPicture(request.params.user, String(request.query.key));
  response.end();
});
routes.listen(Number(process.env.PORT ?? 3000), "127.0.0.1");
