/**
 * Lets `npx tap` run a TypeScript file: `.taprc` preloads this file, which runs the compiled test in its place. The loader of tap
 * does not work with TypeScript 7, and the product's threads need compiled code anyway. As the script `before`, this file builds.
 */

const { spawnSync } = require("node:child_process");
const { join, relative } = require("node:path");

const ROOT = join(__dirname, "..", "..");
const [, file, ...words] = process.argv;
const { NODE_OPTIONS: _loaders, ...env } = process.env;

if (file === __filename) {
  // The runner builds before it lists its files.
  const { status, stdout, stderr } = spawnSync("npm test --silent -- --list", { cwd: ROOT, env, shell: true });
  if (status !== 0) console.error(`${stdout}${stderr}`);
  process.exit(status ?? 1);
}
const compiled = file.endsWith(".ts") ? join(ROOT, "dist", relative(ROOT, file)).replace(/ts$/, "js") : file;
process.exit(spawnSync(process.execPath, ["--enable-source-maps", compiled, ...words], { env, stdio: "inherit" }).status ?? 1);
