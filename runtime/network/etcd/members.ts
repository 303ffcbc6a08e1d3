/** Asks the members of an etcd cluster for their state. That needs no quorum. */

import { text } from "node:stream/consumers";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { compact } from "../../support/defined-properties.js";
import { type EtcdAddress, etcdAddress } from "./address.js";
import { isFromEtcd } from "./failures.js";
import { EtcdGateway, type GatewayOptions } from "./gateway.js";

export type EtcdMember = {
  name: string;
  address: string;
  /**
   * A member is `running` if it answers, but refuses to give its status. It is `unknown` if the URL does not name it. Ayes sends its
   * credentials to no other address.
   */
  state: "leader" | "follower" | "running" | "unreachable" | "unknown";
  /** The size of its database, which counts against the storage quota. */
  sizeBytes?: number;
  quotaBytes?: number;
  /** The alarms of the whole cluster, as this member knows them. With `NOSPACE`, etcd refuses writes. */
  alarms?: string[];
};

type Headed = { header: { member_id: string } };
type Status = Headed & { leader?: string; dbSize?: string; errors?: string[] };
type List = Headed & { members: { ID: string; name?: string; clientURLs?: string[] }[] };
type Asked = { host: string; isRunning: boolean; list?: List; status?: Status; quotaBytes?: number };

const HOW = { isRepeatable: true, isRead: true, withinMs: 3000 };

export async function membersAt(url: string, certificates: GatewayOptions): Promise<EtcdMember[]> {
  const address = etcdAddress(url);
  const asked = await Promise.all(address.members.map((one) => ask(one, address, certificates)));
  const listed = asked.find(({ list }) => list)?.list?.members;
  if (!listed) return asked.map((one) => ({ name: "", address: one.host, ...stateOf(one, false) }));
  const members = listed.map(({ ID, name = "", clientURLs = [] }): EtcdMember => {
    const hosts = clientURLs.map((one) => new URL(one).host);
    const own =
      asked.find(({ list, status }) => (list ?? status)?.header.member_id === ID) ??
      asked.find(({ host }) => hosts.includes(host));
    const isLeader = asked.some((one) => one.status?.leader === ID);
    if (own) return { name, address: own.host, ...stateOf(own, isLeader) };
    const state = asked.length >= listed.length ? "unreachable" : isLeader ? "leader" : "unknown";
    return { name, address: hosts[0] ?? "", state };
  });
  return members.sort((one, other) => one.name.localeCompare(other.name));
}

function stateOf({ isRunning, status, quotaBytes }: Asked, isLeader: boolean): Omit<EtcdMember, "name" | "address"> {
  if (!status) return { state: isRunning ? "running" : "unreachable" };
  const alarms = [...new Set(status.errors?.flatMap((error) => /alarm:\s*(\w+)/.exec(error)?.[1] ?? []))];
  const state = isLeader ? "leader" : "follower";
  return { state, sizeBytes: Number(status.dbSize), ...compact({ quotaBytes }), alarms };
}

/** A login needs a quorum, so it follows only if the member has refused to answer without one. */
async function ask(member: URL, { user, prefix }: EtcdAddress, certificates: GatewayOptions): Promise<Asked> {
  const asked: Asked = { host: member.host, isRunning: false };
  for (const login of user ? [{}, { user }] : [{}]) {
    const gateway = new EtcdGateway({ members: [member], prefix, ...login }, certificates);
    try {
      asked.list ??= await gateway.ask<List>("/v3/cluster/member/list", {}, HOW);
      asked.status = await gateway.ask<Status>("/v3/maintenance/status", {}, HOW);
      return { ...asked, isRunning: true, ...compact({ quotaBytes: await quotaOf(gateway) }) };
    } catch (error) {
      asked.isRunning ||= asked.list !== undefined || isFromEtcd(error);
      if (!isFromEtcd(error)) break;
    } finally {
      gateway.close();
    }
  }
  return asked;
}

/** Before 3.6, etcd gives its quota only among its metrics. A proxy may hide them. */
async function quotaOf(gateway: EtcdGateway): Promise<number | undefined> {
  const reading = gateway.open("/metrics", {}, HOW.withinMs).then(text);
  const metrics = await within(HOW.withinMs, reading).catch(() => "");
  const bytes = metrics === TIMED_OUT ? 0 : Number(/^etcd_server_quota_backend_bytes (\S+)/m.exec(metrics)?.[1]);
  return bytes > 0 ? bytes : undefined;
}
