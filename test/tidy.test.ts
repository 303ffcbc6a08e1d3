/** The style guide that runs: what the compiler cannot hold, this does. */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join, normalize } from "node:path/posix";
import { fileURLToPath } from "node:url";
import { SHORT_SUITE } from "./runner/selection.js";
import { contains, t } from "./tap.js";
import { filesBelow } from "./tree.js";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const FOLDERS = ["actors", "storage", "runtime", "cli", "test"] as const;
const TOP_LEVEL = [
  "package.json",
  "tsconfig.json",
  ...FOLDERS,
  "docs",
  "README.md",
  "package-lock.json",
  "LICENSE",
  "CHANGELOG.md",
];
/** A file imports from its own folder and from those before it. Loose files stand behind all of them. */
const ORDER: Readonly<Record<string, readonly string[]>> = {
  runtime: [
    "support",
    "api",
    "async",
    "encoding",
    "diagnostics",
    "validation",
    "network",
    "nodes",
    "participants",
    "engines",
    "cluster",
    "addons",
    "transactions",
    "server",
  ],
  cli: ["diagram", "terminal", "statements", "prove", "lab", "dashboard", "compat", "commands", "build"],
};
const CORE = /^(actors|storage|runtime\/(nodes|cluster|engines|participants))\//;
const LINES_MOST = 400;
const FUNCTION_LINES_MOST = 50;
const FILES_MOST = 25;

/** A package is the secret of these files. */
const SECRETS: Record<string, RegExp> = {
  lmdb: /^storage\/lmdb\/environment\.ts$/,
  comlink: /^runtime\/nodes\/control\.ts$/,
  msgpackr: /^(storage\/codec|runtime\/network\/frames)\.ts$/,
  "ajv/dist/2020.js": /^(runtime\/validation\/json-schema|test\/fuzz\/http-answers)\.ts$/,
  "fast-check": /^test\/(fuzz|differential)\//,
  "@aws-sdk/client-s3": /^(runtime\/addons\/uploads\/s3\.ts$|test\/)/,
  croner: /^runtime\/addons\/jobs\/schedule\.ts$/,
  ulid: /^runtime\/encoding\/ids\.ts$/,
  hono: /^(runtime\/server\/http\/|test\/bench\/http\/empty-app\.ts$)/,
  "@hono/node-server": /^(runtime\/server\/http\/|test\/bench\/http\/empty-app\.ts$)/,
  zod: /^test\//,
  piscina: /^cli\/prove\/(bench|simulation)\//,
  "prom-client": /^runtime\/diagnostics\/prometheus\.ts$/,
  "@opentelemetry/context-async-hooks": /^test\/.*\/span-keeper\.ts$/,
  "@opentelemetry/core": /^test\/.*\/span-keeper\.ts$/,
  "@opentelemetry/sdk-trace": /^test\/.*\/span-keeper\.ts$/,
  "@opentelemetry/api": /^(runtime\/(.*\/spans|diagnostics\/tracing)|test\/.*\/(spans\.test|span-keeper))\.ts$/,
  pino: /^cli\/terminal\/logger\.ts$/,
  "node-forge": /^cli\/commands\/cert\/authority\.ts$/,
  "fastest-levenshtein": /^runtime\/encoding\/text\/nearest\.ts$/,
  "mime-types": /^cli\/statements\/families\/files\/content-type\.ts$/,
  "@napi-rs/xattr": /^(runtime|test\/runtime)\/addons\/folders\//,
  commander: /^cli\//,
  "cli-progress": /^cli\//,
  "csv-parse/sync": /^cli\/commands\/csv\.ts$/,
  // Other tests import test/tap.ts, whose assertions are exact. The example shows a user's own test.
  tap: /^test\/(tap|examples\/tap\.test)\.ts$/,
  mysql2: /^test\//,
  "mysql2/promise": /^test\//,
  mariadb: /^test\//,
  selfsigned: /^test\//,
  preact: /^cli\/dashboard\//,
  "preact/hooks": /^cli\/dashboard\//,
  "@preact/signals": /^cli\/dashboard\//,
  uplot: /^cli\/dashboard\/parts\/plot\.tsx$/,
  rolldown: /^(test\/runner\/(library|bundle)\.ts$|cli\/build\/)/,
  vite: /^cli\/build\//,
  "playwright-core": /^test\/browser\//,
};

/** What the actors must not know. The compiler already keeps Node out. */
const IMPURE = /\b(Date|Math\.random|async|await|Promise|performance|setTimeout|setImmediate|console|process)\b/;

/** The exceptions cast to a generic type that the compiler cannot evaluate, or to a type of a library. */
const HIDDEN = /as unknown as (?!Shown<|Compact<|LibraryMetric|Pool\b)|\(\w+\.prototype[,)]/;

/** The assertions of tap that test/tap.ts does not make exact, and `ok` of a value that is always true. */
const LOOSE = /\bt\.(?:(?:has|notHas)(?:Strict)?|(?:match|notMatch)(?:Only|Strict)\w*|notSame)\(|\bt\.ok\(true\b/g;

/** What `test/fixture.ts` replaces: the product's ways to a client or a server, and a file's own deadlines and polling loop. */
const WITHOUT_FIXTURE = [
  /^import \{[^}]*\b(?:open|connect|join)\b[^}]*\} from "[./]+\/runtime\/client\.js"/gm,
  /^import \{[^}]*\bserve\b[^}]*\} from "[./]+\/runtime\/server\/http\/server\.js"/gm,
  /^ *const \{[^}]*\b(?:open|connect|join)\b[^}]*\} = await import\("[./]+\/runtime\/client\.js"\)/gm,
  /^import \{ poll\b.* from "[./]+\/runtime\/async\/polling\.js"/gm,
  /\bconst PATIENT\w*|\bfunction until\b/g,
];
/** A loop on one line that only pauses. */
const UNLIMITED_LOOP =
  /^ *while \((?!.*(?:inTime|now|uptime)\(\)).*\) await (?:sleep|passing|setImmediate|new Promise)\(.*/gm;

type Source = { path: string; text: string; imports: string[] };

/** Projects of users, which have packages of their own and stand in the guide word for word. */
const PROJECTS = "test/examples/projects/";

const sources = FOLDERS.flatMap((folder) => read(folder)).filter(({ path }) => !path.startsWith(PROJECTS));
const entries = new Set([
  "runtime/client.ts",
  "cli/main.ts",
  "test/runner/failing.ts",
  "cli/build/dashboard.ts",
  "cli/dashboard/main.tsx",
  "cli/dashboard/room/main.tsx",
  "cli/dashboard/saved/main.tsx",
  "runtime/nodes/hosts/thread-entry.ts",
  "runtime/nodes/hosts/process-entry.ts",
  "runtime/cluster/examiner/examiner-entry.ts",
  "test/package/types/payloads.ts",
  "test/package/types/generic.ts",
  "test/package/types/defaults.ts",
  "test/fuzz/fuzz.ts",
  "test/full-disk/run.ts",
  "test/formats/make.ts",
  "test/formats/jobs/make.ts",
  "test/golden/rewrite.ts",
  "test/bench/auto-repair.ts",
  "test/bench/bench.ts",
  "test/bench/hangs.ts",
  "test/bench/recovery/run.ts",
  "test/browser/keep-pictures.ts",
  "test/combinations/run.ts",
  "test/crash/backups/backup-kills.ts",
  "test/differential/run.ts",
  "test/runtime/engines/remote/bank.ts",
  "test/crash/files/file-kills.ts",
  "test/crash/folders/folder-kills.ts",
  "test/crash/participants/store-kills.ts",
  "test/crash/sagas/kills.ts",
  "test/crash/matrix/write-matrix.ts",
  "test/documents/write.ts",
  "test/machines/advice/run.ts",
  "test/machines/run.ts",
  "test/mutants/hunt.ts",
  "test/mutants/run.ts",
  "test/servers/versions.ts",
  "test/storm/run.ts",
  "test/runner/suite.ts",
  "test/runner/passes.ts",
  "test/workload/run.ts",
]);

t.test("the top level holds what it should and no more", async (t) => {
  const visible = readdirSync(ROOT).filter((name) => !name.startsWith(".") && !name.endsWith(".tgz"));
  const known = new Set([...TOP_LEVEL, "node_modules", "dist", "coverage", "ayes-data"]);
  t.same(
    visible.filter((name) => !known.has(name)),
    [],
  );
});

/** What is wrong, wherever it is: a statement for each of 350 files took longer to tell than to find out. */
function wrongs(find: (source: Source) => readonly string[], within = sources): string[] {
  return within.flatMap((source) => find(source).map((wrong) => `${source.path}: ${wrong}`));
}

t.test("imports point left", async (t) => {
  const rightOf = ({ path, imports }: Source) => {
    const place = FOLDERS.indexOf(folderOf(path));
    return imports.filter(
      (target) => target.startsWith(".") && FOLDERS.indexOf(folderOf(resolve(path, target))) > place,
    );
  };
  t.same(wrongs(rightOf), []);
});

t.test("folders of runtime and cli import only from those before them", async (t) => {
  const placeOf = (path: string) => {
    const [top = "", folder = "", ...rest] = path.split("/");
    return rest.length === 0 ? Number.POSITIVE_INFINITY : (ORDER[top]?.indexOf(folder) ?? 0);
  };
  const ordered = sources.filter(({ path }) => folderOf(path) in ORDER);
  const unknown = ({ path }: Source) => (placeOf(path) < 0 ? ["its folder has no place in the order"] : []);
  t.same(wrongs(unknown, ordered), []);
  const later = ({ path, imports }: Source) => {
    const own = imports.filter(
      (target) => target.startsWith(".") && folderOf(resolve(path, target)) === folderOf(path),
    );
    return own.filter((target) => placeOf(resolve(path, target)) > placeOf(path));
  };
  t.same(wrongs(later, ordered), []);
});

t.test("the core reaches no add-on, not even through a type or a loose file", async (t) => {
  const reached = new Set(sources.map(({ path }) => path).filter((path) => CORE.test(path)));
  const imports = new Map(sources.map(({ path, imports }) => [path, imports.map((target) => resolve(path, target))]));
  for (const path of reached) for (const target of imports.get(path) ?? []) reached.add(target);
  t.ok(reached.has("runtime/cluster/assembly.ts"));
  t.same(
    [...reached].filter((path) => path.startsWith("runtime/addons/")),
    [],
  );
});

t.test("folders that lie side by side import in no circle", async (t) => {
  const imported = new Map<string, Set<string>>();
  for (const { path, imports } of sources.filter(({ path }) => folderOf(path) !== "test")) {
    for (const target of imports.filter((target) => target.startsWith("."))) {
      const [own, other] = [path.split("/"), resolve(path, target).split("/")];
      const fork = own.findIndex((name, index) => name !== other[index]) + 1;
      // A file beside a folder may use it, and be used by it.
      if (fork >= own.length || fork >= other.length) continue;
      const from = own.slice(0, fork).join("/");
      imported.set(from, (imported.get(from) ?? new Set()).add(other.slice(0, fork).join("/")));
    }
  }
  const circles = [...imported.keys()].filter((folder) => {
    const reached = new Set(imported.get(folder));
    // A set that grows while it is walked through is walked to its new end.
    for (const next of reached) for (const further of imported.get(next) ?? []) reached.add(further);
    return reached.has(folder);
  });
  t.same(circles, []);
});

t.test("the actors are pure", async (t) => {
  const core = sources.filter(({ path }) => path.startsWith("actors/"));
  const foreign = ({ imports }: Source) => imports.filter((target) => !target.startsWith("."));
  t.same(wrongs(foreign, core), [], "it imports nothing but itself");
  const impure = ({ text }: Source) => {
    const lines = code(text).split("\n");
    return lines.filter((line) => IMPURE.test(line));
  };
  t.same(wrongs(impure, core), [], "it knows no clock, no chance and no promise");
});

t.test("protocols do not import each other", async (t) => {
  const protocolOf = (path: string) => /^actors\/([a-z]+-phase)\//.exec(path)?.[1];
  const others = ({ path, imports }: Source) =>
    imports.filter((target) => ![undefined, protocolOf(path)].includes(protocolOf(resolve(path, target))));
  const protocols = sources.filter(({ path }) => protocolOf(path));
  t.same(wrongs(others, protocols), []);
});

t.test("only the entry and the URLs import a database adapter", async (t) => {
  const adapterOf = (path: string) => /^runtime\/addons\/databases\/(postgres|mysql|sqlite)\//.exec(path)?.[1];
  const allowed = /^(test\/|runtime\/(client|addons\/databases\/urls)\.ts$)/;
  const foreign = ({ path, imports }: Source) =>
    imports.filter((target) => ![undefined, adapterOf(path)].includes(adapterOf(resolve(path, target))));
  const others = sources.filter(({ path }) => !allowed.test(path));
  t.same(wrongs(foreign, others), []);
});

t.test("a package is one place's secret", async (t) => {
  const foreign = ({ path, imports }: Source) => imports.filter((target) => !(SECRETS[target]?.test(path) ?? true));
  t.same(wrongs(foreign), []);
});

t.test("files say what they are, and stay small", async (t) => {
  const flaws = ({ path, text }: Source) => {
    const lines = text.split("\n");
    const first = lines[0]?.startsWith("#!") ? lines[1] : lines[0];
    const found: string[] = [];
    if (!first?.startsWith("/**")) found.push("does not open with a sentence");
    if (lines.length > LINES_MOST + 1)
      t.comment(`${path} has more than ${LINES_MOST} lines. Split it if it has two jobs.`);
    if (/util|helper|common|misc|manager|\bbase/.test(basename(path))) found.push("has a name that says nothing");
    if (path === "test/tidy.test.ts") return found; // It names what it forbids.
    if (/export default|as any\b|: any\b/.test(code(text))) found.push("has a default export or an any");
    if (/TODO|FIXME|XXX/.test(text)) found.push("is not finished");
    return found;
  };
  t.same(wrongs(flaws), []);
});

// A hard limit would push files into folders where they do not belong.
for (const folder of new Set(sources.map(({ path }) => dirname(path)))) {
  const count = sources.filter(({ path }) => dirname(path) === folder).length;
  if (count > FILES_MOST) t.comment(`CROWDED: ${folder} has ${count} modules, more than ${FILES_MOST}`);
}

t.test("each folder of tests for the source is named after a folder of the source", async (t) => {
  const folders = new Set(sources.map(({ path }) => /^test\/((?:actors|storage|runtime|cli)\b.*)\//.exec(path)?.[1]));
  t.same(
    [...folders].filter((folder) => folder !== undefined && !existsSync(join(ROOT, folder))),
    [],
  );
});

t.test("runtime neither casts through unknown nor changes a prototype", async (t) => {
  const runtime = sources.filter(({ path }) => folderOf(path) === "runtime");
  const lines = ({ text }: Source) => code(text).split("\n");
  const hidden = (source: Source) => lines(source).filter((line) => HIDDEN.test(line));
  t.same(wrongs(hidden, runtime), []);
});

t.test("functions stay small", async (t) => {
  const long = ({ text }: Source) => {
    const found = functions(text).filter(({ lines }) => lines > FUNCTION_LINES_MOST);
    return found.map(({ name, lines }) => `${name} has ${lines} lines, more than ${FUNCTION_LINES_MOST}`);
  };
  t.same(wrongs(long), []);
});

t.test("every file is used", async (t) => {
  const used = new Set(sources.flatMap(({ path, imports }) => imports.map((target) => resolve(path, target))));
  for (const { path, text } of sources) {
    for (const [, target] of text.matchAll(/new URL\("(\.[^"]+)\.js"/g)) used.add(resolve(path, `${target}.js`));
  }
  const dead = sources.filter(({ path }) => !used.has(path) && !entries.has(path) && !path.endsWith(".test.ts"));
  t.same(
    dead.map(({ path }) => path),
    [],
  );
});

t.test("help and most commands start without the store and without packages", async (t) => {
  const loaded = new Set(["cli/main.ts"]);
  for (const path of loaded) {
    const text = sources.find((source) => source.path === path)?.text ?? "";
    for (const [, target = ""] of text.matchAll(/^(?:import|export) (?!type )(?:[^"';]* from )?"([^"]+)"/gm))
      loaded.add(target.startsWith(".") ? resolve(path, target) : target);
  }
  t.ok(loaded.size > 50, "it follows imports");
  // The build copies the 4 kB of `fastest-levenshtein` into the bundles, so no package is loaded for it.
  const heavy = [...loaded].filter(
    (name) => !/^(actors|runtime|cli)\/|^node:|^(commander|fastest-levenshtein)$/.test(name),
  );
  t.same(heavy, [], "load them by `await import` in the function that needs them");
});

t.test("no test uses a loose assertion", async (t) => {
  const loose = ({ text }: Source) => code(text).match(LOOSE) ?? [];
  t.same(wrongs(loose), [], "use t.match or t.same, as test/README.md describes");
});

t.test("tests get their clusters, servers and joined databases from the fixture", async (t) => {
  // Benchmarks measure the product with its defaults.
  const tests = sources.filter(({ path }) => folderOf(path) === "test" && !/^test\/(bench\/|tidy\.)/.test(path));
  const bypasses = ({ text }: Source) => WITHOUT_FIXTURE.flatMap((pattern) => code(text).match(pattern) ?? []);
  t.same(wrongs(bypasses, tests), [], "use test/fixture.ts, as test/README.md describes");
});

t.test("no polling loop of a test runs without a limit", async (t) => {
  const tests = sources.filter(({ path }) => folderOf(path) === "test" && !/^test\/(bench\/|tidy\.)/.test(path));
  const loops = ({ text }: Source) => code(text).match(UNLIMITED_LOOP) ?? [];
  t.same(wrongs(loops, tests), [], "use until, or timeLimit from test/limits.ts");
});

t.test("the short suite has no long file, and reaches every source folder", async (t) => {
  const listed = sources.filter(({ path }) => SHORT_SUITE.includes(path));
  t.equal(listed.length, SHORT_SUITE.length, "every file in test/runner/short-suite.txt exists");
  t.notMatch(SHORT_SUITE.join("\n"), contains(".long."));
  const reached = listed.flatMap(({ path, imports }) => [
    path,
    ...imports.map((target) => `test/${resolve(path, target)}`),
  ]);
  const folders = Object.entries(ORDER).flatMap(([top, names]) => names.map((name) => `${top}/${name}`));
  const missed = ["actors", "storage", ...folders].filter(
    (folder) => !reached.some((path) => path.startsWith(`test/${folder}/`)),
  );
  t.same(missed, ["cli/dashboard"], "only a browser can run the dashboard, whose pages the short suite merely serves");
});

function read(folder: string): Source[] {
  return filesBelow(join(ROOT, folder))
    .filter((name) => /\.tsx?$/.test(name) && !name.endsWith(".d.ts"))
    .map((name) => {
      const text = readFileSync(join(ROOT, folder, name), "utf8");
      const imports = [...code(text).matchAll(/(?:from|import)\s*\(?"([^"]+)"/g)].map(([, target]) => target ?? "");
      return { path: join(folder, name), text, imports };
    });
}

function folderOf(path: string): (typeof FOLDERS)[number] {
  return path.split("/")[0] as (typeof FOLDERS)[number];
}

function resolve(path: string, target: string): string {
  const source = normalize(join(dirname(path), target)).replace(/\.js$/, ".ts");
  return existsSync(join(ROOT, source)) ? source : source.replace(/\.ts$/, ".tsx");
}

/** The text without comments. */
function code(text: string): string {
  return text.replaceAll(/\/\*[\s\S]*?\*\//g, "").replaceAll(/(^|\s)\/\/.*$/gm, "$1");
}

/** Functions and methods by the shape the formatter gives them: from their header to the brace of the same indent. */
function functions(text: string): { name: string; lines: number }[] {
  const lines = text.split("\n");
  return lines.flatMap((line, start) => {
    const header =
      /^(\s*)(?:export )?(?:(?:async )?function\*? (\w+)|(?:static |async |\*|get |set )*(#?\w+)\()(?=.*[{(]$)/.exec(
        line,
      );
    if (!header || /^\s*(if|for|while|switch|return|catch)\b/.test(line)) return [];
    const indent = header[1] ?? "";
    const end = lines.findIndex((other, index) => index > start && new RegExp(`^${indent}\\}`).test(other));
    return end < 0 ? [] : [{ name: header[2] ?? header[3] ?? "", lines: end - start + 1 }];
  });
}
