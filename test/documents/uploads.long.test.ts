/** Runs the programs of the manual for uploads, with PostgreSQL, MinIO and Azurite. */

import { randomBytes } from "node:crypto";
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { Readable } from "node:stream";
import { pathToFileURL } from "node:url";
import { CreateBucketCommand, GetObjectCommand } from "@aws-sdk/client-s3";
import { buildSync } from "esbuild";
import { until } from "../../cli/terminal/polling.js";
import { customStorage } from "../../runtime/client.js";
import { browserFor } from "../browser/browser.js";
import { freePorts } from "../contract/ports.js";
import { Child } from "../crash/kill-loop.js";
import { skipWithout } from "../requirements.js";
import { expire, inSqlite, png, temporaryFolder } from "../runtime/addons/uploads/scene.js";
import { NO_S3, S3Server } from "../servers/s3-servers.js";
import { SKIP, startSqlServer } from "../servers/sql-servers.js";
import { NO_SQLITE } from "../servers/sqlite-file.js";
import { t } from "../tap.js";
import { ROOT, textOf } from "./pages.js";

const PROJECTS = join(ROOT, "test/examples/projects/");
const NO_EXPRESS = skipWithout("Express of npm run examples:install", existsSync(`${PROJECTS}node_modules/express`));
const AZURITE = join(ROOT, "test/azure/node_modules/azurite/dist/src/blob/main.js");
const NO_AZURITE = skipWithout("Azurite of npm run examples:install", existsSync(AZURITE));

function blockWith(text: string): string {
  const pages = textOf("docs/guides/uploads.md") + textOf("docs/reference/api-uploads.md");
  return String([...pages.matchAll(/^```\w+\n(.*?)^```/gms)].find(([block]) => block.includes(text))?.[1]);
}

function saveProgram(folder: string, text: string): URL {
  const [file, library] = [join(folder, "upload.mjs"), pathToFileURL(join(ROOT, "dist/runtime/client.js"))];
  writeFileSync(file, blockWith(text).replace('"ayes"', `"${library}"`));
  return pathToFileURL(file);
}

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
  const PORT = String((await freePorts(1))[0]);
  // The server's own role is named `ayes`, and for such a role the default schema is `public`.
  await database.query("create role shop login superuser");
  const env = { ...bucket.variables, PORT, DATABASE_URL: database.url.replace("//ayes@", "//shop@"), NODE_ENV: "test" };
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
  const large = await fetch(`${origin}/users/ann/picture`, { method: "PUT", body: Buffer.alloc(5_000_001) });
  t.match(await large.text(), /larger than its limit/);
  await database.query(`${blockWith("create trigger")}; create table teams as select 1 as id; alter table teams add primary key (id);
    alter table users add team integer default 1 references teams on delete cascade; delete from teams; insert into teams values (1)`);
  await until("the cascade has deleted the picture", async () => (await bucket.keys("shop")).length === 0);
  const page = await (await browserFor(t))?.newPage({ bypassCSP: true });
  if (!page) return;
  await page.goto(origin);
  const script = blockWith("setPicture(user, file)");
  t.equal(await page.evaluate(`(${script})("ann", new Blob(["third"]))`), true);
  const [key, content] = await picture();
  t.equal(content, "third");
  const submit = async (user: string) =>
    (await fetch(`${origin}/users/${user}/picture?key=${key}`, { method: "POST" })).ok;
  t.same([await submit("ann"), await submit("bob"), await picture()], [true, false, [key, content]]);
});

t.test("the first program deletes the orphan of a killed process", async (t) => {
  const cwd = temporaryFolder();
  const program = saveProgram(cwd, "upload-data");
  writeFileSync(join(cwd, "cat.png"), "cat");
  const pictures = (): string[] => readdirSync(join(cwd, "uploads")).filter((name) => name.endsWith(".png"));
  const killWhen = (lines: readonly string[]): boolean => lines.some((line) => line.startsWith("Committing"));
  await new Child(program, ["cat.png"], { cwd, parse: String, killWhen }).exited;
  t.equal(pictures().length, 1);
  const second = new Child(program, [], { cwd, parse: String });
  await until("the program shows no file", () => second.lines.includes("[]")).finally(() => second.kill());
  t.same(pictures(), []);
});

t.test("the driver for Azure", { skip: NO_AZURITE || NO_SQLITE }, async (t) => {
  const [cwd, [port], secret] = [temporaryFolder(), await freePorts(1), btoa("only-for-tests")];
  const flags = ["--disableTelemetry", "--inMemoryPersistence", "--skipApiVersionCheck", "--silent"];
  const words = ["--blobHost", "127.0.0.1", "--blobPort", String(port), ...flags];
  const azurite = new Child(pathToFileURL(AZURITE), words, {
    cwd,
    parse: String,
    env: { AZURITE_ACCOUNTS: `tests:${secret}` },
  });
  t.teardown(() => azurite.kill());
  await until("Azurite listens", () => azurite.lines.some((line) => line.includes("successfully listens")));
  const address = `DefaultEndpointsProtocol=http;AccountName=tests;AccountKey=${secret};BlobEndpoint=http://127.0.0.1:${port}/tests`;
  process.env.AZURE_STORAGE_CONNECTION_STRING = address;
  const container = new (createRequire(AZURITE)("@azure/storage-blob").ContainerClient)(address, "shop");
  await container.create();
  const { app } = await inSqlite(t);
  // The example gets the library of this test, which the suite may have bundled.
  const body = blockWith("@azure/")
    .replace(/^import .*$/gm, "")
    .replace("export const azure =", "return");
  const driver = new Function("Readable", "ContainerClient", "customStorage", body);
  const uploads = app.uploads("pictures", driver(Readable, container.constructor, customStorage));
  const bytes = randomBytes(9 * 2 ** 20);
  const [old, { key }] = [await uploads.write(png, ""), await uploads.write(png, bytes, { type: "image/png" })];
  await uploads.write(png, "an orphan");
  await t.rejects(uploads.write(png, bytes, { maxBytes: 2 ** 21 }), { code: "too-large" });
  await t.rejects(uploads.keep((await uploads.reserve(png)).key), { code: "not-found" });
  await uploads.keep(old.key).then(() => uploads.replace(old.key, key));
  await expire(app, uploads);
  const { value } = await container.listBlobsFlat().byPage().next();
  t.match(value.segment.blobItems, [{ name: key, properties: { contentType: "image/png" } }]);
  t.ok(bytes.equals(await container.getBlobClient(key).downloadToBuffer()));
});
