/** Secrets of tokens: 256 random bits, of which only a digest is kept. */

import { createHash, randomBytes } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";

/** Programs that look for leaked secrets find one by this prefix. */
const MARK = "ayes_";
const BYTES = 32;

export function newSecret(): string {
  return MARK + randomBytes(BYTES).toString("base64url");
}

export function bearerIn({ authorization = "" }: IncomingHttpHeaders): string | undefined {
  return /^Bearer +(\S+)$/i.exec(authorization)?.[1];
}

/** 256 random bits cannot be guessed, so a fast digest is as good as a slow one. */
export function digestOf(secret: string): Buffer {
  return createHash("sha256").update(secret).digest();
}
