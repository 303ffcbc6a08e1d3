/** Compares the HTTP API of `ayes up` with etcd's HTTP gateway and an empty Hono application, or with another build. */

import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { addToken } from "../../../runtime/server/access/token-desk.js";
import { EtcdServer } from "../../servers/etcd-server.js";
import { LOAD, type Row, ratio } from "../applications.js";
import { dataFolder, type Started, startProgram, startUp } from "../ayes-server.js";
import { inTurn, type Work } from "../in-turn.js";
import { VALUE } from "../peers.js";
import { LightClient } from "./light-client.js";

const HERE = fileURLToPath(new URL("../../../../", import.meta.url));
/** The speed of a shared machine drifts within seconds, so the systems take turns in slices of this length. */
const SLICE_MS = 500;
/** The requests of each kind before it is measured. The puts come first, and write all keys that are read later. */
const WARM_UP = 6000;
const FILE = "f".repeat(1024);

type Requests = Record<string, Work>;
type System = { requests: Requests; stop(): Promise<void> };

/** The least shares of the baselines' rates. */
const BOUNDS: Readonly<Record<string, number>> = {
  "GET / etcd": 1.3,
  "GET / empty Hono": 0.28,
  "PUT / etcd": 0.8,
  "transaction / etcd": 1.3,
};

/** `beside` is the folder of another built checkout, which then is the only baseline. A build is measured with and without a token. */
export async function httpRows(rounds: number, forMs: number, beside?: string): Promise<Row[]> {
  const plan = { rounds: Math.ceil((rounds * forMs) / SLICE_MS), forMs: SLICE_MS, atOnce: LOAD.clients };
  const rows: Row[] = [];
  for (const hasToken of [false, true]) {
    const systems: Record<string, System> = { Ayes: await startAyes(HERE, hasToken) };
    if (beside !== undefined) systems.other = await startAyes(resolve(beside), hasToken);
    else Object.assign(systems, { etcd: await startEtcd(), "empty Hono": await startEmpty() });
    for (const kind of Object.keys(systems.Ayes?.requests ?? {})) {
      const works = Object.entries(systems).flatMap(([name, { requests }]) =>
        requests[kind] ? [[name, requests[kind]] as const] : [],
      );
      const { Ayes, ...others } = await inTurn(Object.fromEntries(works), { ...plan, warmUp: WARM_UP });
      const [title, rate] = [hasToken ? `${kind}, token` : kind, Ayes?.rate ?? 0];
      rows.push({ name: `${title}: per second`, value: rate, bound: "", holds: true, of: "" });
      for (const [name, other] of Object.entries(others))
        rows.push(ratio(`${title}: Ayes / ${name}`, rate, other.rate, BOUNDS[`${kind} / ${name}`]));
    }
    for (const system of Object.values(systems)) await system.stop();
  }
  return rows;
}

/** `count` counts the requests of one kind. No two concurrent requests write the same key. */
function requestsOf(client: LightClient): Requests {
  const put = (key: string) => ({ op: "put", key, value: VALUE });
  return {
    PUT: (count) => client.send("PUT", `/v1/keys/key/${count % LOAD.keys}`, `"${VALUE}"`),
    GET: (count) => client.send("GET", `/v1/keys/key/${1 + (count % WARM_UP)}`),
    "PUT with Idempotency-Key": (count) =>
      client.send("PUT", `/v1/keys/key/${count % LOAD.keys}`, `"${VALUE}"`, `idempotency-key: request-${count}\r\n`),
    transaction: (count) =>
      client.send("POST", "/v1/transactions", JSON.stringify({ operations: pairOf(count).map(put) })),
    job: () => client.send("POST", "/v1/jobs/mails", `{"data":"${VALUE}"}`),
    "file of 1 KiB": (count) => client.send("PUT", `/v1/files/file/${count % LOAD.keys}`, FILE),
  };
}

function pairOf(count: number): string[] {
  return [`from/${count % LOAD.keys}`, `to/${count % LOAD.keys}`];
}

async function startAyes(checkout: string, hasToken: boolean): Promise<System> {
  const data = dataFolder();
  const token = hasToken ? await addToken(data, { name: "bench", role: "client" }) : undefined;
  return systemOf(await startUp(checkout, data), requestsOf, token?.secret);
}

async function startEmpty(): Promise<System> {
  const server = await startProgram([fileURLToPath(new URL("./empty-app.js", import.meta.url))]);
  return systemOf(server, (client) => ({ GET: (count) => client.send("GET", `/v1/keys/key/${count}`) }));
}

/** The gateway takes keys and values in base64. etcd runs without authentication. */
async function startEtcd(): Promise<System> {
  const server = await EtcdServer.start(3, { flushes: true });
  const [address = ""] = server.url().slice("etcd://".length).split(/[,/]/);
  const value = btoa(VALUE);
  const put = (key: string) => ({ key: btoa(key), value });
  return systemOf({ url: `http://${address}`, stop: () => server.stop() }, (client) => {
    const post = (call: string, body: object) => client.send("POST", `/v3/kv/${call}`, JSON.stringify(body));
    return {
      PUT: (count) => post("put", put(`key/${count % LOAD.keys}`)),
      async GET(count) {
        const key = `key/${1 + (count % WARM_UP)}`;
        if (!(await post("range", { key: btoa(key) })).includes(value)) throw new Error(`etcd has lost ${key}`);
      },
      transaction: (count) => post("txn", { success: pairOf(count).map((key) => ({ requestPut: put(key) })) }),
    };
  });
}

function systemOf(server: Started, requestsFor: (client: LightClient) => Requests, token?: string): System {
  const client = new LightClient(server.url, token);
  return {
    requests: requestsFor(client),
    stop() {
      client.close();
      return server.stop();
    },
  };
}
