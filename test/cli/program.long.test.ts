/** The real program as a shell sees it: streams, exit codes, signals, and mistakes. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentUrl } from "../contract/ports.js";
import { contains, t } from "../tap.js";
import { CLOSED_URL, MAIN } from "./ayes.js";
import { repeater } from "./repeater.js";

const folder = mkdtempSync(join(tmpdir(), "ayes-program-"));
const children = new Set<ChildProcess>();
t.teardown(() => {
  for (const child of children) child.kill("SIGKILL");
  rmSync(folder, { recursive: true, force: true });
});

type Ran = { code: number | null; out: string; err: string };

function start(words: readonly string[], extra: Record<string, string> = {}): ChildProcess {
  // Loaders of the test runner are not for the program.
  const { NODE_OPTIONS: _options, AYES_URL: _url, ...env } = process.env;
  const child = spawn(process.execPath, [MAIN, ...words], {
    cwd: folder,
    env: { ...env, HOME: folder, AYES_URL: CLOSED_URL, ...extra },
  });
  children.add(child);
  child.once("exit", () => children.delete(child));
  return child;
}

async function ended(child: ChildProcess): Promise<Ran> {
  const ran: Ran = { code: null, out: "", err: "" };
  child.stdout?.on("data", (chunk) => {
    ran.out += chunk;
  });
  child.stderr?.on("data", (chunk) => {
    ran.err += chunk;
  });
  ran.code = await new Promise((resolve) => child.once("close", resolve));
  return ran;
}

function ayes(words: readonly string[], stdin = "", extra: Record<string, string> = {}): Promise<Ran> {
  const child = start(words, extra);
  child.stdin?.end(stdin);
  return ended(child);
}

/** Starts a server and resolves with its URL. */
async function up(...words: string[]): Promise<{ child: ChildProcess; url: string; output: () => string }> {
  const child = start(["up", "--port", "0", ...words]);
  let out = "";
  const url = await new Promise<string>((resolve, reject) => {
    child.once("exit", () => reject(new Error(`ended: ${out}`)));
    child.stdout?.on("data", (chunk) => {
      out += chunk;
      const found = /^ready (http:\/\/127\.0\.0\.1:\d+)\n/.exec(out)?.[1];
      if (found) resolve(found);
    });
  });
  return { child, url, output: () => out };
}

const NO_TRACE = /^\s+at .*:\d+:\d+/m;

t.test("a pipe into `ayes`: results only, and the exit code", async (t) => {
  const first = await ayes(["--replicas", "1"], "put a 1", { AYES_URL: "" });
  t.match(first, { code: 0, out: /^committed \w+\n$/, err: "" });
  t.ok(existsSync(join(folder, "ayes-data")));
  t.match(await ayes([], "get a"), { code: 2, out: /^$/, err: /URL from AYES_URL.*`ayes exec`.*--data ayes-data\n$/ });
  const local = (words: string[], input?: string) => ayes(words, input, { AYES_URL: "" });
  t.match(await local([], "get a; get a\nget nope\nget a\n"), {
    code: 1,
    out: "1\n1\n",
    err: 'not found: "nope"\n(skipped the rest of the input. To keep going after a failure, add --continue)\n',
  });
  t.match(await local(["--continue"], "get nope\nget a"), { code: 1, out: "1\n" });
  t.match(await local([], "gett a"), {
    code: 2,
    out: "",
    err: /stdin:1: error: unknown command "gett"\. Did you mean get\?/,
  });
  t.match(await local(["-e", "get a", "-e", "get a"]), { code: 0, out: "1\n1\n" });
  t.match(await local([], "crash n1"), { code: 0 });
  t.match(await local(["--json"], "get a; get nope"), { code: 1, out: /"value":1.*\n.*"found":false/ });
});

t.test("usage mistakes: exit code 2, the nearest word, no stack trace", async (t) => {
  const mistakes: [string[], RegExp][] = [
    [["gett", "a"], /unknown command "gett"\. Did you mean get\?/],
    [["stauts"], /Did you mean status\?/],
    [["hlep"], /Did you mean help\?/],
    [["restore", "a.ayes", "--data", "x"], /unknown option '--data'.*\nUsage: ayes restore .*<file> \[folder\]/],
    [["prepare"], /unknown command "prepare": `tx` runs both phases/],
    [["--url", CLOSED_URL, "status"], /unknown option "--url"\. Put it after the name of the command/],
    [["up", "--prot", "1"], /unknown option '--prot'\. Did you mean --port\?/],
    [["--chaoss"], /Did you mean --chaos\?/],
    [["get", "a", "--josn"], /unknown option --josn\. Did you mean --json\?/],
    [["put", "a"], /the value is missing \(usage: put KEY VALUE \[--ttl TIME\]\)/],
    [["up", "--replicas", "x"], /a whole number of at least 1/],
    [["up", "--hosts", "clouds"], /threads, processes/],
    [["exec"], /no statements to run/],
    [["run", "nowhere"], /cannot read the file "nowhere": no such file/],
    [["get", "a", "--url", "nowhere"], /invalid cluster URL "nowhere"/],
    [["jobs", "--url", "", "--schema", "ayes"], /the URL is empty\. .* does not read \.env/],
    [["jobs", "--url", "--schema", "ayes"], /the URL is empty/],
    [["migrate", "--url", "", "--schema", "ayes"], /the URL is empty/],
    [["bench", "--reads", "2"], /a number from 0 to 1/],
    [["completion", "csh"], /bash, zsh and fish/],
  ];
  const run = repeater(t, folder);
  for (const [words, message] of mistakes) {
    const ran = await run(words);
    t.match(ran, { code: 2, out: "", err: message }, words.join(" "));
    t.notMatch(ran.err, NO_TRACE);
  }
});

t.test("help and version", async (t) => {
  t.match(await ayes(["--version"]), { code: 0, out: /^\d+\.\d+\.\d+\n$/ });
  const run = repeater(t, folder);
  t.match(await run(["--help"]), { code: 0, out: /Common commands:\n +up / });
  for (const command of ["up", "repl", "exec", "run", "status", "bench", "put", "tx", "crash", "completion"]) {
    t.match(await run(["help", command]), { code: 0, out: /Examples\n {2}\$ / }, command);
  }
  for (const shell of ["bash", "zsh", "fish"])
    t.match(await run(["completion", shell]), { code: 0, out: /ayes.*bench/s });
});

const COMMANDS = `up participant coordinator config doctor token cert node repl exec run status watch cp backup restore export import compact top trace record replay debug tour bench folder simulate check torture
  verify explore compare-protocols compat grade put get scan del add write read rm ls stat mv tx start outcome jobs keys locks log crash room demo dashboard
  restart pause resume cut mend migrate delay repair validator ballots vote doubt step constraint completion help`;

t.test("every command is there", async (t) => {
  const { out } = await ayes(["help", "--all"]);
  const found = [...out.matchAll(/^ {2}([a-z-]+) {2,}/gm)].map(([, name]) => name).filter((name) => name?.[0] !== "-");
  t.same(found.sort(), COMMANDS.split(/\s+/).sort());
  t.notMatch(out, contains("Commands:"), "each has a group");
});

t.test("no cluster to talk to: exit code 3", async (t) => {
  const url = await silentUrl();
  const nobody = { AYES_URL: url };
  const ran = await ayes(["get", "a"], "", nobody);
  t.match(ran, { code: 3, out: "", err: /cannot connect to .*ayes up/ });
  t.notMatch(ran.err, NO_TRACE);
  const run = repeater(t, folder, nobody);
  t.match(await run(["exec", url, "get a"]), { code: 3, out: "" });
  t.match(await run(["status", url]), { code: 3, out: "" });
  t.match(await run(["bench", url, "--seconds", "1"]), { code: 3, out: "" });
  t.match(await ayes(["repl", url], "get a"), { code: 3, out: "" });
  const { err } = await run(["get", "a", "--json"]);
  t.match(JSON.parse(err), { error: { code: "no-cluster" } });
});

t.test("up, and every client command against it", async (t) => {
  const { child, url, output } = await up("--data", join(folder, "served"), "--chaos", "--replicas", "2");
  const there = { AYES_URL: url };
  const again = repeater(t, folder, there);
  const run = (words: string[], stdin?: string) => (stdin === undefined ? again(words) : ayes(words, stdin, there));
  t.match(await run(["put", "a", '{"x": 1}']), { code: 0, out: /^committed/ });
  t.match(await run(["get", "a", "--read", "committed", "--json"]), { code: 0, out: /"value":\{"x":1\}/ });
  t.match(await run(["add", "n", "-5"]), { code: 0 });
  t.match(await run(["get", "n", "--replica", "n2"]), { code: 0, out: "-5\n" });
  t.match(await run(["tx", "--id", "once", "put", "b", "1,", "check", "c", "absent"]), {
    code: 0,
    out: "committed once\n",
  });
  t.match(await run(["tx", "--id", "once", "put b 2"]), { code: 1, out: "aborted once id-reused\n" });
  t.match(await run(["outcome", "once"]), { code: 0, out: "committed once\n" });
  t.match(await run(["outcome", "never"]), { code: 1, out: "not-found never\n" });
  t.match(await run(["exec", url, "put b 5; get b"]), { code: 0, out: /\n5\n$/ });
  t.match(await run(["exec", "get zz; get b"]), { code: 1, out: "", err: /skipped the remaining statement on/ });
  t.match(await run(["exec", "--continue", "get zz; get b"]), { code: 1, out: "5\n" });
  writeFileSync(join(folder, "script"), "# numbers\nput d 1\nadd d 1\nget d\n");
  t.match(await run(["run", "script"]), { code: 0, out: /\n2\n$/ });
  t.match(await run(["run", url, "-"], "get d\n"), { code: 0, out: "2\n" });
  t.match(await run(["put", "e", "@-"], "from stdin"), { code: 0 });
  t.match(await run(["get", "e"]), { code: 0, out: "from stdin\n" });
  t.match(await run(["keys", "--limit", "2"]), { code: 0, out: "a\nb\n", err: /more/ });
  t.match(await run(["status"]), { code: 0, out: /^node\trole.*\nc1\tcoordinator.*\nn1\treplica/ });
  t.match(JSON.parse((await run(["status", url, "--json"])).out), {
    chaos: true,
    nodes: [{ id: "c1", state: "up" }, Object, Object],
  });
  t.match(await run(["log", "n1", "1"]), { code: 0, out: /^\{"kind":"concluded"/ });
  t.match(await run(["locks"]), { code: 0, out: "" });
  t.match(await run(["crash", "n1", "stay"]), { code: 0, out: /n1 crashed\. It stays down until you run: restart n1/ });
  t.match(await run(["put", "a", "2"]), { code: 1, out: /unavailable/, err: /n1/ });
  t.match(await run(["restart", "n1"]), { code: 0, out: "n1 is up\n" });
  t.match(await run(["put", "a", "2"]), { code: 0 });
  t.match(await run(["validator", "n1", "minimum", "accounts/*", "0"]), { code: 0, out: "n1: minimum accounts/* 0\n" });
  t.match(await run(["put", "accounts/a", "-1"]), {
    code: 1,
    out: /vetoed/,
    err: /n1 voted no: .*the value would be -1/,
  });
  t.match(JSON.parse((await run(["validator", "n1", "always", "--json"])).out), { validator: { rule: "always" } });
  t.match(await run(["constraint", "add", "accounts/", "--min", "-1"]), { code: 0, out: /^committed / });
  t.match(await run(["put", "accounts/ann", "-2"]), { code: 1, err: /min -1 on accounts\/: the value would be -2/ });
  t.match(await run(["constraint", "list"]), { code: 0, out: 'prefix\tconstraints\n"accounts/"\tmin -1\n' });
  t.same(JSON.parse((await run(["constraint", "list", "--json"])).out), { prefix: "accounts/", min: -1 });
  t.match(await run(["constraint", "remove", "accounts/", "--max"]), { code: 1, err: /no such constraint/ });
  t.match(await run(["constraint", "remove", "accounts/", "--min"]), { code: 0, out: /^committed / });
  t.match(await run(["validator", "c1", "always"]), { code: 2, err: /c1 is a coordinator and does not vote/ });
  t.match(await run(["log", "n9"]), { code: 2, err: /no node n9/ });
  writeFileSync(join(folder, ".ayesrc"), `url = ${url}\n`);
  t.match(await ayes(["get", "a"], "", { AYES_URL: "" }), { code: 0, out: "2\n" }, "the place is in a file");
  rmSync(join(folder, ".ayesrc"));
  t.match(await run(["put(a, 4)", "get(a)"]), { code: 0, out: /^committed \w+\n4\n$/ }, "brackets");
  t.match(await ayes(["up", "--data", join(folder, "served")]), { code: 3, err: /in use/ });
  const { port } = new URL(url);
  t.match(await ayes(["up", "--data", join(folder, "other"), "--port", port]), {
    code: 3,
    err: /port \d+ on .* is already in use/,
  });
  const stopping = ended(child);
  child.kill("SIGTERM");
  t.match(await stopping, { code: 0, err: /"event":"stopped".*\n$/ }, "its log ends in order");
  t.equal(output(), `ready ${url}\n`, "exactly one line on stdout");
  t.match(await run(["get", "a"]), { code: 3 });
});

t.test(
  "what cannot be written is an error",
  { skip: !existsSync("/dev/full") && "there is no /dev/full" },
  async (t) => {
    // Only a command that changes something leaves an outcome unknown.
    for (const [words, code] of [
      ["completion bash", 2],
      ["token add ann --role admin --data full", 4],
    ] as const) {
      const child = spawn("/bin/sh", ["-c", `"${process.execPath}" "${MAIN}" ${words} > /dev/full`], { cwd: folder });
      t.match(
        await ended(child),
        { code, err: /(^|\n)error: cannot write to standard output: ENOSPC[^\n]*\n$/ },
        words,
      );
    }
  },
);

t.test(
  "a server whose log cannot be written goes on",
  { skip: !existsSync("/dev/full") && "there is no /dev/full" },
  async (t) => {
    const words = `"${process.execPath}" "${MAIN}" up --data unlogged --replicas 1 --port 0 2> /dev/full`;
    const child = spawn("/bin/sh", ["-c", `exec ${words}`], { cwd: folder });
    children.add(child);
    const [ready] = await once(child.stdout, "data");
    const url = String(ready).trim().replace("ready ", "");
    t.match(await ayes(["put", "a", "1"], "", { AYES_URL: url }), { code: 0 });
    child.kill();
    t.equal((await ended(child)).code, 0);
  },
);

t.test("a reader that stops reading is no error", async (t) => {
  const child = start(["--help"]);
  child.stdout?.destroy();
  t.match(await ended(child), { code: 0, err: "" });
});

t.test("a script whose reader stops reading has failed, unless it is one statement", async (t) => {
  for (const [text, code] of [
    ["status", 0],
    ["status; put late 1", 4],
  ] as const) {
    const child = start(["--data", "unread", "--replicas", "1", "--execute", text]);
    child.stdout?.destroy();
    t.match(await ended(child), { code }, text);
  }
});
