/** Names of the API, as the declarations of the package have them. */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./pages.js";

const FOLDER = join(ROOT, "dist", "runtime", "api");
const files = readdirSync(FOLDER, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".d.ts"));

const declarations = files
  .map((file) => readFileSync(join(FOLDER, file), "utf8"))
  .join("\n")
  // A deprecated member is turned into a line that no pattern below matches.
  .replaceAll(/\/\*[\s\S]*?\*\/(\n *)?/g, (comment, gap = "") => (comment.includes("@deprecated") ? "// " : gap));

/** The members of a type, an interface or a class, with those of what it extends. */
export function membersOf(name: string): string[] {
  const declared = new RegExp(`^export (?:declare )?(?:type|interface|class) ${name}\\b([^{;]*)\\{\\n(.*?)^\\}`, "ms");
  const [, head = "", body] = declarations.match(declared) ?? [];
  if (body === undefined) throw new Error(`there is no declaration of ${name}`);
  const [, parents = ""] = head.replaceAll(/<(?:[^<>]|<[^<>]*>)*>/g, "").match(/extends (.*)/) ?? [];
  const inherited = parents.split(",").map((parent) => parent.trim());
  const own = [...body.matchAll(/^ {4}(?:readonly |get )*(?!constructor\b)(\w+)\??[(<:]/gm)];
  const others = inherited.filter((parent) => parent && !/^(AsyncDisposable|Error)$/.test(parent)).flatMap(membersOf);
  // A call with overloads is declared more than once.
  return [...new Set([...own.map(([, member = ""]) => member), ...others])];
}
