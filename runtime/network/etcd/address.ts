/** Addresses of etcd clusters: `etcd://10.0.0.1:2379,10.0.0.2:2379/shop`, or `etcds://` for TLS. */

import { AyesError } from "../../api/errors.js";
import { isLoopback } from "../../support/loopback.js";

export type EtcdAddress = {
  /** The URLs of its members. */
  members: readonly URL[];
  /** Begins all keys, with a slash at its end. */
  prefix: string;
  user?: { name: string; password: string };
};

const SHAPE = /^(etcds?):\/\/(?:([^:@/]+):([^@/]*)@)?([^@/?#]+)(?:\/([\w.-]{1,64}))?\/?$/;
const PORT = 2379;
const EXAMPLE = "etcd://10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379/shop";

export function isEtcd(url: string): boolean {
  return /^etcds?:/.test(url);
}

/** Reads an address. A password leaves this computer encrypted only. */
export function etcdAddress(url: string): EtcdAddress {
  const [, scheme, name, password = "", hosts = "", place = "ayes"] = SHAPE.exec(url) ?? [];
  if (scheme === undefined) throw unreadable();
  const members = hosts.split(",").map((host) => memberAt(host, scheme === "etcds"));
  const exposed = members.find(({ protocol, hostname }) => protocol === "http:" && !isLoopback(bare(hostname)));
  if (name !== undefined && exposed) {
    throw new AyesError(
      "invalid",
      `the etcd password would be sent to ${exposed.host} unencrypted. Use etcds:// instead of etcd://`,
    );
  }
  const user = name === undefined ? {} : { user: { name: decoded(name), password: decoded(password) } };
  return { members, prefix: `${place}/`, ...user };
}

function memberAt(host: string, isEncrypted: boolean): URL {
  const url = `${isEncrypted ? "https" : "http"}://${/:\d+$/.test(host) ? host : `${host}:${PORT}`}`;
  const parsed = URL.canParse(url) ? new URL(url) : undefined;
  if (parsed?.pathname !== "/") throw unreadable();
  return parsed;
}

function bare(hostname: string): string {
  return hostname.replace(/^\[|\]$/g, "");
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw unreadable();
  }
}

/** Leaves out what was given, since it may hold a password. */
function unreadable(): AyesError {
  return new AyesError("invalid", `the etcd URL is not valid. Use the form ${EXAMPLE}`);
}
