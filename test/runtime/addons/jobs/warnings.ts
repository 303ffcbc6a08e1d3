/** Collects the process warnings of a test file, which would otherwise fail it. */

import { until } from "../../../../cli/terminal/polling.js";

const warnings: string[] = [];
process.removeAllListeners("warning");
process.on("warning", ({ message }) => warnings.push(message));

/** Returns the warnings that contain this text and have not been taken, and leaves them in the list. */
export function warningsWith(text: string): string[] {
  return warnings.filter((message) => message.includes(text));
}

/** Waits for a warning that contains this text, and removes it from the list. */
export async function takeWarning(text: string): Promise<string> {
  await until(`a warning contains ${JSON.stringify(text)}`, () => warningsWith(text).length > 0);
  const index = warnings.findIndex((message) => message.includes(text));
  return warnings.splice(index, 1).join("");
}
