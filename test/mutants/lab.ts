/** Makes a mutant out of a copy of the compiled code, lets the finder loose on it, and cleans up. */

import { spawn } from "node:child_process";
import {
  chmodSync,
  cpSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Hunt } from "./hunt.js";
import type { Mutant, Patch } from "./mutants.js";

/** The compiled code. Copies of it stand beside it, so that packages are found. */
const DIST = fileURLToPath(new URL("../../", import.meta.url));
const LAB = join(DIST, "..", "node_modules", ".cache", "ayes-mutants");
const PARTS = ["actors", "storage", "runtime", "cli", "test"];
/** The rest of a checkout. A script finds the program from its own real path, so it cannot be a link. */
const COPIED = ["package.json", "cli/compat/process", "cli/compat/stopall"];
const LINKED = ["docs", "test", "cli/commands", ".ci"];
const WORKLOAD = { seeds: 12, seconds: 20 };

/** Whether the mutant is found, by what, and after how many seeds. */
export async function examine(mutant: Mutant, seeds: number): Promise<Hunt> {
  const folder = join(LAB, mutant.name.replaceAll(/\W+/g, "-"));
  rmSync(folder, { recursive: true, force: true });
  try {
    if (mutant.needsCheckout) return await inCheckout(mutant, folder);
    plant(mutant, folder);
    if (mutant.workload) return await byWorkload(folder, Math.min(seeds, WORKLOAD.seeds), mutant.workload);
    return mutant.test
      ? await byTest(join(folder, mutant.test), mutant.only)
      : await bySimulator(folder, seeds, mutant);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** The run of each test in an unchanged copy. A test that fails there would find every mutant. */
const controls = new Map<string | undefined, Promise<Hunt>>();

async function inCheckout({ name, patches, test = "", only }: Mutant, folder: string): Promise<Hunt> {
  const [root, dist] = [join(DIST, ".."), join(folder, "dist")];
  for (const part of PARTS) linkCode(join(DIST, part), join(dist, part));
  for (const path of COPIED) cpSync(join(root, path), join(folder, path));
  for (const path of LINKED) symlinkSync(join(root, path), join(folder, path));
  // The scripts of `cli/compat` start the bundle, which must not hide the patched modules.
  mkdirSync(join(dist, "bundled"));
  writeFileSync(join(dist, "bundled/cli-main.cjs"), 'import("../cli/main.js");');
  const running = controls.get(only) ?? byTest(join(dist, test), only);
  controls.set(only, running);
  const control = await running;
  if (control.found) return { found: false, seeds: 0, by: `${control.by} also fails without the bug` };
  for (const patch of patches) apply(name, patch, join(dist, patch.file));
  return byTest(join(dist, test), only);
}

function plant({ name, patches, test }: Mutant, folder: string): void {
  for (const part of PARTS) linkCode(join(DIST, part), join(folder, part));
  // Where the conversations are for a test that is there.
  if (test) mirror(join(DIST, "..", "test", "golden"), join(LAB, "test", "golden"));
  // The program says its version.
  cpSync(join(DIST, "..", "package.json"), join(folder, "package.json"));
  for (const patch of patches) apply(name, patch, join(folder, patch.file));
}

/** Copies the folder over an earlier copy. A file that is no longer in it would fail for every mutant. */
function mirror(source: string, target: string): void {
  cpSync(source, target, { recursive: true });
  const files = new Set(readdirSync(source));
  for (const file of readdirSync(target)) if (!files.has(file)) rmSync(join(target, file), { force: true });
}

/** Links are made thirty times as fast as copies. What is to differ must be replaced, never written to. */
function linkCode(source: string, target: string): void {
  for (const file of readdirSync(source, { recursive: true, encoding: "utf8" })) {
    if (!file.endsWith(".js")) continue;
    const place = join(target, file);
    mkdirSync(dirname(place), { recursive: true });
    linkSync(join(source, file), place);
  }
}

function apply(name: string, patch: Patch, path: string): void {
  const text = patched(name, patch, readFileSync(path, "utf8"));
  rmSync(path);
  writeFileSync(path, text);
}

/** The text with the patch. One that no longer fits would test nothing, so it is an error. */
function patched(name: string, { find, put, file }: Patch, text: string): string {
  const parts = text.split(find);
  if (parts.length !== 2) throw new Error(`${name}: ${JSON.stringify(find)} is ${parts.length - 1} times in ${file}`);
  return parts.join(put);
}

/** Throws when a patch does not fit the code as it is now. */
export function checkFit({ name, patches }: Mutant): void {
  const texts = new Map<string, string>();
  for (const patch of patches) {
    const text = texts.get(patch.file) ?? readFileSync(join(DIST, patch.file), "utf8");
    texts.set(patch.file, patched(name, patch, text));
  }
}

async function bySimulator(
  folder: string,
  seeds: number,
  { protocol = "2pc", membership = "all", faults }: Mutant,
): Promise<Hunt> {
  const { output, code } = await run([
    join(folder, "test/mutants/hunt.js"),
    "--seeds",
    String(seeds),
    "--protocol",
    protocol,
    "--membership",
    membership,
    ...(faults ? ["--faults", faults] : []),
  ]);
  if (code !== 0) throw new Error(`the hunt failed: ${output}`);
  return JSON.parse(output.trim().split("\n").at(-1) ?? "") as Hunt;
}

async function byWorkload(
  folder: string,
  seeds: number,
  { rules, ...choice }: NonNullable<Mutant["workload"]>,
): Promise<Hunt> {
  // These modules look for database servers, which the other mutants do not need.
  const { SETUPS } = await import("../workload/driver/setups.js");
  const { runWorkload } = await import("../workload/driver/workload.js");
  const skipped = SETUPS[choice.setup].skip();
  if (skipped) return { found: false, seeds: 0, by: "", skipped };
  for (let seed = 1; seed <= seeds; seed += 1) {
    const { violations, file } = await runWorkload({ ...choice, seed, seconds: WORKLOAD.seconds, package: folder });
    rmSync(file, { force: true });
    const found = violations.find(({ rule }) => rules.includes(rule));
    if (found) return { found: true, seeds: seed, by: `${found.rule}: ${found.text}` };
  }
  return { found: false, seeds, by: "" };
}

async function byTest(file: string, only?: string): Promise<Hunt> {
  // A file that bails out skips its teardowns. Database servers run as other users, who must reach their folders.
  const temporary = mkdtempSync(join(tmpdir(), "ayes-"));
  chmodSync(temporary, 0o755);
  // The nodes of a killed server may still create files, and only this `rm` lists a folder again when it retries.
  const removeTemporary = () => rm(temporary, { recursive: true, force: true, maxRetries: 10 });
  const selection = only && { TAP_GREP: `/^${only.replaceAll(/\W/g, ".")}/` };
  const { output, code } = await run([file], { TMPDIR: temporary, ...selection }).finally(removeTemporary);
  if (/^ *not ok \d+ - timeout!/m.test(output))
    return { found: false, seeds: 0, by: `${basename(file)} has exceeded its time limit` };
  // The file ends at its first failure, so the last test that has begun is the one that failed.
  const begun = [...output.matchAll(/^(?:# Subtest:|not ok \d+ -) (.*?)( # .*)?$/gm)].at(-1)?.[1];
  // A subtest that runs concurrently with others prints only why it has bailed out.
  const failed = (/^ *not ok \d/m.test(output) ? begun : /^Bail out! (.+)/m.exec(output)?.[1]) ?? "";
  if (code !== 0 && failed === "") throw new Error(`${file} did not run: ${output}`);
  const skipped = /^ok \d+ - .* # SKIP (?!filter)(.+)$/m.exec(output)?.[1];
  return { found: code !== 0, seeds: 0, by: `${basename(file)}: ${failed}`, ...(code === 0 && skipped && { skipped }) };
}

function run(args: string[], extra = {}): Promise<{ output: string; code: number | null }> {
  const { NODE_OPTIONS: _, ...rest } = process.env;
  // A test that is slow on a busy machine has found nothing.
  const env = { ...rest, ...extra, TAP_TIMEOUT: "420", TAP_BAIL: "1" };
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, args, { env, stdio: ["ignore", "pipe", "pipe"] });
    let output = "";
    child.stdout.on("data", (chunk) => {
      output += chunk;
    });
    child.stderr.on("data", (chunk) => {
      output += chunk;
    });
    child.on("error", reject);
    child.on("close", (code) => resolve({ output, code }));
  });
}
