/** Converts the certificates in the options of `connect` to what Node's TLS takes. */

import type { ConnectOptions } from "../api/connect-options.js";

export function tlsIn({ ca, cert, key }: ConnectOptions): { ca?: string; cert?: string; key?: string } {
  return {
    ...(ca !== undefined && { ca: asText(ca) }),
    ...(cert !== undefined && { cert: asText(cert) }),
    ...(key !== undefined && { key: asText(key) }),
  };
}

function asText(pem: string | Uint8Array): string {
  return typeof pem === "string" ? pem : Buffer.from(pem).toString();
}
