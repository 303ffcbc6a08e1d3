/** The process that runs a release for `make.ts`. It dies while its handlers run. */

import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Pool } from "pg";
import type * as current from "../../../runtime/client.js";
import type { Library } from "../../fixture.js";
import { generous } from "../../fixture.js";
import { openSqlite } from "../../servers/sqlite-file.js";
import type { Fixture } from "./fixtures.js";
import { leaveJobs } from "./plain-jobs.js";
import { leaveOrphans, leaveSagas } from "./sagas.js";
import { leaveUploads } from "./uploads.js";

export type Order = Fixture & { library: string; folder: string; url: string | undefined };

// A stack in a stored error would name the folder of this checkout.
Error.stackTraceLimit = 0;

const { library, medium, features, folder, url }: Order = JSON.parse(process.argv[2] ?? "");
const release: Library = await import(pathToFileURL(library).href);

async function start(): Promise<current.ReturningStore> {
  if (medium === "cluster") return release.open({ data: join(folder, "data"), replicas: 1 });
  if (medium === "sqlite") return release.join({ db: release.sqlite(() => openSqlite(join(folder, "app.db"))) });
  const joinAs = (user: string) =>
    release.join({ db: release.postgres(new Pool({ connectionString: url?.replace("//ayes@", `//${user}@`) })) });
  if (medium === "postgres") return joinAs("ayes");
  await using owner = await joinAs("ayes");
  await owner.put("joined", true);
  await new Pool({ connectionString: url }).query(`
    drop table if exists ayes_jobs, ayes_job_leases, ayes_job_queues cascade;
    create role shop login;
    grant all on all tables in schema public to shop;
    grant all on all sequences in schema public to shop`);
  return await joinAs("shop");
}

const old = features.includes("sagas") ? await generous(start)() : await start();
if (features.includes("uploads")) await leaveUploads(old.uploads("pictures", release.disk(join(folder, "files"))));
await leaveJobs(old);
if (features.includes("sagas")) {
  await leaveSagas(old, features.includes("strict"));
  await leaveOrphans(old);
}
process.kill(process.pid, "SIGKILL");
