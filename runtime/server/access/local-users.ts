/**
 * Decides whom a server without tokens serves: its own user and root, and whoever has the owner's token. Linux lists the client's end of a
 * loopback connection in a table, with the user who owns it. Other systems have no such table, so their clients need the token.
 */

import { timingSafeEqual } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { type AddressInfo, BlockList, isIPv4, type Socket } from "node:net";
import { endianness } from "node:os";
import { AyesError } from "../../api/errors.js";
import { OWNER_HEADER, type OwnerTokenFile, ownerTokenOf, writeOwnerToken } from "../../network/owner-token.js";
import { tryOr } from "../../support/thrown-values.js";
import { bearerIn, digestOf, newSecret } from "./secret.js";
import { SocketTable } from "./socket-table.js";

/** `ProcSubset=pid` hides `/proc/net`, but not these paths. */
const TABLES = { ipv4: "/proc/self/net/tcp", ipv6: "/proc/self/net/tcp6" };
/** The kernel lists the sockets in pieces, and can skip a row while other sockets close. */
const TRIES = 3;
const ROOT = 0;

type Owner = { user: number; isOpen: boolean };

const readers = { ipv4: new SocketTable<Owner>(TABLES.ipv4), ipv6: new SocketTable<Owner>(TABLES.ipv6) };

/** Call it while a server listens: WSL 1 has the tables, but lists no socket in them. */
export function canNameUsers(): boolean {
  const hasRows = (path: string): boolean => existsSync(path) && /^ *\d+:/m.test(readFileSync(path, "latin1"));
  return tryOr(false, () => Object.values(TABLES).some(hasRows));
}

export function accessWithoutTokens(isEveryoneAllowed: boolean): string {
  if (!isEveryoneAllowed) return "only the user who starts the server, and root, have access";
  return "every user of this computer has full access, and so has every client of a proxy on it";
}

export class LocalUsers {
  readonly #token = ownerTokenOf(newSecret());
  readonly #digest = digestOf(this.#token);
  #file: OwnerTokenFile | undefined;
  readonly #isEveryoneAllowed: () => boolean;
  readonly #remedies: string;
  readonly #dataFolder: string | undefined;
  readonly #lookups = new WeakMap<Socket, Promise<void>>();
  readonly #own = new WeakSet<Socket>();

  /** `remedies` tell another user how the server's owner can let them in. */
  constructor(isEveryoneAllowed: () => boolean, remedies: string, dataFolder?: string) {
    this.#isEveryoneAllowed = isEveryoneAllowed;
    this.#remedies = remedies;
    this.#dataFolder = dataFolder;
  }

  get servesEveryone(): boolean {
    return this.#isEveryoneAllowed();
  }

  /** Writes the owner's token for the address at which the server listens. Returns how to remove it. */
  publish(address: AddressInfo): () => void {
    this.#file = writeOwnerToken(this.#token, address, this.#dataFolder);
    return () => this.#file?.remove();
  }

  isOwnerToken(secret: unknown): boolean {
    return typeof secret === "string" && timingSafeEqual(digestOf(secret), this.#digest);
  }

  /** The user of a proxy's connection says nothing about the proxy's client. */
  admits({ socket, headers }: IncomingMessage): boolean {
    if (this.#own.has(socket) && !isForwarded(headers)) return true;
    return this.isOwnerToken(headers[OWNER_HEADER]) || this.isOwnerToken(bearerIn(headers)) || this.servesEveryone;
  }

  /** Looks up the user of a connection once. `serves` refuses the connection until that has ended. */
  identify(socket: Socket): Promise<void> | undefined {
    if (this.serves(socket)) return undefined;
    return this.#lookups.getOrInsertComputed(socket, () => this.#lookUp(socket));
  }

  async #lookUp(socket: Socket): Promise<void> {
    const user = await userOf(socket).catch((error: NodeJS.ErrnoException) => {
      // A sandbox can forbid reading the tables.
      if (error.code === "EACCES" || error.code === "EPERM") return undefined;
      this.#lookups.delete(socket);
      throw new AyesError("unavailable", `the server cannot look up the user of this connection: ${error}`);
    });
    if (user === ROOT || (user !== undefined && user === process.geteuid?.())) this.#own.add(socket);
  }

  serves(socket: Socket): boolean {
    return this.#own.has(socket) || this.servesEveryone;
  }

  refusalOf({ headers }: IncomingMessage): { detail: string; next: string } {
    const proxied = isForwarded(headers) ? ", and a proxy hides who has sent this request" : "";
    const own = this.#file
      ? `as that user, send the header "authorization: Bearer $(cat ${this.#file.shown})", or pass that file with --token-file. It is new at each start`
      : "start the server with a writable home folder outside its data folder, where it keeps a token for that user";
    const detail = `this server has no tokens, so it serves only the user who has started it${proxied}`;
    return { detail, next: `${own}. Otherwise, ${this.#remedies}` };
  }
}

function isForwarded(headers: IncomingHttpHeaders): boolean {
  const client = headers["x-forwarded-for"] ?? headers["x-real-ip"] ?? headers.forwarded;
  return (client ?? headers["x-forwarded-host"] ?? headers["x-forwarded-proto"] ?? headers.via) !== undefined;
}

/** Undefined if the client has closed its socket. Such a row has no inode, and can show any user. */
async function userOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): Promise<number | undefined> {
  if (!remoteAddress || !localAddress) return undefined;
  const [from, to] = [remotePort, localPort].map((port = 0) => port.toString(16).padStart(4, "0"));
  const row = new RegExp(`: (\\w+):${from} (\\w+):${to}(?: \\S+){4} +(\\d+) +\\S+ +(\\d+)`, "gi");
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
