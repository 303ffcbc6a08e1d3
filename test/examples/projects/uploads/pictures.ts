import { PutObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { getSignedUrl } from "@aws-sdk/s3-request-presigner";
import { join, postgres, s3 } from "ayes";
import express from "express";
import { Pool } from "pg";

const pool = new Pool({ connectionString: process.env.DATABASE_URL });
const app = await join({ db: postgres(pool, { schema: "ayes" }) }, { aborts: "throw" });
// Without this option, the SDK signs URLs with the checksum of an empty file.
const client = new S3Client({ requestChecksumCalculation: "WHEN_REQUIRED" });
const uploads = app.uploads("pictures", s3(client, { bucket: "shop" }));

function setPicture(user: string, key: string) {
  return app.transaction(async (transaction) => {
    const db = await transaction.join("db");
    const { rows } = await db.query("select picture from users where id = $1 for update", [user]);
    if (rows.length === 0) transaction.abort("no such user");
    await db.query("update users set picture = $2 where id = $1", [user, key]);
    await uploads.keep(key, { transaction });
    await uploads.delete(rows[0].picture, { transaction });
  });
}

const routes = express();
routes.put("/users/:user/picture", async (request, response) => {
  const { key } = await uploads.write((id) => `pictures/${id}.png`, request, { type: "image/png" });
  await setPicture(request.params.user, key);
  response.json({ key });
});
routes.post("/uploads", async (_request, response) => {
  const { key } = await uploads.reserve((id) => `pictures/${id}.png`);
  const url = await getSignedUrl(client, new PutObjectCommand({ Bucket: "shop", Key: key }), { expiresIn: 60 });
  response.json({ key, url });
});
routes.post("/users/:user/picture", async (request, response) => {
  await setPicture(request.params.user, String(request.query.key));
  response.end();
});
routes.listen(Number(process.env.PORT ?? 3000), "127.0.0.1");
