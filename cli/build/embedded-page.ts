/** Writes the built dashboard as a module. Bundlers copy no asset files, but they follow the import in `app.dashboard()`. */

import { readdirSync, readFileSync, writeFileSync } from "node:fs";

const FOLDER = new URL("../../cli/dashboard-page/", import.meta.url);

const names = ["index.html", ...readdirSync(new URL("assets", FOLDER)).map((name) => `assets/${name}`)];
// A file that is not text makes the build fail, instead of being served damaged.
const decoder = new TextDecoder("utf-8", { fatal: true });
const files = Object.fromEntries(names.map((name) => [name, decoder.decode(readFileSync(new URL(name, FOLDER)))]));
// It is CommonJS, because the bundled commands require it, and so does the library under Jest.
writeFileSync(new URL("embedded.cjs", FOLDER), `exports.FILES = ${JSON.stringify(files, undefined, 2)};\n`);
