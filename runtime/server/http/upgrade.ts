/** Turns connections into links for programs that `connect`, after the same checks as for requests. */

import type { IncomingMessage, Server } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { NodeId } from "../../../actors/transaction.js";
import { CLIENT_HEADER, LINK_NAME, LINK_PATH } from "../../engines/remote/wire-format.js";
import { clientFailure } from "../../network/certificate-failures.js";
import { LINE_NAME, Line } from "../../network/connection.js";
import type { Availability, ServedCluster } from "./availability.js";
import { refusalOfHead } from "./capacity.js";
import type { Certificate } from "./certificate.js";
import type { HttpTraffic } from "./http-traffic.js";
import { errorForClient } from "./incidents.js";
import { ServedLink } from "./link-server.js";
import { type Answer, answerToError, refusal } from "./protocol/answers.js";
import { type Names, refusalOf } from "./protocol/guard.js";
import { answerRaw } from "./protocol/raw-answer.js";

/** Takes a line from another machine, and the node that its certificate names, if there is one. */
export type OnLine = (line: Line, bearer: NodeId | undefined) => void;

/** Returns the open links of a server, which change. Without `onLine`, no machine can dial it. */
export function acceptLinks(
  server: Server,
  availability: Availability,
  traffic: Pick<HttpTraffic, "answered">,
  certificate: Certificate | undefined,
  onLine?: OnLine,
): ReadonlySet<ServedLink> {
  const links = new Set<ServedLink>();
  const latestByClient = new Map<unknown, ServedLink>();
  const refuse = (incoming: IncomingMessage, socket: Duplex, answer: Answer) => {
    traffic.answered(incoming, answer.status);
    answerRaw(socket, answer);
  };
  const accept = (
    incoming: IncomingMessage,
    socket: Duplex,
    head: Buffer,
    { name, delayMs, authenticator, views }: ServedCluster,
  ) => {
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
  server.on("upgrade", (incoming: IncomingMessage, socket: Duplex, head: Buffer) => {
    // No page of a browser can ask for such an upgrade, and between machines the certificate counts, not the host name.
    const isLine = onLine !== undefined && incoming.headers.upgrade === LINE_NAME;
    const refused = refusalOfHead(incoming) ?? (isLine ? undefined : refusalOfUpgrade(incoming, availability.names));
    if (refused) return refuse(incoming, socket, refused);
    if (isLine) return acceptLine(incoming.socket, head, certificate, onLine);
    const { cluster } = availability;
    if ("status" in cluster) return refuse(incoming, socket, cluster);
    try {
      accept(incoming, socket, head, cluster);
    } catch (error) {
      refuse(incoming, socket, answerToError(errorForClient(error)));
    }
  });
  return links;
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
