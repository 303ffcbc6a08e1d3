/** Finds the URL of the cluster that a command talks to. */

import { statSync } from "node:fs";
import { isStoreUrl } from "../../runtime/engines/urls.js";
import { Problem } from "./problem.js";
import { requireSchemaFits } from "./schema.js";
import { clientSetting } from "./settings-file.js";

export const DEFAULT_PORT = 7411;
const DEFAULT_URL = `http://127.0.0.1:${DEFAULT_PORT}`;

/** Whether a word of a command line is the URL of a cluster. */
export function isUrl(word: string | undefined): word is string {
  return word !== undefined && /^[a-z][a-z0-9+.-]*:\/\//i.test(word);
}

/** Whether a word names a file that is there. */
export function isFile(place: string | undefined): place is string {
  return place !== undefined && !isUrl(place) && statSync(place, { throwIfNoEntry: false })?.isFile() === true;
}

/** The URL from the command line, else AYES_URL, else `.ayesrc` in this folder or at home, else the default. */
export function placeOf(named: string | undefined): string {
  // An unset variable leaves an empty word if it is quoted. Otherwise --url takes the next option as its value.
  if (named === "" || named?.startsWith("--")) {
    throw new Problem(
      "the URL is empty. If it comes from a variable, export that variable: Ayes does not read .env files",
    );
  }
  const { value: url, place } =
    named === undefined ? (clientSetting("url") ?? { value: DEFAULT_URL }) : { value: named };
  requireSchemaFits(url);
  if (isStoreUrl(url)) return url;
  if (!isUrl(url) || !URL.canParse(url) || !/^https?:$/.test(new URL(url).protocol)) {
    const source = place === undefined ? "" : `${place}: `;
    throw new Problem(`${source}invalid cluster URL ${JSON.stringify(url)}. Use a URL such as ${DEFAULT_URL}`);
  }
  return url;
}
