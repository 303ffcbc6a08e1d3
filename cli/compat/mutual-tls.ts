/** TLS links on which both ends show a certificate. It names one node of one cluster. */

import type { Socket } from "node:net";
import { createServer, connect as dial, type PeerCertificate, type Server } from "node:tls";
import type { Address } from "../../actors/transaction.js";
import { MUTUAL_TLS, peerOf } from "../../runtime/network/tls-peer.js";

/** The certificate of a node, its key, and the authority that signs those of all. All are PEM texts. */
export type Credentials = { certificate: string; key: string; authority: string };

/** The node that has to be at the other end. */
type Bearer = { cluster: string; node: Address };

const HANDSHAKE_MS = 10_000;

/** The URI that has to be the only alternative name of a node's certificate. */
export function certifiedName({ cluster, node }: Bearer): string {
  return `ayes://${cluster}/${node}`;
}

/** Listens. A link without a certificate of the authority goes to `refuse`, and is not read. */
export function listenSecured(
  credentials: Credentials,
  accept: (socket: Socket) => void,
  refuse: (why: Error) => void,
): Server {
  const demands = { ...MUTUAL_TLS, handshakeTimeout: HANDSHAKE_MS };
  const server = createServer({ ...contextOf(credentials), ...demands }, (socket) => {
    const peer = peerOf(socket, credentials.authority);
    if (peer.isTrusted) return accept(socket);
    socket.destroy();
    refuse(new Error(`the peer has no certificate signed by --tls-ca (${peer.code})`));
  });
  return server.on("tlsClientError", refuse);
}

/** Says `secureConnect` when the other end has proved to be `bearer`; fails otherwise. */
export function dialSecured(place: { host: string; port: number }, credentials: Credentials, bearer: Bearer): Socket {
  const checkServerIdentity = (_host: string, certificate: PeerCertificate) => flawOf(certificate, bearer);
  return dial({ ...place, ...contextOf(credentials), checkServerIdentity });
}

/** Throws unless the dialling side has proved to be `bearer`. */
export function requireProof(socket: Socket, { authority }: Credentials, bearer: Bearer): void {
  const peer = peerOf(socket, authority);
  const flaw = peer.isTrusted ? flawOf(peer.certificate, bearer) : new Error("the peer presented no valid certificate");
  if (flaw) throw flaw;
}

/** The name must be alone: a certificate for several nodes would let one speak for another. */
function flawOf({ subjectaltname = "none" }: PeerCertificate, bearer: Bearer): Error | undefined {
  const wanted = certifiedName(bearer);
  if (subjectaltname === `URI:${wanted}`) return undefined;
  return new Error(
    `the certificate is for ${JSON.stringify(subjectaltname.slice(0, 200))}, but must be for URI:${wanted} only`,
  );
}

function contextOf({ certificate, key, authority }: Credentials) {
  return { cert: certificate, key, ca: authority, minVersion: "TLSv1.3" } as const;
}
