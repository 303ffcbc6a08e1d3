/** Links under mutual TLS: a peer that cannot prove to be a node of this cluster is not heard, whatever it says. */

import { connect, type Socket } from "node:net";
import { connect as connectSecured } from "node:tls";
import { type Credentials, certifiedName } from "../../cli/compat/mutual-tls.js";
import { TcpTransport } from "../../cli/compat/tcp.js";
import { until } from "../../cli/terminal/polling.js";
import { encodeFrame } from "../../runtime/network/frames.js";
import { encodeHello } from "../../runtime/nodes/transport/socket.js";
import { contains, type Test, t } from "../tap.js";
import { credentialsOf, newAuthority, signedFor } from "./certificates.js";
import { envelope } from "./links.js";
import { freePorts } from "./ports.js";
import { transportContract } from "./transport.js";

const CLUSTER = "abc";
const authority = await newAuthority("the cluster's own");
const stranger = await newAuthority("somebody else's");
const ADDRESSES = ["n1", "n2", "target", "a", "b", "c", "d", "nobody"];

async function places(addresses: readonly string[]): Promise<Map<string, number>> {
  const free = await freePorts(addresses.length);
  return new Map(addresses.map((address, index) => [address, free[index] ?? 0]));
}

/** One end, what it heard, and why it refused peers. */
async function listener(t: Test, self: string, ports: ReadonlyMap<string, number>, credentials: Credentials) {
  const heard: string[] = [];
  const refused: string[] = [];
  const transport = new TcpTransport(
    { cluster: CLUSTER, self, epoch: 1, ports, credentials, complain: (why) => refused.push(why) },
    ({ source, seq }) => heard.push(`${source} says ${seq}`),
    ({ peer, up }) => heard.push(`${peer} ${up ? "up" : "down"}`),
  );
  await transport.listen();
  t.teardown(() => transport.close());
  return { transport, heard, refused };
}

transportContract(t, "tcp with certificates", (t) => {
  const ports = places(ADDRESSES);
  const joined = new Map<string, { epoch: number; up: Set<string> }>();
  return {
    join: async (self, deliver) => {
      const [epoch, up] = [(joined.get(self)?.epoch ?? 0) + 1, new Set<string>()];
      const credentials = await credentialsOf(CLUSTER, self, authority);
      const transport = new TcpTransport(
        { cluster: CLUSTER, self, epoch, ports: await ports, credentials },
        deliver,
        (word) => (word.up ? up.add(word.peer) : up.delete(word.peer)),
      );
      await transport.listen();
      t.teardown(() => transport.close());
      joined.set(self, { epoch, up });
      const all = [...joined];
      await until(`everybody knows of ${self}`, () =>
        all.every(([one, { up }]) => all.every(([other]) => one === other || up.has(other))),
      );
      return transport;
    },
  };
});

t.test("whoever dials without the right certificate is refused, with the reason, and nothing is heard", async (t) => {
  const ports = await places(["peer", "n1"]);
  const { heard, refused } = await listener(t, "n1", ports, await credentialsOf(CLUSTER, "n1", authority));
  const port = ports.get("n1") ?? 0;
  const own = await credentialsOf(CLUSTER, "peer", authority);
  const both = [certifiedName({ cluster: CLUSTER, node: "peer" }), certifiedName({ cluster: CLUSTER, node: "x" })];
  const hello = encodeHello({ cluster: CLUSTER, source: "peer", epoch: 3 });
  const says = Buffer.concat([hello, encodeFrame(envelope("peer", "n1", 1, undefined, 3))]);
  const liars: Record<string, [Partial<Credentials> | undefined, RegExp]> = {
    "no TLS at all": [undefined, /./],
    "no certificate": [{}, /no certificate signed by --tls-ca/],
    "a certificate of another authority": [
      await credentialsOf(CLUSTER, "peer", stranger),
      /no certificate signed by --tls-ca/,
    ],
    "one of another cluster": [await credentialsOf("xyz", "peer", authority), /ayes:\/\/xyz\/peer.*but must be for/],
    "one of another node": [await credentialsOf(CLUSTER, "x", authority), /ayes:\/\/abc\/x.*but must be for/],
    "one for several nodes": [await signedFor(both, authority), /ayes:\/\/abc\/x.*peer only/],
    "one that is over": [await signedFor(both.slice(0, 1), authority, Date.now() - 1000), /CERT_HAS_EXPIRED/],
  };
  for (const [lie, [credentials, reason]] of Object.entries(liars)) {
    const socket = credentials ? secured(port, credentials) : connect(port, "127.0.0.1");
    const over = closed(socket);
    socket.write(says);
    await over;
    t.same(heard, [], lie);
    await until(`it is told of ${lie}`, () => refused.length > 0);
    t.match(refused.join(), reason);
    refused.splice(0);
  }
  const honest = secured(port, own);
  honest.write(says);
  await until("who proves to be the peer is heard", () => heard.length === 2);
  honest.destroy();
  await until("until it is gone", () => heard.length === 3);
  const former = secured(port, own);
  const over = closed(former);
  former.write(says);
  await over;
  t.same(heard, ["peer up", "peer says 1", "peer down"], "an incarnation that is over is not linked again");
});

t.test("whoever listens where a peer should be, and cannot prove to be it, is not told anything", async (t) => {
  const ports = await places(["n1", "peer"]);
  const real = await listener(t, "n1", ports, await credentialsOf(CLUSTER, "n1", authority));
  const other = await credentialsOf(CLUSTER, "x", authority);
  const pretender = await listener(t, "peer", ports, other);
  await until("the one that dials finds out", () => real.refused.some((why) => /but must be for/.test(why)));
  t.match(
    real.refused.join(),
    contains('the certificate is for "URI:ayes://abc/x", but must be for URI:ayes://abc/peer only'),
  );
  t.same([real.heard, pretender.heard], [[], []]);
});

t.test("links with another machine are not made without certificates", async (t) => {
  const options = { cluster: CLUSTER, self: "n1", epoch: 1, ports: new Map([["n1", 1]]) };
  const make = (host: string) =>
    new TcpTransport(
      { ...options, hosts: new Map([["n2", host]]) },
      () => undefined,
      () => undefined,
    );
  for (const host of ["192.0.2.1", "0.0.0.0", "::", "127.0.0.1.example.org"])
    t.throws(() => make(host), /certificates/);
  for (const host of ["127.0.0.1", "127.8.8.8", "::1"]) t.doesNotThrow(() => make(host));
});

function secured(port: number, { certificate, key }: Partial<Credentials>): Socket {
  return connectSecured({
    port,
    host: "127.0.0.1",
    ca: authority.certificate,
    checkServerIdentity: () => undefined,
    ...(certificate !== undefined && { cert: certificate, key }),
  });
}

/** Resolves when the other end has hung up. */
function closed(socket: Socket): Promise<void> {
  socket.resume();
  socket.on("error", () => undefined);
  return new Promise((resolve) => socket.once("close", () => resolve()));
}
