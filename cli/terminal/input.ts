/** Opens the input of a command: a file, a pipe, or standard input for `-`. */

import { createReadStream, createWriteStream, mkdtempSync, readFileSync, readSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { tryOr } from "../../runtime/support/thrown-values.js";
import { localProblem } from "./local-problem.js";
import { Problem } from "./problem.js";
import { onStopSignal } from "./signals.js";

/** A pipe can be read only once, but a command may need an option's file several times. */
const drained = new Map<string, Buffer>();

export function isPipe(file: string): boolean {
  return file === "-" || tryOr(false, () => statSync(file).isFIFO());
}

export function openInput(file: string): Readable {
  return file === "-" ? process.stdin : createReadStream(file);
}

const claimed = new WeakSet<object>();

/** Throws if `file` names standard input for the second time, because that reader would take the input for empty. */
export function claimInput(file: string, stdin: object | undefined): void {
  if (!stdin || !/^(-|\/dev\/(stdin|fd\/0))$/.test(file) || !isPipe(file)) return;
  if (claimed.has(stdin))
    throw new Problem(
      "standard input can be read only once, so this statement wrote nothing. Save the input in a file",
    );
  claimed.add(stdin);
}

/** Reads the small file that an option names. */
export function readOptionFile(file: string): Buffer {
  const bytes = drained.get(file) ?? (file === "-" ? readStandardInput() : readFileSync(file));
  if (isPipe(file)) drained.set(file, bytes);
  // A second reader must fail, or it would take the input for empty.
  if (file === "-")
    process.stdin.on("error", () => undefined).destroy(new Problem("an option has already read standard input"));
  return bytes;
}

/** `readFileSync(0)` fails if another process has made the pipe non-blocking and the writer is slow. */
function readStandardInput(): Buffer {
  const buffer = Buffer.alloc(65_536);
  for (const pieces: Buffer[] = []; ;) {
    try {
      const length = readSync(0, buffer);
      if (length === 0) return Buffer.concat(pieces);
      pieces.push(Buffer.from(buffer.subarray(0, length)));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
    }
  }
}

/** Returns a path that can be read twice. A pipe is copied to a temporary file, which lasts until the command ends. */
export async function rereadable(file: string): Promise<string> {
  if (!isPipe(file)) return file;
  const folder = mkdtempSync(join(tmpdir(), "ayes-"));
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  onStopSignal((code) => process.exit(code));
  const copy = join(folder, "piped-input");
  await pipeline(openInput(file), createWriteStream(copy)).catch((error) => Promise.reject(localProblem(copy, error)));
  return copy;
}
