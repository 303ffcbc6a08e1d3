/** An etcd cluster of its own for a test, of one member or several, if this computer has the package. */

import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { etcdAddress } from "../../runtime/network/etcd/address.js";
import { EtcdClient } from "../../runtime/network/etcd/client.js";
import { freePorts } from "../contract/ports.js";
import { skipUnlessChosen, skipWithoutServer } from "../requirements.js";
import { ServerProcess } from "./server-process.js";

const PROGRAM = "/usr/bin/etcd";

/** For the tests of a file that needs a server: `t.test(name, { skip: NO_ETCD }, ...)`. */
export const NO_ETCD = skipUnlessChosen("etcd") || skipWithoutServer("etcd", existsSync(PROGRAM));

type Ports = { client: number; peer: number };
type Certificate = { certificate: string; key: string };
type Options = {
  /** With one it answers over TLS only. */
  certificate?: Certificate;
  /** Default: no, since no test cuts the power. */
  flushes?: boolean;
  settings?: Readonly<Record<string, string | number>>;
  /** Gives each member a disk of its own, which needs root. */
  diskMb?: number | undefined;
};
type Shared = Options & { all: string };

export class EtcdServer {
  readonly members: readonly ServerProcess[];
  readonly #ports: readonly Ports[];

  private constructor(ports: readonly Ports[]) {
    this.#ports = ports;
    this.members = ports.map(() => new ServerProcess("etcd"));
  }

  /** Starts an empty one. */
  static async start(members = 1, options: Options = {}): Promise<EtcdServer> {
    const free = await freePorts(members * 2);
    const ports = Array.from({ length: members }, (_, index) => {
      return { client: free[index * 2] ?? 0, peer: free[index * 2 + 1] ?? 0 };
    });
    const server = new EtcdServer(ports);
    const { diskMb } = options;
    if (diskMb !== undefined) for (const member of server.members) member.limitDisk(diskMb);
    const all = ports.map(({ peer }, index) => `m${index}=http://127.0.0.1:${peer}`).join(",");
    await Promise.all(
      server.members.map((member, index) => member.startWith(partsOf(member, index, ports, { all, ...options }))),
    );
    return server;
  }

  /** The address for `connect`, with a prefix of its own for each test. */
  url(prefix = "test"): `etcd://${string}` {
    return `etcd://${this.#ports.map(({ client }) => `127.0.0.1:${client}`).join(",")}/${prefix}`;
  }

  client(prefix?: string): EtcdClient {
    return new EtcdClient(etcdAddress(this.url(prefix)));
  }

  /** The place of the member that leads. */
  async leader(): Promise<number> {
    type Status = { leader: string; header: { member_id: string } };
    const ask = async ({ client }: Ports): Promise<Status | undefined> => {
      const url = `http://127.0.0.1:${client}/v3/maintenance/status`;
      const answer = await fetch(url, { method: "POST", body: "{}" }).catch(() => undefined);
      return answer && ((await answer.json()) as Status);
    };
    const seen = await Promise.all(this.#ports.map(ask));
    return seen.findIndex((status) => status !== undefined && status.leader === status.header.member_id);
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.map((member) => member.stop()));
  }
}

function partsOf(
  { folder }: ServerProcess,
  index: number,
  ports: readonly Ports[],
  { all, certificate, flushes = false, settings = {} }: Shared,
) {
  const scheme = certificate ? "https" : "http";
  const [own, peer] = [`${scheme}://127.0.0.1:${ports[index]?.client}`, `http://127.0.0.1:${ports[index]?.peer}`];
  const [cert, key] = [join(folder, "cert.pem"), join(folder, "key.pem")];
  if (certificate) writeFileSync(cert, certificate.certificate);
  if (certificate) writeFileSync(key, certificate.key);
  const words = Object.entries({
    name: `m${index}`,
    "data-dir": join(folder, "data"),
    "listen-client-urls": own,
    "advertise-client-urls": own,
    "listen-peer-urls": peer,
    "initial-advertise-peer-urls": peer,
    "initial-cluster": all,
    "log-level": "info",
    ...(certificate && { "cert-file": cert, "key-file": key }),
    ...settings,
  });
  return {
    program: PROGRAM,
    words: [
      ...words.flatMap(([name, value]) => [`--${name}`, String(value)]),
      ...(flushes ? [] : ["--unsafe-no-fsync"]),
    ],
    ready: /ready to serve client requests/,
    stillThere: /address already in use/,
  };
}
