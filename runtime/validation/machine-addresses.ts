/** Addresses of machines: where the participants of a cluster listen, and what it takes to reach them. */

import type { MachineAddress } from "../api/cluster/shape.js";
import { AyesError } from "../api/errors.js";
import { isLoopback } from "../support/loopback.js";
import { mustBe } from "./expectations.js";

const PORT_MOST = 65_535;

export type Endpoint = { host: string; port: number };

/** Reads `HOST:PORT`. Throws `invalid`. */
export function endpointOf(address: unknown): Endpoint {
  const [, bracketed, plain, digits] = /^(?:\[([\da-f:]+)\]|([^\s:/@]+)):(\d{1,5})$/i.exec(String(address)) ?? [];
  const [host, port] = [bracketed ?? plain, Number(digits)];
  if (typeof address === "string" && host !== undefined && port <= PORT_MOST) return { host, port };
  throw mustBe("the address of a machine", "HOST:PORT, such as 10.0.0.2:8001", address);
}

/** Throws `invalid` for an address on another machine when there is no certificate to prove who is there. */
export function requireProof(address: MachineAddress, hasCertificate: boolean): void {
  if (hasCertificate || isLoopback(endpointOf(address).host)) return;
  const detail = `${address} is not a loopback address, so both ends need a TLS certificate. Create certificates with \`ayes cert\`, and pass this machine's certificate folder with --cert`;
  throw new AyesError("invalid", detail);
}
