/** Builds the dashboard and the page of the classroom into `dist/cli/dashboard-page`, unless their sources are unchanged. */

import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { pagesDigest } from "./page-sources.js";

const ROOT = new URL("../../../", import.meta.url);
const SOURCE = new URL("cli/dashboard/", ROOT);
const OUTPUT = new URL("../dashboard-page/", import.meta.url);
/** The digest of the last complete build. It is outside the output folder, which is published. */
const BUILT_FROM = new URL("dist/.build/pages-digest", ROOT);
const BROWSERS = ["chrome123", "firefox120", "safari17.5"];

const digest = pagesDigest(ROOT);
const isCurrent = existsSync(OUTPUT) && existsSync(BUILT_FROM) && readFileSync(BUILT_FROM, "utf8") === digest;
if (!isCurrent) {
  rmSync(fileURLToPath(BUILT_FROM), { force: true });
  await buildPages();
  writeFileSync(BUILT_FROM, digest);
}

async function buildPages(): Promise<void> {
  const { build } = await import("vite");
  // The order matters: the first page empties the whole output folder, and the embedded page includes the saved page.
  for (const page of [".", "room"]) {
    await build({
      root: fileURLToPath(new URL(page, SOURCE)),
      base: "./",
      logLevel: "warn",
      build: { outDir: fileURLToPath(new URL(page, OUTPUT)), emptyOutDir: true, target: BROWSERS },
    });
  }
  await import("./saved-page.js");
  await import("./embedded-page.js");
}
