/** The first line of an export. */

/** Raised when an older `import` could not read it. */
export const EXPORT_FORMAT = 1;

/**
 * A shell that garbles the text of an export garbles these letters too. In UTF-8, each of them is two bytes, so that a code
 * page of East Asia does not swallow the closing quote.
 */
export const SAMPLE = "éü";

export function headerOf(cluster: string, takenAt: number): object {
  return { export: { format: EXPORT_FORMAT, cluster, takenAt: new Date(takenAt).toISOString(), sample: SAMPLE } };
}
