/** Finds PGlite for the demonstration, and fetches it by npm where it is not installed. */

import { execFile } from "node:child_process";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { Problem } from "../../terminal/problem.js";

const PACKAGE = "@electric-sql/pglite";

/** What the demonstration uses of it. */
export type Pglite = {
  exec(text: string): Promise<{ rows: Record<string, unknown>[] }[]>;
  transaction(work: (tx: Tx) => Promise<void>): Promise<unknown>;
  close(): Promise<void>;
};
export type Tx = Pick<Pglite, "exec"> & { query(text: string, values: readonly unknown[]): Promise<unknown> };

type Module = { PGlite: { new (folder: string, options: object): Pglite; defaultStartParams: readonly string[] } };

/** Opens the database in a folder. `place` holds the package if it was fetched. */
export async function openPglite(folder: string, place: string): Promise<Pglite> {
  const { PGlite } = await load(place);
  const startParams = [...PGlite.defaultStartParams, "-c", "max_prepared_transactions=10"];
  return new PGlite(folder, { startParams });
}

/** Fetches the package into `place`, unless the program finds it. Returns whether it did. */
export async function fetchIfMissing(place: string, say: (text: string) => void): Promise<void> {
  if (await load(place).catch(() => undefined)) return;
  say(`downloading ${PACKAGE} (an embedded PostgreSQL) with npm\n`);
  const npm = process.platform === "win32" ? "npm.cmd" : "npm";
  const words = ["install", "--prefix", place, "--no-audit", "--no-fund", "--silent", PACKAGE];
  await promisify(execFile)(npm, words, { shell: process.platform === "win32" }).catch((error: Error) => {
    throw new Problem(
      `cannot download ${PACKAGE}: ${error.message.trim()}. Run \`npm install ${PACKAGE}\` where ayes is ` +
        "installed, and try again",
    );
  });
}

async function load(place: string): Promise<Module> {
  const name: string = PACKAGE;
  const fetched = pathToFileURL(join(place, "node_modules", PACKAGE, "dist", "index.js")).href;
  return (await import(name).catch(() => import(fetched))) as Module;
}
