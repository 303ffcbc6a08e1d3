/** What `npm publish` would send: what is needed and no more, with types and exports that resolve, and it works where it is unpacked. */

import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { types } from "node:util";
import { checkPackage, createPackageFromTarballData } from "@arethetypeswrong/core";
import { publint } from "publint";
import { VERSION } from "../../runtime/support/version.js";
import { linksIn, ROOT } from "../documents/pages.js";
import { t } from "../tap.js";
import { pack } from "./installed.js";

const folder = mkdtempSync(join(tmpdir(), "ayes-package-"));
t.teardown(() => rmSync(folder, { recursive: true, force: true }));

const { tarball, paths } = pack(folder);

t.test("only what runs, its types, and what tells of it", async (t) => {
  // These pages link to the source of the protocols, of the main interfaces and of each requirement.
  const linked = ["docs/concepts/design.md", "docs/start/scenarios.md"].flatMap((page) =>
    linksIn(page).map((target) => join(dirname(page), target)),
  );
  const others = paths.filter((path) => !linked.includes(path));
  const known =
    /^(package\.json|LICENSE|.*\.md|\.grafana\/(alerts\.yml|dashboard\.json)|docs\/pictures\/.*|cli\/commands\/grade\/.*|test\/examples\/.*\.ts|dist\/(bundled\/.*|cli\/dashboard-page\/.*|(actors|storage|runtime)\/.*\.d\.ts))$/;
  t.same(
    others.filter((path) => !known.test(path)),
    [],
  );
  t.same(
    others.filter((path) => /\.(map|tsx?|tsbuildinfo|test\.js)$/.test(path) && !/\.d\.ts$|^test\/examples/.test(path)),
    [],
  );
  t.notOk(paths.includes("dist/runtime/engines/engine.d.ts"), "internal modules have no declarations");
  for (const needed of [
    ".grafana/alerts.yml",
    ".grafana/dashboard.json",
    "dist/bundled/cli-main.cjs",
    "dist/bundled/licenses.txt",
    "dist/runtime/client.d.ts",
    "dist/cli/dashboard-page/index.html",
    "dist/bundled/runtime-nodes-hosts-thread-entry.cjs",
  ]) {
    t.ok(paths.includes(needed), needed);
  }
});

t.test("links of its pages lead to what is in it", async (t) => {
  const pages = paths.filter((path) => path.endsWith(".md"));
  t.ok(pages.includes("README.md"));
  const lost = pages.flatMap((page) => {
    const targets = linksIn(page).map((target) => join(dirname(page), target.replace(/#.*/, "")));
    return targets.filter((target) => !paths.some((path) => path === target || path.startsWith(`${target}/`)));
  });
  t.same(
    lost.filter((target) => !/^(\.|.*\/)$/.test(target)),
    [],
  );
});

t.test("npm runs nothing of it when it is installed, and gives its users what is tested here", async (t) => {
  const manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as Record<string, object>;
  // npm warns of `prepare` too when a package is installed from a file.
  for (const script of ["preinstall", "install", "postinstall", "prepare"]) t.notOk(script in (manifest.scripts ?? {}));
  t.notOk("overrides" in manifest, "they count here only");
});

/** A bundle without the lines that name lmdb's binaries for file tracers. Those lines never run. */
function codeOf(file: string): string {
  return readFileSync(file, "utf8").replaceAll(/try \{\s+require\("@lmdb\/[^"]+"\);\s+\} catch \{\}/g, "");
}

t.test("bundles require no ES module that has a default export, which would not be where they look", async (t) => {
  const bundled = join(ROOT, "dist", "bundled");
  const files = readdirSync(bundled, { withFileTypes: true }).filter((entry) => entry.isFile());
  const texts = files.map(({ name }) => codeOf(join(bundled, name)));
  const found = texts.flatMap((text) => [...text.matchAll(/require\("([^."][^"]*)"\)/g)].map(([, name = ""]) => name));
  const packages = [...new Set(found)].filter((name) => !isBuiltin(name));
  t.ok(packages.includes("msgpackr"));
  const load = createRequire(join(bundled, "any.cjs"));
  for (const name of packages) t.notOk(types.isModuleNamespaceObject(load(name)) && "default" in load(name), name);
});

t.test("bundles load no package that only a checkout has", async (t) => {
  const manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as Record<string, object>;
  const texts = paths.filter((path) => /^dist\/bundled\/.*js$/.test(path)).map((path) => codeOf(join(ROOT, path)));
  const found =
    texts.join("").match(/(?<=(?:\brequire\(|\bimport\(|^import (?:.* from )?)")(@[\w-]+\/)?[\w:-]+/gm) ?? [];
  const declared = { ...manifest.dependencies, ...manifest.peerDependencies };
  t.ok(found.length > 0);
  t.same(
    found.filter((name) => !isBuiltin(name) && !(name in declared)),
    [],
  );
});

t.test("exports and types resolve", async (t) => {
  const bytes = new Uint8Array(readFileSync(tarball));
  const { messages } = await publint({ pack: { tarball: bytes.buffer }, strict: true });
  t.same(messages, []);
  const found = await checkPackage(createPackageFromTarballData(bytes));
  const problems = found.types === false ? ["no types"] : found.problems.map(nameOf);
  t.same(problems, []);
});

function nameOf(problem: object & { kind: string }): string {
  return `${"resolutionKind" in problem ? problem.resolutionKind : ""} ${problem.kind}`;
}

const CONSUMER = `import { disk, open, s3, type Cluster } from "ayes";
const cluster: Cluster = await open({ temporary: true });
const { outcome } = await cluster.put("a", [1, "b"]);
const { value } = await cluster.get("a");
const { size } = await cluster.uploads("local", disk("uploads")).write((id) => id, "tea");
const remote = cluster.uploads("remote", s3({ send: async () => undefined }, { bucket: "shop" }));
const isMissing = await remote.write((id) => id, "").catch(({ message }) => message.includes("needs the package"));
await cluster.close();
console.log(outcome, JSON.stringify(value), size, isMissing);
`;

t.test("unpacked in another project it is typed, and runs", async (t) => {
  const modules = join(folder, "node_modules");
  mkdirSync(join(modules, "ayes"), { recursive: true });
  execFileSync("tar", ["-xzf", tarball, "-C", join(modules, "ayes"), "--strip-components", "1"]);
  // What it depends on is there, as after an installation. The AWS SDK is optional.
  for (const name of readdirSync(join(ROOT, "node_modules"))) {
    if (!name.startsWith(".") && name !== "ayes" && name !== "@aws-sdk")
      symlinkSync(join(ROOT, "node_modules", name), join(modules, name));
  }
  writeFileSync(join(folder, "package.json"), '{"type":"module"}');
  writeFileSync(join(folder, "consumer.ts"), CONSUMER);
  const options = [
    "--module",
    "nodenext",
    "--target",
    "es2023",
    "--strict",
    "--skipLibCheck",
    "false",
    "--types",
    "node",
  ];
  const tsc = join(ROOT, "node_modules", ".bin", "tsc");
  const inside = { cwd: folder, encoding: "utf8" } as const;
  writeFileSync(
    join(folder, "required.cts"),
    'import { open, type Cluster } from "ayes"; export const app: Promise<Cluster> = open({ temporary: true });',
  );
  t.equal(execFileSync(tsc, [...options, "consumer.ts", "required.cts"], inside), "");
  const bare = join(folder, "bare");
  mkdirSync(join(bare, "node_modules"), { recursive: true });
  cpSync(join(modules, "ayes"), join(bare, "node_modules", "ayes"), { recursive: true });
  writeFileSync(join(bare, "consumer.ts"), CONSUMER.replace(/^console.*/m, ""));
  const strict = ["--noEmit", "--lib", "es2022", ...options.slice(0, -2), "consumer.ts"];
  t.equal(execFileSync(tsc, strict, { ...inside, cwd: bare }), "", "also where nobody has the types of Node");
  t.equal(execFileSync(process.execPath, ["consumer.js"], inside), 'committed [1,"b"] 3 true\n');
  const main = join(modules, "ayes", "dist", "bundled", "cli-main.cjs");
  t.equal(execFileSync(process.execPath, [main, "--version"], inside), `${VERSION}\n`);
});
