/** The Next.js recipe in a production build, and across hot reloads of the development server. */

import { appendFileSync, cpSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { describe, expect, test } from "vitest";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";
import { checkDashboard } from "../dashboard/check.js";
import {
  ORDERS,
  POLLING,
  run,
  startCluster,
  startServer,
  startWorker,
  TIMEOUT_MS,
  temporaryFolder,
  usePostgres,
} from "../harness.js";

const NEXT = [process.execPath, resolve("node_modules/next/dist/bin/next")];
const LOOPBACK = ["--hostname", "127.0.0.1"];
/** The recipe's configuration, without the check for upgrades. Only the build is told to write a standalone server. */
const CONFIG = `import recipe from "./recipe.config.mjs";
export default { ...recipe, output: process.env.OUTPUT, agentRules: false, experimental: { agentUpgrade: false } };`;
const CHECK_ROUTE = `import { check } from "../../../lib/check";
export const PUT = async (request: Request) => Response.json(await check(await request.json()));`;
/** Responds with the version of `lib/ayes.ts`, and with the version that first saw this instance of Ayes. */
const INSTANCE_ROUTE = `import { getApp, version } from "../../../lib/ayes";
export async function PUT() {
  const seen = ((globalThis as any).seen ??= new WeakMap());
  const app = await getApp();
  if (!seen.has(app)) seen.set(app, version);
  return Response.json({ version, instance: seen.get(app) });
}`;

/** Copies the recipe, because Next.js writes into its folder. The copy stays below the folder that has the packages. */
function copyRecipe(extraRoute: string): string {
  const folder = temporaryFolder("scratch-");
  for (const name of ["app", "lib"]) cpSync(`nextjs/${name}`, join(folder, name), { recursive: true });
  cpSync("nextjs/next.config.mjs", join(folder, "recipe.config.mjs"));
  cpSync("runtimes/check.ts", join(folder, "lib/check.ts"));
  writeFileSync(join(folder, "next.config.mjs"), CONFIG);
  mkdirSync(join(folder, "app/orders/extra"));
  writeFileSync(join(folder, "app/orders/extra/route.ts"), extraRoute);
  return folder;
}

describe.skipIf(NO_POSTGRES)("Next.js", { timeout: 2 * TIMEOUT_MS }, () => {
  const createDatabase = usePostgres();

  test("a production build needs no database, and its route handler sends each job once", async () => {
    const folder = copyRecipe(CHECK_ROUTE);
    // With CI set, Next.js does not install packages that it misses.
    const unreachable = { CI: "1", OUTPUT: "standalone", DATABASE_URL: `postgres://localhost/none?host=${folder}` };
    expect(await run([...NEXT, "build"], unreachable, folder)).toMatchObject({ status: 0 });
    const database = await createDatabase(ORDERS);
    const env = { ...database.env, AYES_URL: await startCluster() };
    const { put, origin } = await startServer([...NEXT, "start", ...LOOPBACK], env, folder);

    await database.allowConnections(false);
    expect((await put("1", { item: "tea" }))[0], "the first call of join fails").toBe(500);
    await database.allowConnections(true);
    for (const orderId of ["1", "1", "2"]) expect(await put(orderId, { item: "tea" })).toEqual([200, { orderId }]);
    expect(await database.query("select id from orders order by id")).toEqual([{ id: "1" }, { id: "2" }]);
    await expect.poll(await startWorker(database), POLLING).toEqual(["1", "2"]);
    await checkDashboard(origin);

    for (const entry of ["join", "connect", "open"])
      expect(await put("extra", entry), entry).toEqual([200, "tea paid"]);

    // Outside the project, the standalone server finds only the files that the build has traced.
    const deployed = temporaryFolder();
    cpSync(join(folder, ".next/standalone"), deployed, { recursive: true, verbatimSymlinks: true });
    const [server = ""] = readdirSync(deployed, { recursive: true, encoding: "utf8" }).filter((path) =>
      path.endsWith(join(basename(folder), "server.js")),
    );
    const standalone = await startServer([process.execPath, server], { ...env, HOSTNAME: "127.0.0.1" }, deployed);
    expect(await standalone.put("extra", "open")).toEqual([200, "tea paid"]);
  });

  test("a hot reload keeps the instance", async () => {
    const folder = copyRecipe(INSTANCE_ROUTE);
    const library = join(folder, "lib/ayes.ts");
    appendFileSync(library, "export let version = 1;\n");
    const database = await createDatabase(ORDERS);
    const { put } = await startServer([...NEXT, "dev", ...LOOPBACK], { ...database.env, CI: "1" }, folder);
    expect(await put("extra", null)).toEqual([200, { version: 1, instance: 1 }]);
    appendFileSync(library, "version = 2;\n");
    await expect.poll(() => put("extra", null), POLLING).toEqual([200, { version: 2, instance: 1 }]);
    expect(await put("1", { item: "tea" })).toEqual([200, { orderId: "1" }]);
  });
});
