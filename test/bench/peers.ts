/** Other systems that keep a value on three servers, each of which flushes its writes. */

import { type ClientHttp2Session, connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { Pool } from "pg";
import { EtcdServer } from "../servers/etcd-server.js";
import { PostgresServer } from "../servers/postgres-server.js";
import { RedisServer } from "../servers/redis-server.js";

export type Peer = { put(key: string): Promise<unknown>; stop(): Promise<void> };

/** With its quotes, it has 100 bytes as JSON. */
export const VALUE = "v".repeat(98);

/** Two-phase commit by hand: nothing is written down that could finish it after a crash. */
export async function startPostgres(): Promise<Peer> {
  const settings = { fsync: "on", max_prepared_transactions: 400, max_connections: 100 };
  const servers = await Promise.all([1, 2, 3].map(() => PostgresServer.start(settings)));
  const pools = servers.map(({ options }) => new Pool({ ...options, max: 70, idleTimeoutMillis: 0 }));
  // To open a connection takes longer than to write a value.
  const clients = await Promise.all(pools.flatMap((pool) => Array.from({ length: 64 }, () => pool.connect())));
  for (const client of clients) client.release();
  const onAll = (text: string) => Promise.all(pools.map((pool) => pool.query(text)));
  await onAll("create table entries (key text primary key, value text)");
  let count = 0;
  return {
    async put(key) {
      const name = `bench-${++count}`;
      const insert = `insert into entries values ('${key}', '${VALUE}') on conflict (key) do update set value = excluded.value`;
      await onAll(`begin; ${insert}; prepare transaction '${name}'`);
      await onAll(`commit prepared '${name}'`);
    },
    async stop() {
      await Promise.all(pools.map((pool) => pool.end()));
      await Promise.all(servers.map((server) => server.stop()));
    },
  };
}

/** Over gRPC, as its own clients do: its gateway for JSON is slower. */
export async function startEtcd(): Promise<Peer & Record<"get" | "putApart", Peer["put"]> & { pids: number[] }> {
  const server = await EtcdServer.start(3, { flushes: true });
  const [address = ""] = server.url().slice("etcd://".length).split(/[,/]/);
  const session = connectHttp2(`http://${address}`);
  const idle: ClientHttp2Session[] = [];
  return {
    pids: server.members.flatMap(({ processes }) => processes.slice(0, 1)),
    put: (key) => callEtcd(session, "Put", key, VALUE),
    async putApart(key) {
      const own = idle.pop() ?? connectHttp2(`http://${address}`);
      await callEtcd(own, "Put", key, VALUE);
      idle.push(own);
    },
    async get(key) {
      if (!(await callEtcd(session, "Range", key)).includes(VALUE)) throw new Error(`etcd has lost ${key}`);
    },
    async stop() {
      for (const one of [session, ...idle]) one.close();
      await server.stop();
    },
  };
}

/** Sends a message whose first fields are these texts, each below 128 bytes. Resolves with the undecoded response. */
function callEtcd(session: ClientHttp2Session, method: string, ...fields: string[]): Promise<string> {
  const message = Buffer.from(fields.map((text, at) => String.fromCharCode(8 * at + 10, text.length) + text).join(""));
  const header = Buffer.alloc(5);
  header.writeUInt32BE(message.length, 1);
  return new Promise((resolve, reject) => {
    const path = `/etcdserverpb.KV/${method}`;
    const request = session.request({
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      te: "trailers",
    });
    let status: unknown;
    let response = "";
    request.on("trailers", (trailers) => {
      status = trailers["grpc-status"];
    });
    request.on("data", (chunk) => {
      response += chunk;
    });
    request.on("error", reject);
    request.on("close", () => (status === "0" ? resolve(response) : reject(new Error(`etcd answers ${status}`))));
    request.end(Buffer.concat([header, message]));
  });
}

/** A primary and two replicas. `WAIT` blocks its connection, so each writing client has its own. The reads share one pipeline. */
export async function startRedis(): Promise<Peer & Record<"get" | "putTogether" | "increment", Peer["put"]>> {
  const primary = await RedisServer.start();
  const servers = [primary, ...(await Promise.all([1, 2].map(() => RedisServer.start(primary))))];
  const reader = new RedisConnection(primary.port);
  const idle: RedisConnection[] = [];
  const write = async (commands: readonly string[][]) => {
    const connection = idle.pop() ?? new RedisConnection(primary.port);
    const replies = await Promise.all(connection.send(...commands, ["WAIT", "2", "0"]));
    if (replies.at(-1) !== ":2" || replies.some((reply) => reply.startsWith("-")))
      throw new Error(`Redis answers ${replies}`);
    idle.push(connection);
  };
  const set = (keys: readonly string[]) => write(keys.map((key) => ["SET", key, VALUE]));
  let batch: { keys: string[]; done: Promise<void> } | undefined;
  return {
    put: (key) => set([key]),
    increment: (key) => write([["INCR", key]]),
    // The writes of one tick share a pipeline and one `WAIT`, as an application can arrange by hand.
    putTogether(key) {
      batch ??= {
        keys: [],
        done: new Promise((resolve) => process.nextTick(resolve)).then(() => {
          const keys = batch?.keys ?? [];
          batch = undefined;
          return set(keys);
        }),
      };
      batch.keys.push(key);
      return batch.done;
    },
    async get(key) {
      const [value] = reader.send(["GET", key]);
      if ((await value) !== VALUE) throw new Error(`Redis has lost ${key}`);
    },
    async stop() {
      for (const connection of [reader, ...idle]) connection.close();
      await Promise.all(servers.map((server) => server.stop()));
    },
  };
}

/** Replies come in the order of the commands. The commands of one tick leave in one write, as with automatic pipelining. */
class RedisConnection {
  readonly #socket: Socket;
  readonly #waiting: ((reply: string) => void)[] = [];

  constructor(port: number) {
    this.#socket = connect({ host: "127.0.0.1", port, noDelay: true });
    let rest = "";
    this.#socket.on("data", (chunk) => {
      const lines = (rest + chunk).split("\r\n");
      rest = lines.pop() ?? "";
      // The length of a value stands on a line of its own.
      for (const line of lines) if (!/^\$\d/.test(line)) this.#waiting.shift()?.(line);
    });
  }

  send(...commands: readonly string[][]): Promise<string>[] {
    if (!this.#socket.writableCorked) {
      this.#socket.cork();
      process.nextTick(() => this.#socket.uncork());
    }
    return commands.map((words) => {
      this.#socket.write(`*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`);
      return new Promise((resolve) => this.#waiting.push(resolve));
    });
  }

  close(): void {
    this.#socket.destroy();
  }
}
