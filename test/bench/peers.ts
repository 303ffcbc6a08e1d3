/** Programs that keep a value on three servers of their own, each of which flushes before it answers. Absent ones are left out. */

import { connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { Pool } from "pg";
import { EtcdServer, NO_ETCD } from "../servers/etcd-server.js";
import { NO_POSTGRES, PostgresServer } from "../servers/postgres-server.js";
import { NO_REDIS, RedisServer } from "../servers/redis-server.js";

export type Peer = {
  name: string;
  /** Values written per second by so many clients, each with one under way. */
  rate(clients: number, forMs: number): Promise<number>;
  stop(): Promise<void>;
};

const VALUE = "v".repeat(98);
const KEYS = 100_000;
/** Has no divisor in common with the number of keys, so that each comes once before any comes again. */
const STEP = 7919;

export async function startPeers(): Promise<Peer[]> {
  // Each server waits for the end of this process.
  process.setMaxListeners(20);
  const starts = [
    ["PREPARE on three PostgreSQL", NO_POSTGRES, startPostgres],
    ["etcd", NO_ETCD, startEtcd],
    ["SET on three Redis", NO_REDIS, startRedis],
  ] as const;
  const peers: Peer[] = [];
  for (const [name, missing, start] of starts) {
    if (missing) console.error(`${name} is not measured: ${missing}`);
    else peers.push(peerOf(name, await start()));
  }
  return peers;
}

type Started = { put(key: string): Promise<unknown>; stop(): Promise<void> };

function peerOf(name: string, { put, stop }: Started): Peer {
  let next = 0;
  return {
    name,
    stop,
    async rate(clients, forMs) {
      const start = performance.now();
      let done = 0;
      // No two clients write one key at a time: servers that know nothing of each other would wait in a circle.
      const client = async () => {
        for (; performance.now() - start < forMs; done += 1) {
          next += 1;
          await put(`key/${(next * STEP) % KEYS}`);
        }
      };
      await Promise.all(Array.from({ length: clients }, client));
      return (done * 1000) / (performance.now() - start);
    },
  };
}

/** Two-phase commit by hand: nothing is written down that could finish it after a crash. */
async function startPostgres(): Promise<Started> {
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
async function startEtcd(): Promise<Started> {
  const server = await EtcdServer.start(3, { flushes: true });
  const [address = ""] = server.url().slice("etcd://".length).split(/[,/]/);
  const session = connectHttp2(`http://${address}`);
  const headers = {
    ":method": "POST",
    ":path": "/etcdserverpb.KV/Put",
    "content-type": "application/grpc",
    te: "trailers",
  };
  return {
    put(key) {
      return new Promise<void>((resolve, reject) => {
        const request = session.request(headers);
        let status: unknown;
        request.on("trailers", (trailers) => {
          status = trailers["grpc-status"];
        });
        request.on("error", reject);
        request.on("close", () => (status === "0" ? resolve() : reject(new Error(`etcd answers ${status}`))));
        request.resume();
        request.end(putRequest(key));
      });
    },
    async stop() {
      session.close();
      await server.stop();
    },
  };
}

/** The message of a put, with the header of gRPC: a key and a value below 128 bytes. */
function putRequest(key: string): Buffer {
  const message = Buffer.from(
    `\n${String.fromCharCode(key.length)}${key}\x12${String.fromCharCode(VALUE.length)}${VALUE}`,
  );
  const header = Buffer.alloc(5);
  header.writeUInt32BE(message.length, 1);
  return Buffer.concat([header, message]);
}

/** Three servers that know nothing of each other: what is written to one of them alone stays there. */
async function startRedis(): Promise<Started> {
  const servers = await Promise.all([1, 2, 3].map(() => RedisServer.start()));
  const lines = servers.map(({ socket }) => new RedisLine(connect(socket)));
  return {
    put: (key) => Promise.all(lines.map((line) => line.set(key))),
    async stop() {
      for (const line of lines) line.close();
      await Promise.all(servers.map((server) => server.stop()));
    },
  };
}

/** Answers come in the order of the questions. */
class RedisLine {
  readonly #socket: Socket;
  readonly #waiting: (() => void)[] = [];

  constructor(socket: Socket) {
    this.#socket = socket;
    let rest = "";
    socket.on("data", (chunk) => {
      const answers = (rest + chunk).split("\r\n");
      rest = answers.pop() ?? "";
      for (const answer of answers) {
        if (answer !== "+OK") socket.destroy(new Error(`Redis answers ${answer}`));
        this.#waiting.shift()?.();
      }
    });
  }

  set(key: string): Promise<void> {
    this.#socket.write(`*3\r\n$3\r\nSET\r\n$${key.length}\r\n${key}\r\n$${VALUE.length}\r\n${VALUE}\r\n`);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  close(): void {
    this.#socket.destroy();
  }
}
