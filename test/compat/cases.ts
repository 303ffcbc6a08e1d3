/** The scripts for the course's playlist as cases for the process of Ayes, in both editions. */

import { fileURLToPath } from "node:url";
import type { Case, Submission } from "../../cli/commands/grade/grading.js";
import { caseOf, type PlaylistOptions } from "../../cli/commands/grade/playlist/cases.js";
import { readScripts } from "../../cli/commands/grade/playlist/script.js";

const ROOT = new URL("../../../", import.meta.url);

/** Where `process` and `stopall` are. */
export const PROCESS_FOLDER = fileURLToPath(new URL("cli/compat", ROOT));

export const SCRIPT_FOLDERS = (["scripts", "scripts-with-lengths"] as const).map((name) => ({
  folder: fileURLToPath(new URL(`cli/commands/grade/playlist/${name}`, ROOT)),
  framing: name === "scripts" ? ("line" as const) : ("length" as const),
}));

/** The included solution with the scripts that `isChosen` accepts. */
export function submissionOf(isChosen: (name: string) => boolean, times: Omit<PlaylistOptions, "framing">): Submission {
  const cases = SCRIPT_FOLDERS.flatMap(({ folder, framing }): Case[] => {
    const scripts = readScripts(folder).filter(({ name }) => isChosen(name));
    return scripts.map((script) => caseOf(script, { ...times, framing }));
  });
  return { name: "ayes", folder: PROCESS_FOLDER, cases };
}
