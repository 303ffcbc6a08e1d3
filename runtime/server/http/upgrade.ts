/** Turns connections into links for programs that `connect`, after the same checks as for requests. */

import type { IncomingMessage, Server } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { NodeId } from "../../../actors/transaction.js";
import { CLIENT_HEADER, LINK_NAME, LINK_PATH } from "../../engines/remote/wire-format.js";
import { clientFailure } from "../../network/certificate-failures.js";
import { LINE_NAME, Line } from "../../network/connection.js";
import type { LocalUsers } from "../access/local-users.js";
import type { Availability, ServedCluster } from "./availability.js";
import { refusalOfHead } from "./capacity.js";
import type { Certificate } from "./certificate.js";
import type { HttpTraffic } from "./http-traffic.js";
import { errorForClient } from "./incidents.js";
import { ServedLink } from "./link-server.js";
import { type Answer, answerToError, refusal } from "./protocol/answers.js";
import { type Names, refusalOf } from "./protocol/guard.js";
import { answerRaw } from "./protocol/raw-answer.js";

const MACHINE_REMEDIES = "run all nodes as one user, or give each of them a certificate with --cert";

/** Takes a line from another machine, and the node that its certificate names, if there is one. */
export type OnLine = (line: Line, bearer: NodeId | undefined) => void;

/** Without `onLine`, no machine can dial the server. Without a certificate, the machines are processes of its `users`. */
type Machines = { certificate: Certificate | undefined; users: LocalUsers; onLine: OnLine | undefined };

/** Returns the open links of a server, which change. */
export function acceptLinks(
  server: Server,
  availability: Availability,
  traffic: Pick<HttpTraffic, "answered">,
  { certificate, users, onLine }: Machines,
): ReadonlySet<ServedLink> {
  const { links, accept } = openLinks();
  const refuse = (incoming: IncomingMessage, socket: Duplex, answer: Answer) => {
    traffic.answered(incoming, answer.status);
    answerRaw(socket, answer);
  };
  const admitLine = async (incoming: IncomingMessage, head: Buffer, take: OnLine): Promise<void> => {
    const { socket } = incoming;
    if (!certificate && !users.admits(incoming)) await users.identify(socket);
    if (socket.destroyed) return;
    if (certificate || users.admits(incoming)) acceptLine(socket, head, certificate, take);
    else refuse(incoming, socket, refusal(401, users.refusalOf(incoming).detail, MACHINE_REMEDIES));
  };
  const admitLink = async (incoming: IncomingMessage, head: Buffer): Promise<void> => {
    const { socket } = incoming;
    const before = availability.cluster;
    if ("status" in before) return refuse(incoming, socket, before);
    await before.authenticator.identify(incoming);
    // The server may have begun to shut down meanwhile.
    const { cluster } = availability;
    if ("status" in cluster) refuse(incoming, socket, cluster);
    else if (!socket.destroyed) accept(incoming, socket, head, cluster);
  };
  server.on("upgrade", (incoming: IncomingMessage, socket: Duplex, head: Buffer) => {
    // No page of a browser can ask for such an upgrade, and between machines the certificate counts, not the host name.
    const isLine = onLine !== undefined && incoming.headers.upgrade === LINE_NAME;
    const refused = refusalOfHead(incoming) ?? (isLine ? undefined : refusalOfUpgrade(incoming, availability.names));
    if (refused) return refuse(incoming, socket, refused);
    // Node has removed its own listener, and the client can reset the connection while its user is looked up.
    socket.on("error", () => socket.destroy());
    const admitting = isLine ? admitLine(incoming, head, onLine) : admitLink(incoming, head);
    admitting.catch((error: unknown) => refuse(incoming, socket, answerToError(errorForClient(error))));
  });
  return links;
}

type Accept = (incoming: IncomingMessage, socket: Duplex, head: Buffer, cluster: ServedCluster) => void;

function openLinks(): { links: ReadonlySet<ServedLink>; accept: Accept } {
  const links = new Set<ServedLink>();
  const latestByClient = new Map<unknown, ServedLink>();
  const accept: Accept = (incoming, socket, head, { name, delayMs, authenticator, views }) => {
    const client = authenticator.authenticate(incoming);
    const { grant } = client;
    // VOTE10. A client has given up its earlier connection, although this end may not have noticed.
    const secret = incoming.headers[CLIENT_HEADER];
    latestByClient.get(secret)?.cut();
    const link = new ServedLink(socket, head, views.of(grant).cluster, { name, delayMs, grant });
    const forget = authenticator.endWithCredential(client, () => socket.destroy());
    links.add(link);
    if (secret) latestByClient.set(secret, link);
    socket.once("close", () => {
      links.delete(link);
      if (latestByClient.get(secret) === link) latestByClient.delete(secret);
      forget();
    });
  };
  return { links, accept };
}

function acceptLine(socket: Socket, head: Buffer, certificate: Certificate | undefined, onLine: OnLine): void {
  const peer = certificate?.peerOf(socket);
  if (peer && !peer.isTrusted) {
    const { reason, next } = clientFailure(peer);
    return answerRaw(socket, refusal(401, reason, next));
  }
  socket.write(`HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${LINE_NAME}\r\n\r\n`);
  socket.setNoDelay(true);
  onLine(new Line(socket, head), peer?.name);
}

function refusalOfUpgrade(incoming: IncomingMessage, names: Names | undefined): Answer | undefined {
  const foreign = refusalOf(incoming, names);
  if (foreign) return foreign;
  if (incoming.url === LINK_PATH && incoming.headers.upgrade === LINK_NAME) return undefined;
  return refusal(
    400,
    `connection upgrades are supported only for Ayes clients, at ${LINK_PATH}`,
    "send the request without the upgrade header",
  );
}
