/** Comments, blank lines, last semicolons and Windows line ends change no script, and a clean script means what it meant in the last release. */

import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { pathToFileURL } from "node:url";
import { isDeepStrictEqual } from "node:util";
import { Random } from "../../../cli/prove/simulation/random.js";
import { refusalOf } from "../../../cli/statements/doubts.js";
import { pieces } from "../../../cli/statements/parsing/pieces.js";
import type { Statement } from "../../../cli/statements/statement.js";
import { NO_HISTORY, releasedPackage } from "../../runtime/released.js";
import { gateSample, rounds, seeds } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { MAIN } from "../ayes.js";
import { generateScript, type Script } from "./script-generator.js";

const folder = temporaryFolder(t);
/** Transaction ids, times, and fields that depend on them. */
const VARYING = /\b[0-9A-Z]{26}\b|\b\d{13}\b|(?<="(position|version)":")[^"]*|(?<="waited":)\w+/g;

/** The statements of a script without their warnings. Throws its first error. */
async function meaningOf(text: string, cut: typeof pieces = pieces): Promise<object[]> {
  const found: object[] = [];
  for await (const piece of cut(Readable.from([text]))) {
    if (piece.problem) throw new Error(`${piece.problem.message} in ${JSON.stringify(piece.text)}`);
    for (const statement of piece.statements) {
      // The last release has `runsAs`, and applies the default limits of `keys` and `ls` when it parses.
      const { ambiguity: _, question: __, runsAs: ___, ...meaning } = statement as Statement & { runsAs?: string };
      const limit = ({ keys: 100, ls: 1000 } as Record<string, number>)[meaning.kind];
      found.push(limit ? { limit, ...meaning } : meaning);
    }
  }
  return found;
}

/** Runs a script on a new cluster. The results omit what differs between runs. */
async function run(main: string, name: string, script: string): Promise<{ code: unknown; results: string[] }> {
  writeFileSync(join(folder, `${name}.txt`), script);
  const words = [main, "--data", name, "--replicas", "1", "--json", "--continue", "--file", `${name}.txt`];
  const options = { cwd: folder, env: { HOME: folder }, maxBuffer: 2 ** 28 };
  return new Promise((resolve) => {
    execFile(process.execPath, words, options, (error, out) => {
      // The last release shows the content of a file in `commit` as if it were bytes inside of a value.
      const results = out.replace(VARYING, "0").replaceAll('"content":{"ayes:bytes"', '"content":{"bytes"').trimEnd();
      resolve({ code: error?.code ?? 0, results: results.split("\n") });
    });
  });
}

t.test(
  "noise changes no statement, and the last release parses the clean scripts alike",
  { skip: NO_HISTORY },
  async (t) => {
    const module = join(await releasedPackage(), "dist/cli/statements/parsing/pieces.js");
    const old = (await import(pathToFileURL(module).href)) as { pieces: typeof pieces };
    const differing: object[] = [];
    let statements = 0;
    for (const seed of seeds(rounds(500, 10_000))) {
      const { clean, noisy } = generateScript(new Random(seed), false);
      const meaning = await meaningOf(clean);
      statements += meaning.length;
      const others = [await meaningOf(noisy), await meaningOf(clean, old.pieces)];
      if (!others.every((other) => isDeepStrictEqual(other, meaning))) differing.push({ seed, clean, noisy });
    }
    t.same(differing.slice(0, 3), []);
    t.ok(statements > 2000, `${statements} statements`);
  },
);

t.test(
  "the noisy scripts and the last release give the results of the clean scripts",
  { skip: NO_HISTORY },
  async (t) => {
    const scripts: Script[] = [];
    for (const seed of gateSample(seeds(rounds(40, 600)), { stride: 3 })) {
      const script = generateScript(new Random(seed), true);
      // The last release runs an ambiguous write.
      let refusal: unknown;
      for await (const { statements = [] } of pieces(Readable.from([script.clean])))
        refusal ??= await refusalOf(statements);
      if (!refusal) scripts.push(script);
    }
    const all = (form: "clean" | "noisy"): string => scripts.map((script) => `${script[form]}scan\nls\n`).join("");
    const expected = await run(MAIN, "clean", all("clean"));
    t.ok(expected.results.filter((line) => line.includes('"committed"')).length >= 10);
    t.same(await run(MAIN, "noisy", all("noisy")), expected);
    t.same(await run(join(await releasedPackage(), "dist/bundled/cli-main.cjs"), "old", all("clean")), expected);
  },
);
