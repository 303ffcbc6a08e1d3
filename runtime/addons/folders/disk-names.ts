/**
 * Finds the names that a folder's own disk cannot create or cannot keep apart. File systems differ in both respects, so a name
 * that is doubtful is tried on that disk. The rules of Windows are fixed: Node can create names there that other programs cannot open.
 */

import { lstat, mkdir, mkdtemp, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { retryHeld } from "../../../storage/system.js";
import { missing, TRIAL_PREFIX } from "./layout.js";

/** `place` is a path within the folder, as the disk would spell it. */
export type NameProblem = { place: string; why: string };
/** The disk takes `place` for the entry `existing`, which has another name. */
export type Alias = NameProblem & { existing: string };

// biome-ignore lint/suspicious/noControlCharactersInRegex: Windows refuses these characters in names.
const WINDOWS_CHARACTERS = /[<>:"\\|?*\u0000-\u001f]/;
const WINDOWS_DEVICES = /^(con|conin\$|conout\$|prn|aux|nul|(com|lpt)[1-9¹²³]) *(\.|$)/i;
/** FAT drops a final dot or space, and FAT and NTFS also find a file by a short name such as `REPORT~1.TXT`. */
const SECOND_NAME = /[. ]$|~\d/;
/** Some disks refuse the characters that Windows refuses, and APFS refuses code points that its version of Unicode lacks. */
const DOUBTFUL = /[<>:"\\|?*]|[. ]$|[^ -~\p{L}\p{M}\p{N}\p{P}]/u;
const REFUSALS: readonly unknown[] = ["EINVAL", "EILSEQ", "ENOENT", "ENAMETOOLONG"];

/** Says why a path could lead outside its folder, or to a hidden stream of a file, on this system. */
export function escapeIn(path: string): string | undefined {
  const [character] = (process.platform === "win32" && /[\\:]/.exec(path)) || [];
  return character && `Windows does not allow the character ${character} in a name`;
}

/** Says why this system allows no new file at a path. */
export function systemRefusal(path: string): string | undefined {
  if (process.platform !== "win32") return undefined;
  for (const name of path.split("/")) {
    const [character] = WINDOWS_CHARACTERS.exec(name) ?? [];
    if (character) return `Windows does not allow the character ${JSON.stringify(character)} in a name`;
    if (/[. ]$/.test(name)) return "Windows does not allow a name that ends with a dot or a space";
    if (WINDOWS_DEVICES.test(name)) return `Windows reserves the name ${JSON.stringify(name)} for a device`;
  }
  return undefined;
}

/** Finds the places that the disk cannot create together. `scratch` is a private folder on the same disk. */
export async function uncreatable(scratch: string, places: readonly string[]): Promise<NameProblem[]> {
  const refused = places.flatMap((place): NameProblem[] => {
    const why = systemRefusal(place);
    return why === undefined ? [] : [{ place, why }];
  });
  if (refused.length > 0) return refused;
  const problems: NameProblem[] = [];
  for (const [folder, names] of namesByFolder(places)) {
    const doubtful = doubtfulAmong(names);
    if (doubtful.length === 0) continue;
    const trial = await mkdtemp(join(scratch, TRIAL_PREFIX));
    const found = await tryNames(trial, doubtful).finally(() =>
      retryHeld(() => rm(trial, { recursive: true, force: true })),
    );
    for (const { place, why } of found) problems.push({ place: folder + place, why });
  }
  return problems;
}

/** Finds the files and folders on the way to these places that exist under another name, outer ones first. */
export async function aliasesIn(root: string, places: readonly string[]): Promise<Alias[]> {
  const aliases: Alias[] = [];
  for (const [folder, names] of namesByFolder(places)) {
    let listed: ReadonlySet<string> | undefined;
    for (const name of names) {
      if (!(await mayBeAlias(join(root, folder), name))) continue;
      listed ??= new Set(await readdir(join(root, folder)));
      if (listed.has(name)) continue;
      const similar = [...listed].filter((other) => folded(other) === folded(name));
      if (similar.some((other) => other.normalize("NFC") === name.normalize("NFC"))) continue;
      const existing = await entryBehind(join(root, folder), name, similar);
      const other = existing === name ? "the name of another file" : `the existing ${JSON.stringify(existing)}`;
      const why = `this disk does not distinguish ${JSON.stringify(name)} from ${other}`;
      aliases.push({ place: folder + name, existing: folder + existing, why });
    }
  }
  return aliases;
}

/**
 * Finds the similar entry that the disk opens under this name, or returns the name itself if that is not certain. `folded` ignores
 * more than any one disk does, so several entries can be similar: NTFS keeps "Maße" and "masse" apart.
 */
async function entryBehind(folder: string, name: string, similar: readonly string[]): Promise<string> {
  if (similar.length <= 1) return similar[0] ?? name;
  const inodeOf = async (entry: string): Promise<bigint | undefined> =>
    (await lstat(join(folder, entry), { bigint: true }).catch(missing))?.ino;
  const [wanted, ...inodes] = await Promise.all([name, ...similar].map(inodeOf));
  const [same = name, another] = similar.filter((_, index) => inodes[index] === wanted);
  return another === undefined ? same : name;
}

/** This saves the listing of a large folder on a disk that distinguishes case. */
async function mayBeAlias(folder: string, name: string): Promise<boolean> {
  const exists = async (spelling: string): Promise<boolean> =>
    (await lstat(join(folder, spelling)).catch(missing)) !== undefined;
  if (!(await exists(name))) return false;
  if (SECOND_NAME.test(name) || /[^ -~]/.test(name)) return true;
  const recased = name === name.toLowerCase() ? name.toUpperCase() : name.toLowerCase();
  return recased !== name && exists(recased);
}

/** The names that the places need in each folder. A folder's key is empty or ends with a slash, and follows that of its parent. */
function namesByFolder(places: readonly string[]): Map<string, Set<string>> {
  const folders = new Map<string, Set<string>>();
  for (const place of places) {
    let folder = "";
    for (const name of place.split("/")) {
      folders.set(folder, (folders.get(folder) ?? new Set<string>()).add(name));
      folder += `${name}/`;
    }
  }
  return folders;
}

function doubtfulAmong(names: ReadonlySet<string>): string[] {
  const all = [...names];
  if (all.length > 1 && all.some((name) => /~\d/.test(name))) return all;
  const counts = new Map<string, number>();
  for (const name of all) counts.set(folded(name), (counts.get(folded(name)) ?? 0) + 1);
  return all.filter((name) => DOUBTFUL.test(name) || counts.get(folded(name)) !== 1);
}

/** Removes every difference that some disk ignores. */
function folded(name: string): string {
  const letters = name.normalize("NFKD").toLowerCase().toUpperCase();
  return letters.replace(/\p{Default_Ignorable_Code_Point}/gu, "").replace(/[. ]+$/, "");
}

/** Creates the names in an empty folder, and checks that the disk lists each of them. */
async function tryNames(trial: string, names: readonly string[]): Promise<NameProblem[]> {
  const problems: NameProblem[] = [];
  for (const name of names) {
    await mkdir(join(trial, name)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "EEXIST" && !REFUSALS.includes(error.code)) throw error;
      if (error.code !== "EEXIST") return;
      const twin = names.find((other) => other !== name && folded(other) === folded(name));
      const other = twin === undefined ? "another new name" : JSON.stringify(twin);
      problems.push({ place: name, why: `this disk does not distinguish ${JSON.stringify(name)} from ${other}` });
    });
  }
  if (problems.length > 0) return problems;
  const listed = new Set((await readdir(trial)).map((name) => name.normalize("NFC")));
  const lost = names.filter((name) => !listed.has(name.normalize("NFC")));
  return lost.map((name) => ({ place: name, why: `this disk cannot store the name ${JSON.stringify(name)}` }));
}
