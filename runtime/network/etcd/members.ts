/** Asks the members of an etcd cluster for their state. That needs no quorum. */

import { etcdAddress } from "./address.js";
import { EtcdGateway, type GatewayOptions } from "./gateway.js";

export type EtcdMember = {
  name: string;
  address: string;
  /** A member is `unknown` if the URL does not name it. Ayes sends its credentials to no other address. */
  state: "leader" | "follower" | "unreachable" | "unknown";
  /** The size of its database, which counts against the storage quota. */
  sizeBytes?: number;
};

type Status = { header: { member_id: string }; leader?: string; dbSize?: string };
type Listed = { ID: string; name?: string; clientURLs?: string[] };
type Asked = { host: string; status?: Status; members?: Listed[] };

const HOW = { isRepeatable: true, isRead: true, withinMs: 3000 };

export async function membersAt(url: string, certificates: GatewayOptions): Promise<EtcdMember[]> {
  const address = etcdAddress(url);
  const asked = await Promise.all(
    address.members.map((one) => ask(one.host, new EtcdGateway({ ...address, members: [one] }, certificates))),
  );
  const listed = asked.find(({ members }) => members)?.members;
  if (!listed) return asked.map(({ host }) => ({ name: "", address: host, state: "unreachable" }));
  const members = listed.map(({ ID, name = "", clientURLs = [] }): EtcdMember => {
    const hosts = clientURLs.map((one) => new URL(one).host);
    const { host = hosts[0] ?? "", status } = asked.find((one) => one.status?.header.member_id === ID) ?? {};
    const isLeader = asked.some((one) => one.status?.leader === ID);
    if (status)
      return { name, address: host, state: isLeader ? "leader" : "follower", sizeBytes: Number(status.dbSize) };
    const wasAsked = asked.length >= listed.length || asked.some((one) => hosts.includes(one.host));
    if (wasAsked) return { name, address: host, state: "unreachable" };
    return { name, address: host, state: isLeader ? "leader" : "unknown" };
  });
  return members.sort((one, other) => one.name.localeCompare(other.name));
}

async function ask(host: string, gateway: EtcdGateway): Promise<Asked> {
  try {
    const { members } = await gateway.ask<{ members: Listed[] }>("/v3/cluster/member/list", {}, HOW);
    return { host, members, status: await gateway.ask<Status>("/v3/maintenance/status", {}, HOW) };
  } catch {
    return { host };
  } finally {
    gateway.close();
  }
}
