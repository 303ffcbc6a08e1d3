/** The packages whose code is copied into the bundles, and their licences. */

import { readdirSync, readFileSync } from "node:fs";

type Manifest = { version: string; dependencies?: Record<string, string> };

/**
 * With their dependencies, these packages take about 9 MB, of which Ayes uses a small part. All other packages stay dependencies, so that
 * users get their fixes without a release of Ayes. Never add a package that is native, or that parses input from the network.
 */
const INCLUDED = new Set(["csv-parse", "fastest-levenshtein", "node-forge", "pino", "prom-client", "uqr"]);
/** The application's SDK and Ayes must share this package. */
const SHARED = "@opentelemetry/api";

for (const name of INCLUDED) {
  for (const needed of Object.keys(manifestOf(name).dependencies ?? {})) if (needed !== SHARED) INCLUDED.add(needed);
}

export function isIncluded(specifier: string): boolean {
  return [...INCLUDED].some((name) => specifier === name || specifier.startsWith(`${name}/`));
}

/** Throws if a package has no licence file. */
export function includedLicences(): string {
  // `require-entry.ts` copies Hono for Jest.
  const texts = [...INCLUDED, "hono", "@hono/node-server"].map((name) => {
    const file = readdirSync(folderOf(name)).find((file) => /^licen[cs]e/i.test(file)) ?? "LICENSE";
    return `## ${name} ${manifestOf(name).version}\n\n${readFileSync(new URL(file, folderOf(name)), "utf8").trim()}\n`;
  });
  return `The files in this folder contain code of the following packages.\n\n${texts.join("\n")}`;
}

function manifestOf(name: string): Manifest {
  return JSON.parse(readFileSync(new URL("package.json", folderOf(name)), "utf8"));
}

function folderOf(name: string): URL {
  return new URL(`../../../node_modules/${name}/`, import.meta.url);
}
