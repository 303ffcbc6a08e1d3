/**
 * Keeps V8's compiled code of CommonJS files between the processes and threads of a run. Each node of a cluster would otherwise
 * compile the same megabyte again. The runner preloads this file on Node 20; later versions have a cache that the product uses itself.
 * The file is plain CommonJS, because `--import` would start the loader of ES modules in every thread.
 */

const { createHash, randomUUID } = require("node:crypto");
// Tests replace functions of `node:fs` to count or to fail calls, so the originals are kept here.
const { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } = require("node:fs");
const Module = require("node:module");
const { dirname, join, sep } = require("node:path");
const { fileURLToPath } = require("node:url");
const { cachedDataVersionTag } = require("node:v8");
const { Script } = require("node:vm");
const threads = require("node:worker_threads");

const DIST = join(__dirname, "..", "..", "dist");
/** A new bundle of the suite replaces this folder's parent, so outdated code does not pile up. */
const FOLDER = join(DIST, "suite", "code-cache");
const PRELOAD = `--require=${__filename}`;
/** A smaller file compiles faster than its cache is found. */
const MIN_LENGTH = 4000;
/** V8 compiles a function at its first call, so the code is saved after it has been used for a while. */
const SAVE_AFTER_MS = 2000;
/** Only Node's own loader can serve a dynamic import, including one that a library evaluates from a string. */
const DYNAMIC_IMPORT = /(?<![\w.{<])import\s*\(/;

/** The command imports only Node's modules and our dependencies on demand, so this file can import them in its place. */
const COMMAND = join(DIST, "bundled", "cli-main.cjs");

/** The scripts whose used code has not been saved yet. */
const unsaved = [];

function save(path, script) {
  try {
    mkdirSync(FOLDER, { recursive: true });
    // V8 trusts the content, so no reader may see a partial file.
    const partial = `${path}.${randomUUID()}`;
    writeFileSync(partial, script.createCachedData());
    renameSync(partial, path);
  } catch {
    // Some tests run as a user who may not write here. Another process saves the code instead.
  }
}

function saveUsedCode() {
  process.off("exit", saveUsedCode);
  // V8 marks the code with the present flags, and `tap.ts` changes them after the imports of a test have loaded.
  for (const { path, script, flags } of unsaved.splice(0)) if (flags === cachedDataVersionTag()) save(path, script);
}

function read(path) {
  return existsSync(path) ? readFileSync(path) : undefined;
}

/** Throws for a file that is not valid CommonJS. */
function scriptOf(code, filename) {
  // V8 compares only the length of the source, and refuses code that was compiled with other flags.
  const flags = cachedDataVersionTag();
  const path = join(FOLDER, `${createHash("sha1").update(filename).update(code).digest("hex")}-${flags}`);
  const used = read(`${path}-used`);
  const cachedData = used ?? read(path);
  const script = new Script(Module.wrap(code), { filename, cachedData });
  if (!cachedData) save(path, script);
  if ((!used || script.cachedDataRejected) && unsaved.push({ path: `${path}-used`, script, flags }) === 1) {
    setTimeout(saveUsedCode, SAVE_AFTER_MS).unref();
    process.on("exit", saveUsedCode);
  }
  return script;
}

function isOurProgram(program) {
  const path = String(program).startsWith("file:") ? fileURLToPath(program) : String(program);
  return path.startsWith(DIST + sep);
}

const compile = Module.prototype._compile;
Module.prototype._compile = function (code, filename, format) {
  let script;
  try {
    const text = filename === COMMAND ? code.replace(/^#!/, "//").replaceAll(/\bimport(?=\("\w)/g, "module.import") : code;
    if (text !== code) this.import = (name) => import(name);
    if (format !== "module" && text.length >= MIN_LENGTH && !DYNAMIC_IMPORT.test(text)) script = scriptOf(text, filename);
  } catch {
    // Node's loader reports the error, or loads the file as an ES module.
  }
  if (!script) return compile.call(this, code, filename, format);
  const wrapperArguments = [this.exports, Module.createRequire(filename), this, filename, dirname(filename)];
  return script.runInThisContext().apply(this.exports, wrapperArguments);
};

// The product starts its threads and processes without the flags of the application, so they get the preload here.
if (threads.isMainThread) {
  threads.Worker = class Worker extends threads.Worker {
    constructor(program, options) {
      const needsPreload = options?.execArgv && isOurProgram(program);
      super(program, needsPreload ? { ...options, execArgv: [PRELOAD, ...options.execArgv] } : options);
    }
  };
  const { prototype } = require("node:child_process").ChildProcess;
  const { spawn } = prototype;
  prototype.spawn = function (options) {
    // `ip netns exec NAME` comes before the programs of another machine.
    const start = options.args[0] === "ip" ? 4 : 0;
    const [command, ...words] = options.args.slice(start);
    const needsPreload = command === process.execPath && isOurProgram(words.find((word) => !word.startsWith("-")));
    return spawn.call(this, needsPreload ? { ...options, args: options.args.toSpliced(start + 1, 0, PRELOAD) } : options);
  };
  Module.syncBuiltinESMExports();
}
process.execArgv = process.execArgv.filter((flag) => flag !== PRELOAD);
