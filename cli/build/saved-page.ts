/** Run, makes the page that `ayes trace --html` and the dashboard save: one file with its code and its styles. */

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const SOURCE = join(ROOT, "cli", "dashboard");
/** The dashboard fetches it from there. */
const FOLDER = join(ROOT, "dist", "cli", "dashboard-page", "assets");
const STYLES = ["page", "parts", "views", "picture", "player"];

const bundle = await rolldown({
  input: join(SOURCE, "saved", "main.tsx"),
  platform: "browser",
  // What it cannot resolve would fail in the browser only.
  onLog: (_level, { message }) => {
    throw new Error(message);
  },
});
const { output } = await bundle.generate({ format: "iife", minify: true });
const code = output[0].code.replace(/<\/script/g, "<\\/script");
const styles = STYLES.map((name) => readFileSync(join(SOURCE, "style", `${name}.css`), "utf8")).join("\n");
const page = readFileSync(join(SOURCE, "saved", "index.html"), "utf8")
  .replace("</head>", () => `  <style>\n${styles}</style>\n  </head>`)
  .replace("</body>", () => `  <script>${code}</script>\n  </body>`);
mkdirSync(FOLDER, { recursive: true });
writeFileSync(join(FOLDER, "saved.html"), page);
