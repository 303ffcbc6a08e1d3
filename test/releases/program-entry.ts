/** Runs one program, and prints a line for each of its observations. */

import { writeSync } from "node:fs";
import { pathToFileURL } from "node:url";
import type { Setting } from "./program.js";
import { PROGRAMS, type ProgramName } from "./programs.js";

const [name, given = ""] = process.argv.slice(2);
const setting: Setting = JSON.parse(given);
const ayes = await import(pathToFileURL(`${setting.folder}/ayes.mjs`).href);
const see = (what: string, value: unknown) => void writeSync(1, `saw ${what}: ${JSON.stringify(value)}\n`);
await PROGRAMS[name as ProgramName].run({ ...setting, ayes, see });
writeSync(1, "finished\n");
process.exit();
