/** Checks whether clients get in: the port, the certificate that they are shown, and their tokens. */

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";
import { AyesError } from "../../../runtime/api/errors.js";
import { checkLimits } from "../../../runtime/server/http/protocol/connection-limits.js";
import { isLoopback } from "../../../runtime/support/loopback.js";
import { keyText, shellWord } from "../../statements/key-words.js";
import { readOptionFile } from "../../terminal/input.js";
import { limitsIn, placeIn } from "../server/up.js";
import type { Check, CheckResult } from "./check.js";

const DAY_MS = 86_400_000;
/** Time enough to get a new one. */
const SOON_DAYS = 14;

export const port: Check = {
  name: "port",
  look: async ({ host, port, owner, flags }) => {
    checkLimits(limitsIn(flags));
    const server = createServer();
    const listening = once(server, "listening");
    server.listen(port, host);
    try {
      await listening;
      return [{ says: port === 0 ? "any free port will be used" : `${host}:${port} is free` }];
    } catch (error) {
      return [portVerdict(`${host}:${port}`, error as NodeJS.ErrnoException, owner !== undefined)];
    } finally {
      server.close();
    }
  },
};

function portVerdict(place: string, { code, message }: NodeJS.ErrnoException, isOpen: boolean): CheckResult {
  if (code === "EADDRINUSE") {
    if (isOpen) return { says: `${place} is in use, and the cluster is running` };
    return {
      says: `another process is listening on ${place}`,
      fix: "stop that process, or choose another port: ayes up --port N",
    };
  }
  if (code === "EACCES") {
    return {
      says: `you do not have permission to listen on ${place}`,
      fix: "choose a port of 1024 or more: ayes up --port N",
    };
  }
  return {
    says: `cannot listen on ${place}: ${message}`,
    fix: "use an address of this computer: ayes up --host ADDRESS",
  };
}

export const certificate: Check = {
  name: "certificate",
  look: async ({ flags }) => {
    const { checkPlaceWith } = await import("../../../runtime/server/http/place.js");
    try {
      // The next check reports a missing token.
      checkPlaceWith(placeIn(flags), () => undefined);
    } catch (error) {
      const { detail = (error as Error).message, next } = error instanceof AyesError ? error.why : {};
      return [{ says: detail, fix: next ?? "correct --host, --tls-cert or --tls-key" }];
    }
    const { tlsCert } = flags;
    if (tlsCert === undefined) return [{ says: "no TLS certificate is set, so only this computer can connect" }];
    const fix = "get a new certificate from its issuer, and pass the files with --tls-cert and --tls-key";
    const shown = new X509Certificate(readOptionFile(tlsCert));
    return [expiryOf(tlsCert, Date.parse(shown.validTo), Date.parse(shown.validFrom), fix)];
  },
};

function expiryOf(what: string, endsAt: number, beginsAt: number, fix: string): CheckResult {
  if (Date.now() < beginsAt)
    return { says: `${what} is not valid before ${dayOf(beginsAt)}`, fix: `${fix}, or correct the clock` };
  return expiryVerdict(what, endsAt, fix);
}

/** Warns before a certificate or token ends. */
function expiryVerdict(what: string, endsAt: number, fix: string): CheckResult {
  const days = Math.floor((endsAt - Date.now()) / DAY_MS);
  if (days < 0) return { says: `${what} expired on ${dayOf(endsAt)}`, fix };
  const says = `${what} is valid until ${dayOf(endsAt)}`;
  return days < SOON_DAYS ? { says: `${says}, ${days} days from now`, fix } : { says };
}

function dayOf(at: number): string {
  return new Date(at).toISOString().slice(0, 10);
}

export const tokens: Check = {
  name: "tokens",
  look: async ({ folder, host }) => {
    const { readTokenFile, tokensPath } = await import("../../../runtime/cluster/data-folder/token-file.js");
    const { tokens: made, anonymous, isLost } = readTokenFile(tokensPath(folder));
    const { accessWithoutTokens } = await import("../../../runtime/server/access/local-users.js");
    const data = `--data ${shellWord(folder)}`;
    if (made.length === 0) {
      const fix = `ayes token add NAME --role admin ${data}`;
      if (isLost) return [{ says: "tokens.json is missing, so every client is refused", fix }];
      if (!isLoopback(host)) return [{ says: `other computers can reach ${host}, but no token exists`, fix }];
      if (anonymous === "refused") return [{ says: "the last token was removed, so every client is refused", fix }];
      return [{ says: `no tokens exist, so ${accessWithoutTokens(anonymous === "allowed")}` }];
    }
    const findings = made.flatMap(({ name, role, prefixes = [], expiresAt }) => {
      if (expiresAt === undefined) return [];
      // Without its prefixes, the new token would cover all keys.
      const scope = prefixes
        .map((prefix) => ` --prefix ${keyText({ terminal: true, prefix: "ayes " }, prefix)}`)
        .join("");
      const fix = `ayes token remove ${name} ${data}; ayes token add ${name} --role ${role}${scope} --expires 90d ${data}`;
      const verdict = expiryVerdict(`the token ${name}`, expiresAt, fix);
      return verdict.fix === undefined ? [] : [verdict];
    });
    return findings.length > 0 ? findings : [{ says: `all tokens (${made.length}) are valid, and none expires soon` }];
  },
};
