/** The first line of an export, and the form of all its lines. */

import { asciiJson } from "../../statements/json.js";

/** Raised when an older `import` could not read it. */
export const EXPORT_FORMAT = 1;

export function headerOf(cluster: string, takenAt: number): object {
  return { export: { format: EXPORT_FORMAT, cluster, takenAt: new Date(takenAt).toISOString() } };
}

export function exportLine(entry: object): string {
  return `${asciiJson(JSON.stringify(entry))}\n`;
}
