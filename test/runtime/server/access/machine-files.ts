/** Certificate chains whose dates and issuers a test chooses. */

import { createPublicKey } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { generate } from "selfsigned";

export const DAY_MS = 86_400_000;
/** `cert` has the certificate and its intermediates, and `ca` the root. */
export type Chain = { ca: string; cert: string; key: string };
/** `keyOf` renews or cross-signs that certificate. `fromDay` and `days` count from today. */
type Wanted = {
  by?: Chain;
  isAuthority?: boolean;
  fromDay?: number;
  days?: number;
  keyOf?: Chain;
  address?: string;
};

export async function issue(name: string, wanted: Wanted = {}): Promise<Chain> {
  const { by, isAuthority = !by, fromDay = -10, days = 365, keyOf, address = "127.0.0.1" } = wanted;
  const keyPair = keyOf && {
    privateKey: keyOf.key,
    publicKey: String(createPublicKey(keyOf.key).export({ type: "spki", format: "pem" })),
  };
  const { cert, private: key } = await generate([{ name: "commonName", value: name }], {
    keyType: "ec",
    algorithm: "sha256",
    notBeforeDate: new Date(Date.now() + fromDay * DAY_MS),
    notAfterDate: new Date(Date.now() + days * DAY_MS),
    ...(by && { ca: by }),
    ...(keyPair && { keyPair }),
    extensions: [
      { name: "basicConstraints", cA: isAuthority, critical: true },
      { name: "subjectAltName", altNames: [{ type: 7, ip: address }] },
    ],
  });
  return { ca: by?.ca ?? cert, cert: by && by.cert !== by.ca ? `${cert}\n${by.cert}` : cert, key };
}

/** Writes the folder that `--cert` takes. */
export function install(folder: string, chain: Chain): string {
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of Object.entries(chain)) writeFileSync(join(folder, `${name}.pem`), text, { mode: 0o600 });
  return folder;
}
