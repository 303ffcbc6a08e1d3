/** The file of tokens in the data folder: readable by its owner only, and replaced as a whole. */

import { closeSync, existsSync, fchmodSync, fstatSync, openSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { requireHarmless } from "../../../storage/links.js";
import { isGroupFolder } from "../../../storage/ownership.js";
import { removeFile } from "../../../storage/system.js";
import type { Key } from "../../api/composite-keys.js";
import { AyesError } from "../../api/errors.js";
import { type Grant, ROLES, type Role } from "../../engines/calls/roles.js";
import { tryOr } from "../../support/thrown-values.js";
import { makeFolder, writeBeside } from "./cluster-file.js";
import { lockFolder } from "./lock-file.js";

/** A token as it is stored: without its secret. */
export type Token = Grant & {
  /** Its name, for people. */
  readonly name: string;
  /** SHA-256 of its secret, in hexadecimal. */
  readonly digest: string;
  /** Milliseconds since 1970. */
  readonly createdAt: number;
  /** Milliseconds since 1970. Absent: valid until it is removed. */
  readonly expiresAt?: number;
};

/**
 * `anonymous` says whether clients without a token are served. It is absent if no operator has decided that. `isLost`: the folder has
 * required tokens, and its file is missing.
 */
export type TokenFile = { tokens: Token[]; anonymous?: "allowed" | "refused"; isLost?: boolean };

const FILE = "tokens.json";
/** An empty file that keeps a server closed when `tokens.json` is lost. */
const MARK = "tokens-required";
const LOCK = "tokens.lock";
const FORMAT = 1;
const LOCK_PATIENCE_MS = 5000;
/** Up to 0.11.0, a file whose last token was removed has an entry with this digest, which matches no secret. */
const PLACEHOLDER = "0".repeat(64);

export function tokensPath(folder: string): string {
  return join(folder, FILE);
}

/** Reads all tokens; none when there is no file. Throws when others may read the file, or it is damaged. */
export function readTokens(folder: string): Token[] {
  return readTokenFile(tokensPath(folder)).tokens;
}

/** Whether the folder's server refuses clients without a token. It does so if the file cannot be used. */
export function requiresTokens(folder: string): boolean {
  return tryOr(true, () => readTokenFile(tokensPath(folder)).anonymous === "refused");
}

/** Like `readTokens`, for a file of any name. */
export function readTokenFile(path: string): TokenFile {
  const text = readPrivately(path);
  const isMarked = existsSync(join(dirname(path), MARK));
  if (text === undefined) return { tokens: [], ...(isMarked && { anonymous: "refused", isLost: true }) };
  // Invalid JSON is reported below, like JSON of another shape.
  const { format, tokens, anonymous } = tryOr(null, () => JSON.parse(text) as Record<string, unknown> | null) ?? {};
  if (format !== FORMAT || !Array.isArray(tokens) || !tokens.every(isToken)) {
    throw new AyesError("invalid", `the token file ${path} is damaged`, {
      next: `run \`ayes token add NAME --role admin --data NEW_FOLDER\`, and move NEW_FOLDER/${FILE} over the damaged file`,
    });
  }
  if (tokens.length === 0 && anonymous === "allowed") return { tokens, anonymous };
  if (tokens.length === 0 && !isMarked && anonymous !== "refused") return { tokens };
  return { tokens: tokens.filter(({ digest }) => digest !== PLACEHOLDER), anonymous: "refused" };
}

/**
 * Changes the tokens under a lock, and returns them when they are on disk. Makes the folder if there is none. `anonymous` applies
 * only if no token is left.
 */
export async function changeTokens(
  folder: string,
  change: (tokens: readonly Token[]) => Token[],
  anonymous: TokenFile["anonymous"] = "refused",
): Promise<Token[]> {
  makeFolder(folder);
  const release = await lock(folder);
  try {
    const tokens = change(readTokens(folder));
    const stored = { format: FORMAT, tokens, ...(tokens.length === 0 && { anonymous }) };
    writeBeside(folder, FILE, `${JSON.stringify(stored, undefined, 2)}\n`);
    markRequired(folder, tokens.length > 0 || anonymous === "refused");
    return tokens;
  } finally {
    release();
  }
}

/** Records outside of the token file whether the folder's server requires tokens. */
export function markRequired(folder: string, isRequired: boolean): void {
  if (isRequired === existsSync(join(folder, MARK))) return;
  if (isRequired) writeBeside(folder, MARK, "");
  else removeFile(join(folder, MARK));
}

async function lock(folder: string): Promise<() => void> {
  for (const until = performance.now() + LOCK_PATIENCE_MS; ; await sleep(20)) {
    try {
      return lockFolder(folder, LOCK);
    } catch (error) {
      if (!(error instanceof AyesError) || error.code !== "in-use" || performance.now() > until) throw error;
    }
  }
}

/** Reads a file that nobody else may read. Checks the mode of the open file: its name may soon stand for another one. */
function readPrivately(path: string): string | undefined {
  let file: number;
  try {
    requireHarmless(path);
    file = openSync(path, "r");
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    // No tokens: the folder is missing, or is a file, such as a recording.
    if (code === "ENOENT" || code === "ENOTDIR") return undefined;
    throw new AyesError("not-writable", `cannot read the token file: ${message}`);
  }
  try {
    if (isForGroup(file, path)) return readFileSync(file, "utf8");
    undoVolumeGroup(file, path);
    const mode = fstatSync(file).mode & 0o777;
    if ((mode & 0o077) === 0 || process.platform === "win32") return readFileSync(file, "utf8");
    const detail = `other users can access the token file ${path} (mode 0${mode.toString(8)}). Run \`chmod 600 ${path}\``;
    throw new AyesError("invalid", detail);
  } finally {
    closeSync(file);
  }
}

/** Whether root has left the file to the folder's group. That grants nothing new, because the group can replace the file anyway. */
function isForGroup(file: number, path: string): boolean {
  const [{ uid, gid, mode }, folder] = [fstatSync(file), statSync(dirname(path))];
  return uid === 0 && (mode & 0o777) === 0o660 && gid === folder.gid && isGroupFolder(folder);
}

/**
 * With `fsGroup`, Kubernetes gives a group read and write access to all files at each start of a pod, and sets the setgid bit of
 * all folders. A `chmod` by the operator would not last, so the file is made private again here.
 */
function undoVolumeGroup(file: number, path: string): void {
  const { mode, gid } = fstatSync(file);
  if ((mode & 0o777) !== 0o660) return;
  const folder = statSync(dirname(path));
  // If the file belongs to another user, the caller reports its mode.
  if ((folder.mode & 0o2000) !== 0 && folder.gid === gid) tryOr(undefined, () => fchmodSync(file, 0o600));
}

function isToken(token: unknown): token is Token {
  const { name, role, digest, createdAt, expiresAt, prefixes } = Object(token) as Partial<Token>;
  const isNamed = typeof name === "string" && ROLES.includes(role as Role);
  const isTimed = typeof createdAt === "number" && (expiresAt === undefined || typeof expiresAt === "number");
  const isScoped =
    prefixes === undefined || (Array.isArray(prefixes) && prefixes.length > 0 && prefixes.every(isPrefix));
  return isNamed && isTimed && isScoped && typeof digest === "string" && /^[0-9a-f]{64}$/.test(digest);
}

function isPrefix(prefix: unknown): prefix is Key {
  return typeof prefix === "string" || Array.isArray(prefix);
}
