/** Options as flags, in the environment and in files: which one counts, where it came from, and mistakes with their place. */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { t } from "../../tap.js";
import { runAyes, startAyes } from "../ayes.js";

const folder = mkdtempSync(join(tmpdir(), "ayes-configuration-"));
const home = join(folder, "home");
mkdirSync(home);
t.teardown(() => rmSync(folder, { recursive: true, force: true }));
const env = { HOME: home };

type Row = { name: string; value: unknown; source: string };

async function effective(words: string[] = [], extra: Record<string, string> = {}): Promise<Map<string, Row>> {
  const { code, out, err } = await runAyes(folder, ["config", "--json", ...words], { ...env, ...extra });
  if (code !== 0) throw new Error(err);
  const rows = out.trim().split("\n");
  return new Map(rows.map((line) => JSON.parse(line) as Row).map((row) => [row.name, row]));
}

t.test("flag, variable, file of --config, .ayesrc here, .ayesrc at home, default", async (t) => {
  t.match((await effective()).get("port"), { value: 7411, source: "default" });
  writeFileSync(join(home, ".ayesrc"), "port = 1\nretain = 10\n");
  t.match((await effective()).get("port"), { value: 1, source: `${home}/.ayesrc:1` });
  writeFileSync(join(folder, ".ayesrc"), "# of this folder\n\nport = 2\nurl = http://127.0.0.1:2\n");
  const here = await effective();
  t.match(here.get("port"), { value: 2, source: /\.ayesrc:3$/ });
  t.match(here.get("retain"), { value: 10, source: `${home}/.ayesrc:2` }, "what is not said here may be said at home");
  writeFileSync(join(folder, "ayes.conf"), 'port = 3\nchaos = yes\ndata = "/var/my data"\n');
  const named = await effective(["--config", "ayes.conf"]);
  t.match(named.get("port"), { value: 3, source: "ayes.conf:1" });
  t.match(named.get("chaos"), { value: true, source: "ayes.conf:2" });
  t.match(named.get("data"), { value: "/var/my data" });
  t.match(named.get("retain"), { value: 50_000, source: "default" }, "a named file stands alone");
  const variables = { AYES_PORT: "4", AYES_CONFIG: "ayes.conf", AYES_TOKEN: "do not tell" };
  const surrounded = await effective([], variables);
  t.match(surrounded.get("port"), { value: 4, source: "AYES_PORT" });
  t.match(surrounded.get("chaos"), { value: true }, "the file itself may be named there");
  t.match(surrounded.get("token"), { value: "(hidden)", source: "AYES_TOKEN" });
  t.match((await effective(["--port", "5"], variables)).get("port"), { value: 5, source: "--port" });
});

t.test("a comment behind a value, quotes, and files as other systems save them", async (t) => {
  const text = "# all of it\ndata = /srv/ayes   # the big disk\nport = 7500 # free\nhost = 'localhost' # here\n";
  const forms: Record<string, string | Buffer> = {
    Unix: text,
    Windows: `\ufeff${text.replaceAll("\n", "\r\n")}`,
    "old Mac": text.replaceAll("\n", "\r"),
  };
  for (const [name, content] of Object.entries(forms)) {
    writeFileSync(join(folder, "commented.conf"), content);
    const found = await effective(["--config", "commented.conf"]);
    t.match(found.get("data"), { value: "/srv/ayes", source: "commented.conf:2" }, name);
    t.match(found.get("port"), { value: 7500 }, name);
    t.match(found.get("host"), { value: "localhost" }, name);
  }
  writeFileSync(join(folder, "sharp.conf"), 'data = "my # disk"\nhost = a#b\n');
  const sharp = await effective(["--config", "sharp.conf"]);
  t.match(sharp.get("data"), { value: "my # disk" });
  t.match(sharp.get("host"), { value: "a#b" });
});

t.test("a folder that is named like a value with its comment is not given up in silence", async (t) => {
  mkdirSync(join(folder, "disk # the big one"));
  writeFileSync(join(folder, "two.conf"), "data = disk # the big one\n");
  const words = ["config", "--config", "two.conf"];
  const says =
    /two\.conf:1: data is ambiguous: .* "disk" followed by a comment, or the existing path "disk # the big one"/;
  t.match(await runAyes(folder, words, env), { code: 2, err: says });
  writeFileSync(join(folder, "two.conf"), 'data = "disk # the big one"\n');
  t.match((await effective(["--config", "two.conf"])).get("data"), { value: "disk # the big one" });
});

t.test("mistakes name their place, and nothing is opened", async (t) => {
  const latin = Buffer.from("port = 1\n# M\xfcller\n", "latin1");
  const mistakes: [string | Buffer, Record<string, string>, RegExp][] = [
    [latin, {}, /wrong\.conf:2: the input is not UTF-8\. Save it as UTF-8/],
    [Buffer.from("\ufeffport = 1\n", "utf16le"), {}, /wrong\.conf:1: the input is not UTF-8/],
    ["port = # none", {}, /wrong\.conf:1: port has no value/],
    ["port =", {}, /wrong\.conf:1: port has no value/],
    ["", { AYES_PORT: "x" }, /AYES_PORT: invalid value "x" for port\. Expected a port from 0 to 65535/],
    ["replicas = 2\nhosts = clouds", {}, /wrong\.conf:2: invalid value "clouds" for hosts\. .*threads, processes/],
    ["chaos = perhaps", {}, /wrong\.conf:1: invalid value "perhaps" for chaos\. Expected true or false/],
    ["prot = 1", {}, /wrong\.conf:1: unknown option "prot"\. Did you mean port\?/],
    ["port 1", {}, /wrong\.conf:1: expected a line of the form `name = value`/],
    ["", { AYES_CONFIG: "nowhere.conf" }, /cannot read the configuration file "nowhere\.conf": no such file/],
  ];
  for (const [text, extra, message] of mistakes) {
    writeFileSync(join(folder, "wrong.conf"), text);
    const words = ["up", "--data", join(folder, "never"), ...(text ? ["--config", "wrong.conf"] : [])];
    t.match(await runAyes(folder, words, { ...env, ...extra }), { code: 2, out: "", err: message });
  }
  t.match(await runAyes(folder, ["get", "a"], { ...env, AYES_URL: "there" }), {
    code: 2,
    err: /AYES_URL: invalid cluster URL/,
  });
});

t.test("a cluster is opened as files and variables say", async (t) => {
  writeFileSync(join(folder, "small.conf"), "replicas = 1\nport = 0\ndata = small\n");
  const { ready, stop } = await startAyes(folder, ["up", "--json"], { ...env, AYES_CONFIG: "small.conf" });
  t.match(JSON.parse(ready), { ready: /^http:\/\/127\.0\.0\.1:\d+$/ });
  const { ready: url } = JSON.parse(ready) as { ready: string };
  const { out } = await runAyes(folder, ["status", "--json"], { ...env, AYES_URL: url });
  t.match(JSON.parse(out), { data: join(folder, "small"), nodes: [{ id: "c1" }, { id: "n1" }] });
  t.equal(await stop(), 0);
  // `ayes` opens the same one, unless a file names a URL too.
  const put = () => runAyes(folder, ["-e", "put a 1"], { ...env, AYES_URL: "", AYES_CONFIG: "small.conf" });
  t.match(await put(), { code: 2, err: /would not go to the URL from .*ayesrc/ });
  for (const place of [folder, home]) rmSync(join(place, ".ayesrc"), { force: true });
  t.match(await put(), { code: 0 });
});
