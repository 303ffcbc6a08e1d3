/** Reads settings files, which have one `name = value` a line. */

import { existsSync, readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { LINE_END } from "../../runtime/encoding/text/unreadable.js";
import { tryOr } from "../../runtime/support/thrown-values.js";
import { atHome, expandHome } from "./home-path.js";
import { Problem } from "./problem.js";
import { readTextFile, textOf } from "./text-file.js";

/** A setting. `place`: the name of a variable, or `FILE:LINE`. */
export type Setting = { name: string; value: string; place: string };

const FILE = ".ayesrc";
const LINE = /^([a-z][a-z0-9-]*)\s*=\s*(.*)$/;
/** A name in the spelling of a variable or a flag. It is short and has a value, so it is no token with its padding. */
const MISSPELT = /^(?:export\s+)?(?:ayes_|--)?([a-z][\w-]{0,31})\s*=\s*[^\s=]/i;
const QUOTED = /^(["'])(.*?)\1\s*(?:#.*)?$/;
const COMMENTED = /^(?:(.*?)\s+)?#.*$/;

/** Reads a file or, without a name, `.ayesrc` in this folder and the one at home. */
export function readSettings(named?: string): Setting[][] {
  if (named !== undefined) return [settingsIn(named, readTextFile("the configuration file", named))];
  const here = tryOr(".", () => process.cwd());
  return [join(here, FILE), atHome(FILE)].map((path) => {
    if (path === undefined) return [];
    // Most people have none.
    const bytes = tryOr(undefined, () => readFileSync(path));
    return bytes ? settingsIn(path, textOf(bytes, path)) : [];
  });
}

/** The lines with this name in the first file that has any. */
export function linesFor(name: string, files: readonly Setting[][]): Setting[] {
  return (
    files.map((settings) => settings.filter((setting) => setting.name === name)).find(({ length }) => length) ?? []
  );
}

/** A setting of a command that talks to a cluster: `AYES_NAME`, else the last such line of `.ayesrc`. */
export function clientSetting(name: "data" | "url" | "schema" | "token" | "ca" | "cert"): Setting | undefined {
  const place = variableFor(name);
  const value = process.env[place];
  const setting = value ? { name, value, place } : linesFor(name, readSettings()).at(-1);
  return setting && /^(data|ca|cert)$/.test(name) ? { ...setting, value: expandHome(setting.value) } : setting;
}

/** The environment variable of a setting: `AYES_TLS_CERT` for `tls-cert`. */
export function variableFor(name: string): string {
  return `AYES_${name.toUpperCase().replaceAll("-", "_")}`;
}

function settingsIn(path: string, text: string): Setting[] {
  return text.split(LINE_END).flatMap((line, index) => {
    const words = line.trim();
    if (words === "" || words.startsWith("#")) return [];
    const place = `${path}:${index + 1}`;
    const [, name, value = ""] = LINE.exec(words) ?? [];
    const meant = name ? undefined : MISSPELT.exec(words)?.[1]?.toLowerCase().replaceAll("_", "-");
    if (meant)
      throw new Problem(`${place}: a name is in lower case, with hyphens and no prefix. Did you mean ${meant}?`);
    // The line is not shown: it may hold a token.
    if (!name) throw new Problem(`${place}: expected a line of the form \`name = value\`, for example \`port = 7411\``);
    return [{ name, value: valueIn(value, { name, path, place }), place }];
  });
}

/** Removes quotes around a value, and a comment behind it. */
function valueIn(text: string, { name, path, place }: { name: string; path: string; place: string }): string {
  const [, , quoted] = QUOTED.exec(text) ?? [];
  if (quoted !== undefined) return quoted;
  const commented = COMMENTED.exec(text);
  const value = commented ? (commented[1] ?? "") : text;
  if (value === "") throw new Problem(`${place}: ${name} has no value. If the value starts with #, put it in quotes`);
  if (!commented) return text;
  // Earlier releases took all of it for the name of a folder, and may have stored data there.
  if (![resolve(text), resolve(dirname(path), text)].some((file) => existsSync(file))) return value;
  const [short, long] = [value, text].map((reading) => JSON.stringify(reading));
  throw new Problem(
    `${place}: ${name} is ambiguous: it could be ${short} followed by a comment, or the existing path ${long}. ` +
      `Move the comment to its own line, or write ${name} = ${long}`,
  );
}
