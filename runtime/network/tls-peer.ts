/** Says who the client of a TLS connection is. Every listener that takes client certificates asks here. */

import { constants, X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { type DetailedPeerCertificate, type PeerCertificate, TLSSocket } from "node:tls";
import { tryOr } from "../support/thrown-values.js";
import { issuersOf, parseCertificates } from "./certificates.js";

/**
 * The listener refuses a client itself, so that it can give the reason. It resumes no TLS sessions, because a session does not
 * keep the client's intermediate certificates, without which the chain cannot be checked again.
 */
export const MUTUAL_TLS = {
  requestCert: true,
  rejectUnauthorized: false,
  secureOptions: constants.SSL_OP_NO_TICKET,
  minVersion: "TLSv1.3",
} as const;

/** `code` is OpenSSL's name for the reason. `name` is the common name that the refused certificate claims. */
export type Stranger = { isTrusted: false; code: string; name?: string };
export type Peer = { isTrusted: true; name: string; certificate: PeerCertificate } | Stranger;

/** A verdict holds for the authorities in `ca`, until the first certificate of the chain expires. */
type Verdict = { ca: string; peer: Peer; until: number };

const ANONYMOUS: Stranger = { isTrusted: false, code: "PEER_DID_NOT_RETURN_A_CERTIFICATE" };
/** Verifying the signatures costs more than most requests. */
const verdicts = new WeakMap<Socket, Verdict>();
const sentChains = new WeakMap<Socket, X509Certificate[]>();

/** Trusts a client whose certificate is present, leads to an authority in the PEM text `ca`, and is valid now. */
export function peerOf(socket: Socket, ca: string): Peer {
  if (!(socket instanceof TLSSocket)) return ANONYMOUS;
  const known = verdicts.get(socket);
  const verdict = known?.ca === ca ? known : { ca, ...verify(socket, ca) };
  verdicts.set(socket, verdict);
  const { peer, until } = verdict;
  return peer.isTrusted && !(Date.now() < until)
    ? { isTrusted: false, code: "CERT_HAS_EXPIRED", name: peer.name }
    : peer;
}

function verify(socket: TLSSocket, ca: string): Omit<Verdict, "ca"> {
  const certificate = socket.getPeerCertificate(true);
  const [own, ...others] = chainOf(certificate);
  // Node sets `authorized` for a resumed TLS 1.3 session even if its client has never shown a certificate.
  if (!own) return { peer: ANONYMOUS, until: 0 };
  const name = String(certificate.subject?.CN ?? "an unnamed client");
  const refused = (code: string): Omit<Verdict, "ca"> => ({ peer: { isTrusted: false, code, name }, until: 0 });
  if (!socket.authorized) return refused(String(socket.authorizationError));
  // Deno resumes sessions despite `MUTUAL_TLS`, and then sets `authorized` for a certificate that it has refused before.
  if (Date.now() < Date.parse(own.validFrom)) return refused("CERT_NOT_YET_VALID");
  const through = (intermediates: X509Certificate[]): X509Certificate[] | undefined =>
    issuersOf(own, intermediates.filter(isValidNow), parseCertificates(ca, "ca.pem"));
  const issuers = tryOr(undefined, () => through(others) ?? through(sentBy(socket)));
  if (!issuers) return refused("UNABLE_TO_GET_ISSUER_CERT");
  const until = Math.min(...[own, ...issuers].map(({ validTo }) => Date.parse(validTo)));
  return { peer: { isTrusted: true, name, certificate }, until };
}

function isValidNow({ validFrom, validTo }: X509Certificate): boolean {
  return Date.parse(validFrom) <= Date.now() && Date.now() < Date.parse(validTo);
}

/**
 * All intermediates that the client has sent. TLS 1.3 allows spare certificates and any order, and `getPeerCertificate` then leaves
 * some out. The result is kept, because `getPeerX509Certificate` removes the intermediates from the socket.
 */
function sentBy(socket: TLSSocket): X509Certificate[] {
  const known = sentChains.get(socket);
  if (known) return known;
  const sent: X509Certificate[] = [];
  let next = socket.getPeerX509Certificate()?.issuerCertificate;
  for (; next && !sent.includes(next); next = next.issuerCertificate) sent.push(next);
  sentChains.set(socket, sent);
  return sent;
}

/** Node makes a root its own issuer, and gives `null` for a closed socket. */
function chainOf(leaf: DetailedPeerCertificate | null): X509Certificate[] {
  const chain = new Set<DetailedPeerCertificate>();
  for (let next = leaf; next?.raw && !chain.has(next); next = next.issuerCertificate) chain.add(next);
  return [...chain].map(({ raw }) => new X509Certificate(raw));
}
