/** A Redis server of a test's own, if this computer has the package. It flushes each write before it answers. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "../contract/ports.js";
import { skipWithoutServer } from "../requirements.js";
import { ServerProcess } from "./server-process.js";

const PROGRAM = "/usr/bin/redis-server";

export const NO_REDIS = skipWithoutServer("Redis", existsSync(PROGRAM));

export class RedisServer extends ServerProcess {
  readonly port: number;

  private constructor(port: number) {
    super("redis");
    this.port = port;
  }

  /** With `primary`, the server starts as a replica of that one. */
  static async start(primary?: RedisServer): Promise<RedisServer> {
    const [port = 0] = await freePorts(1);
    const server = new RedisServer(port);
    const settings = {
      bind: "127.0.0.1",
      port: String(port),
      unixsocket: server.socket,
      dir: server.folder,
      save: "",
      appendonly: "yes",
      appendfsync: "always",
      "repl-diskless-sync-delay": "0",
    };
    const words = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, value]);
    if (primary) words.push("--replicaof", "127.0.0.1", String(primary.port));
    await server.startWith({
      program: "/bin/sh",
      // It speaks on its standard output.
      words: ["-c", 'exec "$0" "$@" >&2', PROGRAM, ...words],
      ready: /ready to accept connections/i,
      stillThere: /Address already in use/,
    });
    return server;
  }

  get socket(): string {
    return join(this.folder, "socket");
  }
}
