/** Loads values that were typed as the name of a file. */

import { readFile, stat } from "node:fs/promises";
import { AyesError } from "../../runtime/api/errors.js";
import type { Value } from "../../runtime/api/operations.js";
import { decode } from "../../runtime/encoding/text/decoding.js";
import { beginsAsJson, NotJson, parseJson } from "../../runtime/encoding/text/json.js";
import { Unreadable } from "../../runtime/encoding/text/unreadable.js";
import { reviveValue } from "../../runtime/encoding/values.js";
import { claimInput } from "./input.js";
import { Problem } from "./problem.js";

/**
 * A value as typed: itself, or the name of the file that holds it (`-` is the standard input). `respelled` is how a value
 * was typed that is stored in another spelling: `1.10` for 1.1, or a text in curly quotes.
 */
export type ValueSource = { literal: Value; respelled?: string } | { file: string };

/** Reads the bytes of a file. */
export type FileReader = (name: string) => Promise<Uint8Array>;

/** Far above the limit of a value, which the cluster checks, and far below the size of the memory. */
const LIMIT_BYTES = 16 * 1024 * 1024;

const TOO_LARGE = { next: "store it as a file with `ayes write` or `ayes cp`" };

/** Loads a value. */
export async function load(source: ValueSource, read: FileReader): Promise<Value> {
  return reviveValue("literal" in source ? source.literal : meaning(await read(source.file), source.file));
}

/** Loads a value from a file that must be JSON, such as a schema. */
export async function loadJson(source: ValueSource, read: FileReader): Promise<Value> {
  if ("literal" in source) return source.literal;
  const bytes = await read(source.file);
  try {
    return parseJson(decode(bytes)) as Value;
  } catch (error) {
    throw problemIn(source.file, error);
  }
}

/** The value in a file: JSON, else text if it is UTF-8, else bytes. Throws a `Problem` for JSON with a mistake. */
export function meaning(bytes: Uint8Array, file = "-"): Value {
  let text: string;
  try {
    text = decode(bytes);
  } catch (error) {
    // JSON in another encoding is refused, because nobody means to store it as bytes.
    const start = Buffer.from(bytes).toString("latin1", 0, 1000);
    if (beginsAsJson(start.replace(/^\P{ASCII}{2,3}/u, ""))) throw problemIn(file, error);
    return copyOf(bytes);
  }
  try {
    return parseJson(text) as Value;
  } catch (error) {
    if (!(error instanceof NotJson)) throw problemIn(file, error);
    if (beginsAsJson(text))
      throw problemIn(file, error, ". To store the file as text, run `jq -Rs . FILE | ayes put KEY @-`");
    return Buffer.from(bytes).toString();
  }
}

function problemIn(file: string, error: unknown, help = ""): unknown {
  if (!(error instanceof Unreadable)) return error;
  const name = file === "-" ? "standard input" : JSON.stringify(file);
  return new Problem(`${name}, ${error.place}: ${error.message}${help}`);
}

/** Copies the bytes: a Buffer may be a window on a shared pool. */
function copyOf(bytes: Uint8Array): Uint8Array {
  return Uint8Array.from(bytes);
}

/** Reads files of this computer; `-` is the standard input when that is not where the statements come from. */
export function fileReader(stdin: NodeJS.ReadableStream | undefined): FileReader {
  return async (name) => {
    claimInput(name, stdin);
    if (name === "-") return readStream(stdin);
    try {
      const { size } = await stat(name);
      if (size > LIMIT_BYTES)
        throw new AyesError(
          "too-large",
          `the file ${JSON.stringify(name)} is too large for a value (${size} bytes)`,
          TOO_LARGE,
        );
      return await readFile(name);
    } catch (error) {
      if (error instanceof AyesError) throw error;
      throw new Problem(`cannot read the file ${JSON.stringify(name)}: ${reason(error)}`);
    }
  };
}

async function readStream(stdin: NodeJS.ReadableStream | undefined): Promise<Uint8Array> {
  if (!stdin)
    throw new Problem(
      "cannot read a value from standard input (@-), because the statements come from there. Use @FILE",
    );
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of stdin) {
    const bytes = Buffer.from(chunk);
    size += bytes.length;
    if (size > LIMIT_BYTES)
      throw new AyesError(
        "too-large",
        `standard input is too large for a value (over ${LIMIT_BYTES} bytes)`,
        TOO_LARGE,
      );
    chunks.push(bytes);
  }
  return Buffer.concat(chunks);
}

const REASONS: Record<string, string> = {
  ENOENT: "no such file",
  EACCES: "permission denied",
  EISDIR: "it is a folder",
};

/** The reason why a file cannot be read. */
export function reason(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException;
  return REASONS[code ?? ""] ?? message ?? String(error);
}

/** Throws a `Problem` in place of an error of the disk. */
export function cannotRead(file: string, error: unknown): never {
  if (!(error instanceof Error && "syscall" in error)) throw error;
  throw new Problem(`cannot read the file ${JSON.stringify(file)}: ${reason(error)}`);
}
