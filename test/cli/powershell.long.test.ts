/** Text and paths survive Windows and its shell. `iconv` plays PowerShell, which decodes a pipe in the console's code page. */

import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { keyText, textKeyIn } from "../../cli/statements/key-words.js";
import { parse } from "../../cli/statements/parsing/parse.js";
import { participantContract } from "../../runtime/participants/contract/contract.js";
import { open, serve } from "../fixture.js";
import { skipOnWindows, skipWithout } from "../requirements.js";
import { sample } from "../sample.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { type Ended, runAyes } from "./ayes.js";

const withIconv = { skip: skipOnWindows("iconv") || skipWithout("iconv", spawnSync("iconv", ["-l"]).status === 0) };
const elsewhere = { skip: process.platform === "win32" && "the test is about other systems" };
const NAME = "Jörg 本 😀";
const folder = temporaryFolder(t);
const [source, target] = [
  await open({ temporary: true, replicas: 1, chaos: true }),
  await open({ temporary: true, replicas: 1 }),
];
const [from, to] = [await serve(source), await serve(target)];
t.teardown(() => Promise.all([from.close(), to.close(), source.close(), target.close()]));

// The text comes after the first transaction of an import.
await source.transact(Array.from({ length: 1000 }, (_, index) => ({ op: "put", key: `a/${index}`, value: index })));
await source.put("b", "plain");
const ayes = (...words: string[]): Promise<Ended> => runAyes(folder, [...words, "--url", from.url]);
/** An export as 0.11.0 writes it: with a sample, and without escapes. */
const unescaped = (text: string): string =>
  text.replace('"takenAt"', '"sample":"éü",$&').replace(/.+/g, (line) => JSON.stringify(JSON.parse(line)));
const plainExport = unescaped((await ayes("export")).out);
await source.put("name", NAME);
const asciiExport = (await ayes("export")).out;
const textExport = unescaped(asciiExport);

const preload = join(folder, "windows.mjs");
writeFileSync(preload, 'Object.defineProperty(process, "platform", { value: "win32" });');
const AS_WINDOWS = { NODE_OPTIONS: `--import=${pathToFileURL(preload)}` };
const asOnWindows = (...words: string[]): Promise<Ended> => runAyes(folder, [...words, "--url", from.url], AS_WINDOWS);

async function imported(
  content: string | Buffer,
  ...words: string[]
): Promise<Ended & { keys: number; name: unknown }> {
  await target.clear({ prefix: "a/" });
  await target.del("name");
  writeFileSync(join(folder, "input"), content);
  const ended = await runAyes(folder, ["import", "input", to.url, ...words]);
  const { value: name } = await target.get("name");
  return { ...ended, name, keys: (await target.scan({ prefix: "a/", limit: 1 })).entries.length };
}

/** `>` of PowerShell 7 saves UTF-8. */
function redirected(text: string, codePage: string): Buffer {
  const { stdout } = spawnSync("iconv", ["-c", "-f", codePage, "-t", "UTF-8"], { input: text, encoding: "utf8" });
  return Buffer.from(stdout.replaceAll("\n", "\r\n"));
}

/** The pipe of PowerShell 5.1 writes ASCII. */
const piped = (text: string): string => text.replace(/\P{ASCII}/gu, "?");
const GARBLED = { code: 2, keys: 0, err: /a shell has garbled .*PowerShell.*Export again.*Nothing was imported/s };

t.test("an export survives every shell", withIconv, async (t) => {
  t.notMatch(asciiExport, /\P{ASCII}/u);
  for (const content of [piped(asciiExport), redirected(asciiExport, "CP850")])
    t.match(await imported(content), { code: 0, name: NAME });
});

t.test("the garbled text of an old export is refused, and is not written", withIconv, async (t) => {
  for (const codePage of sample(["CP437", "CP850", "CP932", "CP936"])) {
    const text = textExport.replace(NAME, "Jörg");
    t.match(await imported(redirected(text, codePage)), GARBLED, codePage);
  }
  t.match(await imported(piped(textExport)), GARBLED, "question marks");
  const saved = Buffer.from(`\ufeff${plainExport}`, "utf16le");
  t.match(await imported(saved), { code: 2, keys: 0, err: /not UTF-8/ }, "`>` of PowerShell 5.1 saves UTF-16");
  const dropped = await imported(textExport.replace(/\P{ASCII}/gu, ""));
  t.match(dropped, GARBLED, "dropped letters");
  t.match(dropped.err, /on purpose, remove "sample"/);
  t.match(await imported(piped(textExport), "--skip", "5"), { code: 2, keys: 0, err: /garbled/ }, "with --skip");
});

t.test("an old export imports if no shell has harmed its data", withIconv, async (t) => {
  const whole = { code: 0, keys: 1, out: /^imported 1,?001 keys/ };
  t.match(await imported(redirected(plainExport, "CP850")), whole, "ASCII through a code page");
  t.match(await imported(piped(plainExport)), whole, "ASCII through a pipe");
  const forms = {
    edited: textExport.replace('"plain"', '"geändert?"'),
    "without a sample, as 0.8.0 writes it": textExport.replace(/,"sample":"[^"]*"/, ""),
    "with one letter replaced everywhere": textExport.replaceAll("ü", "ue"),
    "with decomposed accents in the sample": textExport.replace("éü", "éü".normalize("NFD")),
  };
  for (const [name, text] of Object.entries(forms)) {
    t.not(text, textExport);
    t.match(await imported(text), { code: 0 }, name);
    t.equal((await target.get("name")).value, NAME, name);
  }
});

t.test("--output writes a new file, which imports", async (t) => {
  t.match(await ayes("export", "--output", "all.jsonl"), { code: 0, out: /all\.jsonl: .* sha256 [0-9a-f]{64}\n$/ });
  const saved = readFileSync(join(folder, "all.jsonl"), "utf8");
  t.match(saved, /"value":"J\\u00f6rg /);
  t.match(await imported(saved), { code: 0, out: /^imported 1,?002 keys/ });
  t.equal((await target.get("name")).value, NAME);
  t.match(await ayes("export", "--output", "all.jsonl"), { code: 2, err: /already exists, so nothing was written/ });
  t.equal(readFileSync(join(folder, "all.jsonl"), "utf8"), saved);
  t.match(await ayes("export", "--csv", "name", "--output", "name.csv", "--quiet"), { code: 0, out: "" });
  t.equal(readFileSync(join(folder, "name.csv"), "utf8"), `\ufeffkey,value\nname,${NAME}\n`);
  const before = readdirSync(folder);
  t.match(await runAyes(folder, ["export", "--output", "lost.jsonl"]), { code: 3 }, "no server listens");
  t.match(await ayes("export", "--output", "no/such.jsonl"), { code: 2, err: /no such file or folder/ });
  t.same(readdirSync(folder), before, "a failed export leaves no file");
});

t.test("on Windows, JSON in a pipe is ASCII, and means the same", async (t) => {
  for (const words of [["export"], ["get", "name", "--json"], ["scan", "name", "--json"]]) {
    const { code, out } = await asOnWindows(...words);
    t.equal(code, 0);
    t.notMatch(out, /\P{ASCII}/u, words.join(" "));
    const lines = out.trim().split("\n");
    t.equal(lines.map((line) => JSON.parse(line)).find(({ key }) => key === "name").value, NAME, words.join(" "));
  }
  const { err } = await asOnWindows("put", "a", "@fehlt-ö", "--json");
  t.notMatch(err, /\P{ASCII}/u, "an error");
  t.match(JSON.stringify(JSON.parse(err)), /fehlt-ö/);
});

t.test("on other systems, JSON in a pipe stays readable", elsewhere, async (t) => {
  t.match((await ayes("get", "name", "--json")).out, /"value":"Jörg 本 😀"/);
});

t.test("on Windows, a key that was printed as JSON names the same key", async (t) => {
  t.intercept(process, "platform", { value: "win32" });
  for (const word of [keyText({ terminal: false, prefix: "" }, "ö\tü"), '"ö\\tü"']) t.equal(textKeyIn(word), "ö\tü");
});

t.test("on Windows, @FILE takes a path with backslashes", async (t) => {
  t.intercept(process, "platform", { value: "win32" });
  const bare = ["data\\price.json", "C:\\temp\\new.json", ".\\a", "..\\..\\_a", "\\\\server\\share\\a"];
  const spaced = "C:\\My Files (x86)\\new.json";
  const words = [...bare.map((path) => [`@${path}`, path]), [`@'${spaced}'`, spaced], [`@"${spaced}"`, spaced]];
  for (const [word, path] of words) {
    for (const line of [`put a ${word}`, `tx put a ${word}, put b 2`, `put(a, ${word})`, `put a ${word}; get a`]) {
      const [statement] = parse(line);
      t.ok(JSON.stringify(statement).includes(JSON.stringify({ file: path })), line);
      t.equal(statement?.ambiguity, undefined, line);
    }
  }
  t.match(JSON.stringify(parse("put a '@data\\price.json'")), /"literal":"@data\\\\price.json"/, "quoted text");
  t.match(JSON.stringify(parse("put a @two\\ words")), /"file":"two words"/, "an escaped space");
});

t.test("on other systems, such a word gets advice that reads the file", elsewhere, async (t) => {
  t.match(parse("put a @data\\price.json"), [{ ambiguity: /To read a file, write its path with forward slashes/ }]);
});

t.test("on Windows, what needs POSIX says so at once, and names WSL", async (t) => {
  for (const words of [["grade", "."], ["torture"]])
    t.match(await runAyes(folder, words, AS_WINDOWS), { code: 2, err: /Windows lacks.*WSL/s }, words.join(" "));
  t.intercept(process, "platform", { value: "win32" });
  for (const call of ["pause", "resume"] as const)
    await t.rejects(source[call]("n1"), { code: "invalid", message: /Windows lacks.*WSL/s });
  const names: string[] = [];
  participantContract((name) => names.push(name), { start: () => undefined } as never);
  t.match(
    names.filter((name) => name.includes("WSL")),
    [/^a paused owner .*skipped/],
  );
});
