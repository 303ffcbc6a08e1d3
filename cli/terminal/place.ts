/** Finds the URL of the cluster that a command talks to. */

import { readdirSync, statSync } from "node:fs";
import { isStoreUrl } from "../../runtime/addons/databases/urls.js";
import { AyesError } from "../../runtime/api/errors.js";
import { liveNoteIn } from "../../runtime/cluster/data-folder/lock-note.js";
import { tryOr } from "../../runtime/support/thrown-values.js";
import { nestedFolders } from "./nested-servers.js";
import { Problem } from "./problem.js";
import { requireSchemaFits } from "./schema.js";
import { clientSetting } from "./settings-file.js";

export const DEFAULT_PORT = 7411;
export const DEFAULT_URL = `http://127.0.0.1:${DEFAULT_PORT}`;

/** Whether a word of a command line is the URL of a cluster. */
export function isUrl(word: string | undefined): word is string {
  return word !== undefined && /^[a-z][a-z0-9+.-]*:\/\//i.test(word);
}

/** Whether a word names a file or a pipe that exists, or is `-` for standard input. */
export function isFile(place: string | undefined): place is string {
  if (place === undefined || isUrl(place)) return false;
  return place === "-" || statSync(place, { throwIfNoEntry: false })?.isDirectory() === false;
}

/** Finds the cluster in the configured data folder, or else a server that was started here with its data in or below this folder. */
function localUrl(): string {
  const data = clientSetting("data")?.value ?? "ayes-data";
  const own = liveNoteIn(data);
  if (own && own.url === undefined) {
    const detail = `process ${own.pid} has opened the cluster in ${data}, but is still starting or does not serve it`;
    throw new AyesError("no-cluster", detail, { next: "wait until it is ready, or name a cluster with --url" });
  }
  if (own?.url) return own.url;
  const folders = tryOr([], () => readdirSync(".", { withFileTypes: true })).filter((entry) => entry.isDirectory());
  const notes = [".", ...folders.map(({ name }) => name), ...nestedFolders()].map((folder) => liveNoteIn(folder));
  const urls = [...new Set(notes.flatMap((note) => (note?.url && note.cwd === process.cwd() ? [note.url] : [])))];
  if (urls.length === 0 || urls.includes(DEFAULT_URL)) return DEFAULT_URL;
  if (urls.length === 1) return urls[0] as string;
  throw new Problem(`several clusters run in this folder: ${urls.join(", ")}. Choose one with --url`);
}

/** The URL from the command line, else AYES_URL, else `.ayesrc`, else that of this folder's cluster, else the default. */
export function placeOf(named: string | undefined): string {
  // An unset variable leaves an empty word if it is quoted. Otherwise --url takes the next option as its value.
  if (named === "" || named?.startsWith("--")) {
    throw new Problem(
      "the URL is empty. If it comes from a variable, export that variable: Ayes does not read .env files",
    );
  }
  const { value: url, place } =
    named === undefined ? (clientSetting("url") ?? { value: localUrl() }) : { value: named };
  requireSchemaFits(url);
  if (isStoreUrl(url)) return url;
  if (!isUrl(url) || !URL.canParse(url) || !/^https?:$/.test(new URL(url).protocol)) {
    const source = place === undefined ? "" : `${place}: `;
    throw new Problem(`${source}invalid cluster URL ${JSON.stringify(url)}. Use a URL such as ${DEFAULT_URL}`);
  }
  return url;
}
