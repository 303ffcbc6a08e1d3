/**
 * Decides which users of this machine a server without tokens serves. Linux lists the client's end of a loopback connection in
 * `/proc/net/tcp`, with the user who owns it.
 */

import { existsSync } from "node:fs";
import { BlockList, isIPv4, type Socket } from "node:net";
import { endianness } from "node:os";
import { AyesError } from "../../api/errors.js";
import { SocketTable } from "./socket-table.js";

const TABLES = { ipv4: "/proc/net/tcp", ipv6: "/proc/net/tcp6" };
/** The kernel lists the sockets in pieces, and can skip a row while other sockets close. */
const TRIES = 3;
const ROOT = 0;

type Owner = { user: number; isOpen: boolean };

const readers = { ipv4: new SocketTable<Owner>(TABLES.ipv4), ipv6: new SocketTable<Owner>(TABLES.ipv6) };

export function canNameUsers(): boolean {
  return existsSync(TABLES.ipv4);
}

export function accessWithoutTokens(isEveryoneAllowed: boolean): string {
  if (!isEveryoneAllowed && canNameUsers()) return "only the user who starts the server, and root, have access";
  return "every user of this computer has full access, and so has every client of a proxy on it";
}

export class LocalUsers {
  readonly #canName = canNameUsers();
  readonly #isEveryoneAllowed: () => boolean;
  readonly #remedies: string;
  readonly #lookups = new WeakMap<Socket, Promise<void>>();
  readonly #own = new WeakSet<Socket>();

  /** `remedies` tell another user how the server's owner can let them in. */
  constructor(isEveryoneAllowed: () => boolean, remedies: string) {
    this.#isEveryoneAllowed = isEveryoneAllowed;
    this.#remedies = remedies;
  }

  get servesEveryone(): boolean {
    return !this.#canName || this.#isEveryoneAllowed();
  }

  /** Looks up the user of a connection once. `serves` refuses the connection until that has ended. */
  identify(socket: Socket): Promise<void> | undefined {
    if (this.serves(socket)) return undefined;
    return this.#lookups.getOrInsertComputed(socket, () => this.#lookUp(socket));
  }

  async #lookUp(socket: Socket): Promise<void> {
    const user = await userOf(socket).catch((error: unknown) => {
      this.#lookups.delete(socket);
      throw new AyesError("unavailable", `the server cannot look up the user of this connection: ${error}`);
    });
    if (user === ROOT || (user !== undefined && user === process.geteuid?.())) this.#own.add(socket);
  }

  serves(socket: Socket): boolean {
    return this.#own.has(socket) || this.servesEveryone;
  }

  get refusal(): { detail: string; next: string } {
    return { detail: "this server has no tokens, so it serves only the user who has started it", next: this.#remedies };
  }
}

/** Undefined if the client has closed its socket. Such a row has no inode, and can show any user. */
async function userOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): Promise<number | undefined> {
  if (!remoteAddress || !localAddress) return undefined;
  const [from, to] = [remotePort, localPort].map((port = 0) => port.toString(16).padStart(4, "0"));
  const row = new RegExp(`: (\\w+):${from} (\\w+):${to}(?: \\S+){4} +(\\d+) +\\S+ (\\d+)`, "gi");
  const search = (lines: string): Owner | undefined => {
    for (const [, client = "", server = "", user, inode] of lines.matchAll(row))
      if (isAddress(client, remoteAddress) && isAddress(server, localAddress))
        return { user: Number(user), isOpen: inode !== "0" };
    return undefined;
  };
  // Java connects to an IPv4 address from an IPv6 socket.
  const order = isIPv4(remoteAddress) ? [readers.ipv4, readers.ipv6] : [readers.ipv6, readers.ipv4];
  for (const reader of Array.from({ length: TRIES }, () => order).flat()) {
    const owner = await reader.find(search);
    if (owner) return owner.isOpen ? owner.user : undefined;
  }
  return undefined;
}

/** The table has each 32 bits of an address in the processor's byte order. */
function isAddress(hex: string, address: string): boolean {
  const bytes = Buffer.from(hex, "hex");
  if (endianness() === "LE") bytes.swap32();
  const list = new BlockList();
  list.addAddress(address, isIPv4(address) ? "ipv4" : "ipv6");
  if (bytes.length === 4) return list.check(bytes.join("."), "ipv4");
  return list.check(bytes.toString("hex").replace(/.{4}(?!$)/g, "$&:"), "ipv6");
}
