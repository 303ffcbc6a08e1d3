/** The oldest AWS SDK that `peerDependencies` allows writes, keeps and deletes files. */

import { createRequire } from "node:module";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "esbuild";
import type * as library from "../../runtime/client.js";
import { generous } from "../fixture.js";
import { expire } from "../runtime/addons/uploads/scene.js";
import { configOf, NO_S3, S3Server } from "../servers/s3-servers.js";
import { NO_SQLITE, openSqlite } from "../servers/sqlite-file.js";
import { t } from "../tap.js";
import { NO_LIBRARIES, PACKAGE } from "./libraries.js";

t.test("in MinIO", { skip: NO_LIBRARIES || NO_S3 || NO_SQLITE }, async (t) => {
  const [server, folder, load] = [await S3Server.start("MinIO"), t.testdir(), createRequire(PACKAGE)];
  t.teardown(() => server.stop());
  // The library imports the SDK itself, so this copy of it is bound to the old one.
  const [sdk, outfile] = [load.resolve("@aws-sdk/client-s3"), `${folder}/ayes.mjs`];
  const entryPoints = [fileURLToPath(new URL("../../runtime/client.js", import.meta.url))];
  const linking = { alias: { "@aws-sdk/client-s3": sdk }, packages: "external" } as const;
  await build({ entryPoints, outfile, ...linking, external: [sdk], bundle: true, format: "esm", platform: "node" });
  const { join, s3, sqlite }: typeof library = await import(pathToFileURL(outfile).href);
  await using app = await generous(join)({ db: sqlite(() => openSqlite(`${folder}/shop.db`)) }, { aborts: "return" });
  const bucket = await server.bucket();
  const uploadsWith = (options: object) =>
    app.uploads("pictures", s3(new (load(sdk).S3Client)({ ...configOf(server.endpoint), ...options }), { bucket }));
  // The guide sets this option, which the old SDK does not know.
  await uploadsWith({ requestChecksumCalculation: "WHEN_REQUIRED" }).write((id) => id, Buffer.alloc(9 * 2 ** 20));
  const uploads = uploadsWith({});
  const { key } = await uploads.write((id) => id, Buffer.alloc(9 * 2 ** 20));
  await uploads.write((id) => id, "not kept");
  await uploads.keep(key);
  await t.rejects(uploads.keep((await uploads.reserve((id) => id)).key), { code: "not-found" });
  await expire(app, uploads);
  t.same(await server.keys(bucket), [key]);
});
