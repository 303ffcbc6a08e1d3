/** Does what the pages say about a service and its backups: as root, for another user, with the environments of systemd and cron. */

import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../cli/terminal/polling.js";
import { freePorts } from "../contract/ports.js";
import { installAt } from "../package/installed.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { commandsIn } from "./console.js";
import { textOf } from "./pages.js";

const USER = "nobody";
/** What a program gets from them, and nothing else. */
const SYSTEMD = { PATH: "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin", LANG: "C.UTF-8" };
const CRON = { PATH: "/usr/bin:/bin", SHELL: "/bin/sh", HOME: "/", LOGNAME: USER };

const folder = temporaryFolder(t);
const port = String((await freePorts(1))[0]);

/** A page whose paths lie in this folder, and whose user exists. */
function page(name: string): string {
  return textOf(`docs/operations/${name}.md`)
    .replaceAll("7411", port)
    .replaceAll("/usr/local/bin", `${folder}/usr/bin`)
    .replaceAll(/\/(?:etc|var)\/(?=ayes|backups|systemd|lib|cron)/g, (path) => folder + path)
    .replaceAll(/(--owner |-u |User=|\* )ayes\b/g, `$1${USER}`)
    .replace(/^useradd .*\n/m, "");
}

const [operations, keeping] = [page("server"), page("backup")];

function marked(text: string, name: string): string {
  return new RegExp(`<!-- ${name} -->\\s+\`\`\`sh\\n(.*?)\`\`\``, "s").exec(text)?.[1] ?? "";
}

/** What a file of settings says behind this. */
function fieldOf(path: string, field: string): string {
  return new RegExp(`^${field}(.*)$`, "m").exec(readFileSync(join(folder, path), "utf8"))?.[1] ?? "";
}

function asRoot(commands: string): string {
  const env = { PATH: `${folder}/usr/bin:${process.env.PATH}`, npm_config_prefix: `${folder}/usr`, HOME: folder };
  const { status, stderr } = spawnSync("bash", ["-e", "-c", commands], { cwd: folder, env, encoding: "utf8" });
  return `${status} ${stderr}`;
}

/** Whether another user can do anything here at all: not with a Node in the home of root. */
function canOthersRun(): boolean {
  return process.getuid?.() === 0 && spawnSync("runuser", ["-u", USER, process.execPath, "--version"]).status === 0;
}

/** The numbers of a user, as options for a program that shall be his. */
function as(user: string): { uid: number; gid: number } {
  const numberOf = (option: string) => Number(spawnSync("id", [option, user], { encoding: "utf8" }).stdout);
  return { uid: numberOf("-u"), gid: numberOf("-g") };
}

/** What it prints and writes to its log. */
function told(server: ChildProcess): { out: string; log: string } {
  const said = { out: "", log: "" };
  server.stdout?.on("data", (chunk) => {
    said.out += chunk;
  });
  server.stderr?.on("data", (chunk) => {
    said.log += chunk;
  });
  return said;
}

const unless = canOthersRun() ? {} : { skip: "needs root, runuser, and a Node that others may run" };

t.test("a service of another user, and its backup of every night", unless, async (t) => {
  chmodSync(folder, 0o755);
  installAt(join(folder, "usr"));
  for (const path of ["etc/systemd/system", "etc/cron.d", "var/lib", "var/backups"]) {
    mkdirSync(join(folder, path), { recursive: true });
  }
  const typed = commandsIn(operations).map(({ command }) => command);
  const files = typed.filter((command) => /^(ayes cert|cp certs|cat > ayes.conf)/.test(command));
  t.equal(asRoot(files.join("\n")), "0 ");
  t.match(asRoot(marked(operations, "service")), /^0 warning: \S+ has no cluster yet\..*\n$/, "the service is there");

  const unit = "etc/systemd/system/ayes.service";
  const [program = "", ...words] = fieldOf(unit, "ExecStart=").split(" ");
  const cwd = fieldOf(unit, "WorkingDirectory=");
  const server = spawn(program, words, { cwd, env: SYSTEMD, ...as(fieldOf(unit, "User=")) });
  t.teardown(() => server.kill("SIGKILL"));
  const said = told(server);
  await until("it serves", () => said.out !== "" || server.exitCode !== null);
  t.equal(said.out, `ready https://127.0.0.1:${port}\n`, said.log);

  writeFileSync(join(folder, "usr/bin/ayes-nightly"), marked(keeping, "nightly"));
  t.equal(asRoot(marked(keeping, "nightly setup")), "0 ");
  const other = `ayes token add other --role reader --data ${folder}/var/lib/ayes --quiet > other.token`;
  t.equal(asRoot(other), "0 ", "root may forget whose service it is");
  const [user = "", script = ""] = fieldOf("etc/cron.d/ayes", "30 2 \\* \\* \\* ").split(" ");
  const night = spawnSync("/bin/sh", ["-c", script], { cwd: "/", env: CRON, ...as(user) });
  t.same([night.status, `${night.stdout}${night.stderr}`], [0, ""], "cron has nothing to send by mail");
  t.match(readdirSync(join(folder, "var/backups/ayes")), [/^\d{4}-\d\d-\d\d-\d{4}\.ayes$/]);

  const ended = once(server, "exit");
  server.kill("SIGTERM");
  t.same(await ended, [0, null]);
  const lines = said.log.trimEnd().split("\n");
  const events = lines.map((line) => JSON.parse(line) as { level: string; event: string });
  t.same(
    events.filter(({ level }) => level !== "info"),
    [],
  );
  t.equal(events.at(-1)?.event, "stopped");
});
