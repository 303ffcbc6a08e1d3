/** Saves what a command produces in a new file, which appears only when it is complete and on disk. */

import { jsonLine } from "../statements/json.js";
import { bytesText } from "../terminal/amounts.js";
import { printWarning } from "../terminal/engine.js";
import { localProblem } from "../terminal/local-problem.js";
import { onStopSignal } from "../terminal/signals.js";
import { harmless } from "../terminal/view.js";

/** Resolves with the line that reports the file's size and digest. */
export async function saveOutput(pieces: AsyncIterable<Uint8Array>, file: string, isJson = false): Promise<string> {
  const { writeBackup } = await import("../../runtime/cluster/maintenance/backup/backup-file.js");
  // The exit removes the draft, which a signal alone would leave behind.
  const forget = onStopSignal((code) => process.exit(code));
  try {
    const written = await writeBackup(pieces, file, printWarning);
    const said = `${written.file}: ${bytesText(written.bytes)}, sha256 ${written.digest}`;
    return `${isJson ? jsonLine(written) : harmless(said)}\n`;
  } catch (error) {
    throw localProblem(file, error);
  } finally {
    forget();
  }
}
