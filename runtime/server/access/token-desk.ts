/** Adds and removes tokens of a data folder. A running cluster notices by itself. */

import { existsSync } from "node:fs";
import type { Key } from "../../api/composite-keys.js";
import { AyesError } from "../../api/errors.js";
import { changeTokens, type Token } from "../../cluster/data-folder/token-file.js";
import { ROLES, type Role } from "../../engines/calls/roles.js";
import { compact } from "../../support/defined-properties.js";
import { describe } from "../../support/json-shape.js";
import { checkChoice } from "../../validation/expectations.js";
import { Scope } from "./scope.js";
import { digestOf, newSecret } from "./secret.js";

export type TokenRequest = {
  /** 1 to 64 letters, digits, `.`, `_` and `-`. */
  name: string;
  role: Role;
  prefixes?: readonly Key[] | undefined;
  /** Milliseconds since 1970. Absent: until it is removed. */
  expiresAt?: number | undefined;
};

const NAME = /^[A-Za-z0-9._-]{1,64}$/;
const TOKENS_MOST = 1000;
const PREFIXES_MOST = 100;

/** Makes a token, and returns its secret, which is shown only this once. */
export async function addToken(folder: string, request: TokenRequest): Promise<{ token: Token; secret: string }> {
  const { name, role, prefixes, expiresAt } = request;
  checkToken(request);
  const secret = newSecret();
  const token: Token = {
    ...{ name, role, digest: digestOf(secret).toString("hex"), createdAt: Date.now() },
    ...compact({ prefixes, expiresAt }),
  };
  await changeTokens(folder, (tokens) => {
    if (tokens.some((other) => other.name === name)) {
      throw new AyesError("invalid", `a token named ${name} already exists`, {
        next: "remove that token first, or choose another name",
      });
    }
    if (tokens.length >= TOKENS_MOST)
      throw new AyesError("too-large", `the cluster already has ${TOKENS_MOST} tokens, which is the limit`, {
        next: "remove a token that is no longer needed",
      });
    return [...tokens, token];
  });
  return { token, secret };
}

/** Removes a token, and returns the others. Clients need a token even after the last one. Rejects with `not-found`. */
export async function removeToken(folder: string, name: string): Promise<Token[]> {
  requireFolder(folder);
  return changeTokens(folder, (tokens) => without(tokens, name));
}

/** Lets a server on loopback serve clients without a token. Removes the token `last`, and refuses if there is any other. */
export async function allowAnonymous(folder: string, last?: string): Promise<void> {
  requireFolder(folder);
  const change = (tokens: readonly Token[]): Token[] => {
    const [other] = last === undefined ? tokens : without(tokens, last);
    if (!other) return [];
    throw new AyesError("invalid", `the token ${other.name} still exists, so nothing was changed`, {
      next: "remove all tokens before you allow anonymous clients",
    });
  };
  await changeTokens(folder, change, "allowed");
}

function without(tokens: readonly Token[], name: string): Token[] {
  const others = tokens.filter((token) => token.name !== name);
  if (others.length < tokens.length) return others;
  throw new AyesError("not-found", `there is no token named ${JSON.stringify(name)}`);
}

/** Throws `not-found` for a missing folder, so that a mistyped name makes none. */
export function requireFolder(folder: string): void {
  if (!existsSync(folder)) throw new AyesError("not-found", `the folder ${folder} does not exist`);
}

function checkToken({ name, role, prefixes }: TokenRequest): void {
  if (typeof name !== "string" || !NAME.test(name)) {
    throw new AyesError(
      "invalid",
      `a token name must have 1 to 64 letters, digits, dots, underscores or hyphens, not ${describe(name)}`,
    );
  }
  checkChoice(role, ROLES, "the role");
  if (prefixes === undefined) return;
  if (role === "admin") {
    throw new AyesError("invalid", "an admin token cannot be limited to prefixes", {
      next: "leave out the prefixes, or use the role client",
    });
  }
  if (prefixes.length === 0 || prefixes.length > PREFIXES_MOST) {
    throw new AyesError("invalid", `a token that is limited to prefixes must have 1 to ${PREFIXES_MOST} of them`);
  }
  new Scope(prefixes);
}
