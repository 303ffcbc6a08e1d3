/** Content types of files by the ends of their names, so that a browser shows a page. */

import { createRequire } from "node:module";

/** Undefined for an unknown end. */
export function contentTypeOf(path: string): string | undefined {
  const [end] = /\.[^./]+$/.exec(path) ?? [];
  if (!end) return undefined;
  // Loaded by the first file that is written: it is a long list.
  const { lookup } = createRequire(import.meta.url)("mime-types") as typeof import("mime-types");
  const type = lookup(end);
  if (!type) return undefined;
  return type.startsWith("text/") ? `${type}; charset=utf-8` : type;
}
