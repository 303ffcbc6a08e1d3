/** The process warnings that a configuration causes. Every other warning is printed as Node prints it, which fails the test file. */

import type { Configuration } from "./configurations.js";

/** The migration tool of the running configuration's library, if it has one. */
let currentTool: string | undefined;
/** Whether that library hides its connections with its default settings. */
let hidesConnections = false;
/** Ayes emits a message only once in a process, so a later configuration with the same tool gets none. */
const warnedTools = new Set<string>();

export function filterExpectedWarnings(): void {
  const listeners = process.listeners("warning");
  process.removeAllListeners("warning");
  process.on("warning", (warning: Error & { code?: string }) => {
    // Many scenarios fail a job on purpose.
    if (warning.code === "AYES_JOB" || warning.name === "ExperimentalWarning") return;
    if (hidesConnections && warning.code === "AYES_CLIENT") return;
    const expected = `database "first" keeps the tables of Ayes in the schema "public", which ${currentTool} manages.`;
    if (currentTool && warning.code === "AYES_SCHEMA" && warning.message.startsWith(expected)) {
      warnedTools.add(currentTool);
      return;
    }
    for (const listener of listeners) listener(warning);
  });
}

/**
 * No configuration passes the option `schema`, so a client of Prisma or Drizzle must warn where its database has the keys.
 * Call the result after the configuration: it lists the warnings that did not come.
 */
export function expectWarningsOf({ database, library, keys }: Configuration): () => string[] {
  const tool = database === "PostgreSQL" ? /^(Prisma|Drizzle)/.exec(library)?.[0] : undefined;
  currentTool = tool;
  hidesConnections = database === "PostgreSQL" && /Kysely|postgres\.js/.test(library);
  return () =>
    tool && keys === "first" && !warnedTools.has(tool) ? [`no warning says that ${tool} manages the schema`] : [];
}
