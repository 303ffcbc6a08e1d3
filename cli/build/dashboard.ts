/** Builds the dashboard and the page of the classroom into `dist/cli/dashboard-page`. */

import { fileURLToPath } from "node:url";
import { build } from "vite";

const SOURCE = new URL("../../../cli/dashboard/", import.meta.url);
const OUTPUT = new URL("../dashboard-page/", import.meta.url);
const BROWSERS = ["chrome123", "firefox120", "safari17.5"];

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
