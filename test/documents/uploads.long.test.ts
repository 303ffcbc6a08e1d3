/** Runs the server and the browser's script of the guide to uploads, with PostgreSQL and MinIO. */

import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { CreateBucketCommand, GetObjectCommand } from "@aws-sdk/client-s3";
import { buildSync } from "esbuild";
import { until } from "../../cli/terminal/polling.js";
import { browserFor } from "../browser/browser.js";
import { freePorts } from "../contract/ports.js";
import { Child } from "../crash/kill-loop.js";
import { skipWithout } from "../requirements.js";
import { NO_S3, S3Server } from "../servers/s3-servers.js";
import { SKIP, startSqlServer } from "../servers/sql-servers.js";
import { t } from "../tap.js";
import { ROOT, textOf } from "./pages.js";

const PROJECTS = join(ROOT, "test/examples/projects/");
const NO_EXPRESS = skipWithout("Express of npm run examples:install", existsSync(`${PROJECTS}node_modules/express`));

/** The recipe gets the library of this build, and the Express of the example projects. */
function compileRecipe(folder: string): URL {
  const alias = { ayes: join(ROOT, "dist/runtime/client.js"), express: createRequire(PROJECTS).resolve("express") };
  const [entryPoints, outfile] = [[`${PROJECTS}uploads/pictures.ts`], join(folder, "pictures.mjs")];
  const external = [...Object.values(alias), "pg", "@aws-sdk/*"];
  buildSync({ entryPoints, outfile, alias, external, bundle: true, format: "esm", platform: "node" });
  return pathToFileURL(outfile);
}

t.test("a request and a browser replace a picture", { skip: NO_S3 || SKIP.PostgreSQL || NO_EXPRESS }, async (t) => {
  const [bucket, database] = [await S3Server.start("MinIO"), await (await startSqlServer(t, "PostgreSQL")).database()];
  t.teardown(() => bucket.stop());
  await bucket.client.send(new CreateBucketCommand({ Bucket: "shop" }));
  await database.query("create table users (id text, picture text); insert into users values ('ann', null)");
  const PORT = String((await freePorts(1))[0]);
  const env = { ...bucket.variables, PORT, DATABASE_URL: database.url, NODE_ENV: "test" };
  const server = new Child(compileRecipe(t.testdir()), [], { env });
  t.teardown(() => server.kill());
  const origin = `http://127.0.0.1:${PORT}`;
  await until("the server listens", () => fetch(origin).then(Boolean, () => false));
  const picture = async (): Promise<[string, string | undefined]> => {
    const Key = String((await database.query("select picture from users"))[0]?.picture);
    await until("the bucket has only that file", async () => String(await bucket.keys("shop")) === Key);
    const { Body } = await bucket.client.send(new GetObjectCommand({ Bucket: "shop", Key }));
    return [Key, await Body?.transformToString()];
  };
  for (const body of ["first", "second"]) {
    const answer = await fetch(`${origin}/users/ann/picture`, { method: "PUT", body });
    t.same(await picture(), [Object(await answer.json()).key, body]);
  }
  const page = await (await browserFor(t))?.newPage({ bypassCSP: true });
  if (!page) return;
  await page.goto(origin);
  const [, script] = /^```js\n(.*?)^```/ms.exec(textOf("docs/guides/uploads.md")) ?? [];
  t.equal(await page.evaluate(`(${script})("ann", new Blob(["third"]))`), true);
  const [key, content] = await picture();
  t.equal(content, "third");
  t.equal((await fetch(`${origin}/users/ann/picture?key=${key}`, { method: "POST" })).ok, false, "a key is kept once");
});
