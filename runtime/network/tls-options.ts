/** Converts the certificates in the options of `connect` to what Node's TLS takes. */

import type { ConnectOptions } from "../api/connect-options.js";
import { AyesError } from "../api/errors.js";

const PASS_CONTENT = "It needs the content of a PEM file, not a path or another format";

/** Throws `invalid` for a certificate or key that no TLS connection could use. */
export function tlsIn({ ca, cert, key }: ConnectOptions): { ca?: string; cert?: string; key?: string } {
  return {
    ...(ca !== undefined && { ca: asText(ca) }),
    ...(cert !== undefined && { cert: pemIn("cert", cert) }),
    ...(key !== undefined && { key: pemIn("key", key) }),
  };
}

/** OpenSSL reports an encrypted key as a cancelled operation. */
export function requireNoPassphrase(key: string, place: string): void {
  if (!/^(-----BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: 4,ENCRYPTED)/m.test(key)) return;
  const next = "remove the passphrase with `openssl pkey -in KEY -out NEW_KEY`, and use the new file";
  throw new AyesError("invalid", `the private key in ${place} has a passphrase, which Ayes cannot ask for`, { next });
}

/** Node ignores an authority that is not PEM, and then trusts no server. Returns the advice for that mistake. */
export function adviceOnCa({ ca = "" }: ConnectOptions): string | undefined {
  return isUsable(asText(ca)) ? undefined : `the option \`ca\` holds no certificate. ${PASS_CONTENT}`;
}

function pemIn(option: string, given: string | Uint8Array): string {
  const text = asText(given);
  if (option === "key") requireNoPassphrase(text, "the option `key`");
  if (isUsable(text)) return text;
  throw new AyesError("invalid", `the option \`${option}\` cannot be read, so no connection was made. ${PASS_CONTENT}`);
}

/** Node takes an empty text for a missing option. */
function isUsable(text: string): boolean {
  return text === "" || text.includes("-----BEGIN ");
}

function asText(pem: string | Uint8Array): string {
  return typeof pem === "string" ? pem : Buffer.from(pem).toString();
}
