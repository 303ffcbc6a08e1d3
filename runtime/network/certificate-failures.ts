/** Explains a connection that has failed because of a certificate, and names the machine whose certificate it is. */

import type { NodeId } from "../../actors/transaction.js";
import { type Certificates, endingsOf } from "./certificates.js";
import type { Stranger } from "./tls-peer.js";

/** Both machines may be healthy, so `next` takes the place of any advice to remove or empty a replica. */
export type CertificateFailure = { reason: string; next: string };

const LOADED = "Ayes loads the new files without a restart";
const CLOCKS = "check the clocks of both machines";
const SAME_AUTHORITY = "make sure that ca.pem on every machine lists the authority of every certificate";

/** `code` is OpenSSL's verdict on the certificate of `node`. Returns undefined if the code is about something else. */
export function failureOf(code: string, node: NodeId): CertificateFailure | undefined {
  const subject = `the certificate of ${node}`;
  if (code === "CERT_HAS_EXPIRED") {
    const next = `renew the certificate of ${node} with \`ayes cert --renew\`, and copy it to that machine. ${LOADED}`;
    return { reason: `${subject} has expired`, next };
  }
  if (code === "CERT_NOT_YET_VALID") return { reason: `${subject} is not valid yet`, next: CLOCKS };
  if (!/SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY)|CERT_SIGNATURE_FAILURE/.test(code)) return undefined;
  return { reason: `${subject} was signed by a different certificate authority`, next: SAME_AUTHORITY };
}

/** Why this machine's own certificate is of no use any more. OpenSSL has one code for an expired certificate and authority. */
export function ownFailure(own: Certificates): CertificateFailure | undefined {
  const expired = endingsOf(own).findLast(({ until }) => until <= Date.now());
  if (expired?.is !== "authority") return expired && failureOf("CERT_HAS_EXPIRED", own.name);
  const next = `replace the authority and the certificates of all machines. ${LOADED}`;
  return { reason: `the certificate authority of ${own.name} has expired`, next };
}

/** The participant `target` has answered with 401, although the certificate has not expired by this machine's clock. */
export function rejectionOf(own: Certificates, target: NodeId): CertificateFailure {
  return {
    reason: `${target} does not accept the certificate of ${own.name}`,
    next: `${SAME_AUTHORITY}, and ${CLOCKS}`,
  };
}

/** Why a server does not accept the certificate of its client. */
export function clientFailure({ code, name }: Stranger): CertificateFailure {
  const known = name === undefined ? undefined : failureOf(code, name);
  const reason = "the client did not present a certificate from the cluster's certificate authority";
  return known ?? { reason, next: "pass a certificate folder with --cert" };
}
