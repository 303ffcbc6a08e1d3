/** Commands behave in scripts as other Unix commands do: they find this folder's cluster, read pipes, and respect `--`. */

import { execFile } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { COMMAND_NAMES, describe } from "../../../cli/statements/parsing/grammar.js";
import { parseWords } from "../../../cli/statements/parsing/parse.js";
import { placeOf } from "../../../cli/terminal/place.js";
import { until } from "../../../cli/terminal/polling.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { newAuthority, serverCertificate } from "../../contract/certificates.js";
import { connect, open } from "../../fixture.js";
import { gateSample, sample } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { MAIN, startAyes } from "../ayes.js";

const UP = ["up", "--replicas", "1"];
const folder = temporaryFolder(t);
const scratch = temporaryFolder(t);
writeFileSync(join(folder, ".ayesrc"), "port = 0\n");
// Kubernetes sets these variables for a service named ayes.
const server = await startAyes(folder, [...UP, "--record", "recording"], {
  AYES_PORT: "tcp://127.0.0.1:1",
  AYES_SERVICE_HOST: "127.0.0.1",
});
t.teardown(server.kill);
const url = urlOf(server);
const app = await connect(url);
t.teardown(() => app.close());

process.env.HOME = scratch;
for (const name of ["AYES_URL", "AYES_DATA"]) delete process.env[name];
// No command below may fall back to the default port, where something else may listen.
if (placeIn(folder) !== url) {
  await server.kill();
  throw new Error("commands would not find the cluster of their folder");
}

function urlOf({ ready }: { ready: string }): string {
  return ready.trim().replace("ready ", "");
}

function placeIn(cwd: string): string {
  const before = process.cwd();
  process.chdir(cwd);
  try {
    return placeOf(undefined);
  } finally {
    process.chdir(before);
  }
}

/** Runs a line without any URL, and resolves with its exit code and all that it has printed. */
function bash(line: string): Promise<{ code: unknown; said: string }> {
  const env = { PATH: process.env.PATH, HOME: scratch, TMPDIR: scratch, NODE: process.execPath, MAIN };
  return new Promise((resolve) => {
    const words = ["--norc", "-c", `ayes() { "$NODE" "$MAIN" "$@"; }; ${line}`];
    const child = execFile("bash", words, { cwd: folder, env }, (error, out, err) =>
      resolve({ code: error?.code ?? 0, said: out + err }),
    );
    child.stdin?.end();
  });
}

t.test("commands without a URL reach the cluster of this folder", async (t) => {
  const lines = [
    "put here 1",
    "exec 'get here'",
    "status",
    "jobs",
    "trace",
    "export",
    "backup backup",
    "verify",
    "folder list",
  ];
  for (const line of lines) t.match(await bash(`ayes ${line}`), { code: 0 }, line);
  t.match(await app.get("here"), { value: 1 });
  t.ok((await bash("ayes -e status")).said.includes(`ayes repl ${url}`));
});

t.test("a server is found with its data in this folder, or deep below it", async (t) => {
  for (const data of [".", "var/lib/db"]) {
    const here = temporaryFolder(t);
    const started = await startAyes(here, [...UP, "--port", "0", "--data", data]);
    t.teardown(started.kill);
    t.equal(placeIn(here), urlOf(started), data);
    t.equal(placeIn(temporaryFolder(t)), "http://127.0.0.1:7411", "but not from another folder");
    await started.stop();
    t.equal(placeIn(here), "http://127.0.0.1:7411");
  }
});

t.test("only a running server counts, and a choice is refused", async (t) => {
  const other = temporaryFolder(t);
  mkdirSync(join(other, "ayes-data"));
  cpSync(join(folder, "ayes-data", "lock"), join(other, "ayes-data", "lock"));
  t.equal(placeIn(other), "http://127.0.0.1:7411", "a copied folder leads nowhere");
  const first = await startAyes(other, [...UP, "--port", "0", "--data", "first"]);
  t.teardown(first.kill);
  t.equal(placeIn(other), urlOf(first));
  const second = await startAyes(other, [...UP, "--port", "0", "--data", "second"]);
  t.teardown(second.kill);
  t.throws(() => placeIn(other), { message: /several clusters run in this folder/ });
  await first.kill();
  t.equal(placeIn(other), urlOf(second));
  writeFileSync(join(other, ".ayesrc"), "data = first\n");
  await using _embedded = await open({ data: join(other, "first") });
  t.throws(() => placeIn(other), { code: "no-cluster", message: /does not serve it/ });
  writeFileSync(join(other, ".ayesrc"), `url = ${url}\n`);
  t.equal(placeIn(other), url);
});

/** What writes the input, the command that reads it, and what that prints. `N` differs between the runs. */
const READERS: [string, string, RegExp][] = [
  ["echo get here", "run FILE", /^1/],
  ["echo get here", "run --clients 1 FILE", /:1/],
  ["echo put a 1", "--data own --replicas 1 -f FILE", /committed/],
  [`echo '{"key":"a","value":1}'`, "import FILE", /imported 1 key/],
  ["cat backup", "export FILE", /"key":"here"/],
  ["cat backup", "restore FILE --check", /is intact: 1 key/],
  ["cat backup", "restore FILE restored-N", /restored to/],
  ["head -n 5 recording", "replay FILE", /turns/],
  ["head -n 5 recording", "debug FILE", /n1/],
  ["echo nonsense", "check FILE", /line 1/],
  ["echo piped", "exec 'put v-N @'FILE'; get v-N'", /piped/],
  ["echo piped", "exec 'write w-N 'FILE'; read w-N'", /piped/],
  ["echo piped", "cp FILE ayes:c-N && ayes read c-N", /piped/],
  ["echo piped", "jobs send q-N @FILE && ayes jobs list q-N --json", /piped/],
  [`echo '{"type":"number"}'`, "constraint add s-N/ shape FILE", /committed/],
  ["echo retain = 77", "config --config FILE", /retain\s+77/],
  ["echo two words", "status --token-file FILE", /more than one word/],
  ["echo nonsense", "up --data tls --tls-cert .ayesrc --tls-key FILE", /PEM format/],
];

t.test("every command that reads a file reads a pipe and -", async (t) => {
  for (const [source, command, expected] of gateSample(sample(READERS), { stride: 3, outerStride: 2 })) {
    const lines = [
      `${source} | ayes ${command.replace("FILE", "-")}`,
      `ayes ${command.replace("FILE", `<(${source})`)}`,
    ];
    for (const [index, line] of lines.entries())
      t.match(await bash(line.replaceAll("-N", `-${index}`)), { said: expected }, line);
  }
  t.same(
    readdirSync(scratch).filter((name) => name.startsWith("ayes-")),
    [],
    "no copy of a backup is left",
  );
  const twice = await bash("echo replicas = 1 | ayes --data own --config - -e 'put a @-'");
  t.match(twice, { code: 2, said: /already read standard input/ });
});

t.test("an option waits for a slow writer of a non-blocking pipe", async (t) => {
  // Node makes the pipe non-blocking when it creates `process.stdin`.
  const node = '"$NODE" --import data:text/javascript,process.stdin "$MAIN"';
  t.match(await bash(`(echo -n retain; sleep 3; echo = 77) | ${node} config --config -`), { said: /retain\s+77/ });
});

t.test("a server that renews its certificate does not read a named pipe again", async (t) => {
  const { certificate, key } = await serverCertificate(["127.0.0.1"], await newAuthority("us"));
  writeFileSync(join(folder, "cert"), certificate);
  writeFileSync(join(folder, "key"), key);
  await bash("mkfifo fifo");
  const [secure] = await Promise.all([
    startAyes(folder, [...UP, "--data", "tls", "--tls-cert", "cert", "--tls-key", "fifo"]),
    bash("cat key > fifo"),
  ]);
  t.teardown(secure.kill);
  await bash("touch cert");
  await t.resolves(until("the files are read again", () => secure.log().includes("certificate-replaced")));
});

t.test("a word after -- means in every statement what an ordinary word means", async (t) => {
  const examples = COMMAND_NAMES.flatMap((name) => describe(name).examples).filter((line) => !line.includes("--"));
  const wrong: string[] = [];
  for (const [name = "", ...words] of examples.map((line) => line.split(" "))) {
    for (const index of words.keys()) {
      // The word after `shape` is always the name of a file.
      if (words[index - 1] === "shape") continue;
      const meaning = (word: string) =>
        tryOr(undefined, () => JSON.stringify(parseWords([name, "--", ...words.with(index, word)])));
      for (const word of ["@notes", "@-", "--limit", "-o", ">out", "[bot]", "{x", "NaN"]) {
        const [plain, found] = [meaning("plain")?.replaceAll("plain", word), meaning(word)];
        if (plain !== undefined && found !== plain)
          wrong.push(`${name} ${words.with(index, word).join(" ")}: ${found}`);
      }
    }
  }
  t.same(wrong, []);
});

t.test("commands pass -- on", async (t) => {
  writeFileSync(join(folder, "notes"), "a local file");
  await app.files.write("-o", "@notes");
  for (const line of [
    "put handle -- @notes && ayes check handle equals -- @notes && ayes get handle",
    "jobs send handles -- @notes && ayes jobs list handles --json",
    "read -- -o",
  ])
    t.match(await bash(`ayes ${line}`), { code: 0, said: /@notes/ }, line);
  t.match(await bash("ayes jobs list handles --limit 1 > /dev/null"), { said: /--offset 1/ }, "a full page says so");
});
