/** HTTP clients that send an `Idempotency-Key` with every request and repeat it, that delete ranges, and that download. */

import { once } from "node:events";
import { get } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { factsIn, SMALL, withServer } from "../commands.js";
import type { Program, Scene } from "../program.js";

type Call = readonly [method: string, path: string, body?: unknown, headers?: object];

const ADD = { op: "add", key: "paid", delta: 10 };
const WRITES: readonly Call[] = [
  ["PUT", "keys/stock", 5],
  ["PUT", "keys/session?ttlMs=600000", "ann"],
  ["POST", "transactions", { operations: [ADD] }],
  ["POST", "transactions", { operations: [ADD], checks: [{ key: "stock", is: "exists" }] }],
  ["POST", "transactions", { operations: [ADD], checks: [{ key: "gin", is: "exists" }] }],
  ["DELETE", "keys/session?existed=true"],
  ["DELETE", "keys/stock"],
  ["PUT", "files/small", "hello", { "if-none-match": "*" }],
  ["PUT", "files/large", "x".repeat(200_000)],
  ["PUT", "files/large", "again", { "if-none-match": "*" }],
  ["DELETE", "files/small"],
  ["DELETE", "files/missing"],
];
const JOBS: readonly Call[] = [
  ["POST", "jobs/mails", { data: { to: "ann", total: 1e21, note: "é\u0000" } }],
  ["POST", "jobs/mails", {}],
  ["POST", "jobs/mails", { bytes: "AAEC", group: "eu", priority: 3 }],
  ["POST", "jobs/mails", { data: 1, delayMs: 600_000, deduplicateMs: 0 }],
  ["POST", "jobs/mails", { data: 2, delayMs: 600_000, replace: true }],
];
const DELETIONS: readonly string[] = [
  "start=log/1&end=log/2",
  'start=["log",1]&end=["log",2]',
  'end=["log",3]',
  'endJson="log/3"',
  "end=log/4",
  "start=log/4",
];

/** A ULID is handled differently from other keys, so each request is sent with both kinds. */
function keysFor(index: number): string[] {
  const digits = [...Date.now().toString(32)].map((digit) => "0123456789ABCDEFGHJKMNPQRSTVWXYZ"[parseInt(digit, 32)]);
  return [`request-${index}`, digits.join("").padStart(10, "0") + String(index).padStart(16, "0")];
}

async function ask(url: string, [method, path, body, more]: Call, key?: string): Promise<unknown[]> {
  const headers = { "content-type": "application/json", ...(key && { "idempotency-key": key }), ...more };
  const request = new Request(`${url}/v1/${path}`, { method, headers, body: JSON.stringify(body) ?? null });
  const response = await fetch(request);
  const text = await response.text();
  const isUnderKey = key !== undefined && text.includes(`"txn":"${key}"`);
  return [response.status, isUnderKey, factsIn(key === undefined ? text : text.replaceAll(key, "KEY"))];
}

/** Sends each request twice, and resolves with the requests and their keys. */
async function repeat({ see }: Scene, url: string, calls: readonly Call[]) {
  const sent = [0, 1].flatMap((kind) => calls.map((call, index) => ({ call, key: keysFor(index)[kind] })));
  for (const [index, { call, key }] of sent.entries())
    for (const turn of ["first", "repeated"]) see(`${index} ${call[0]} ${call[1]}, ${turn}`, await ask(url, call, key));
  return sent;
}

/** Reads 1 MiB a second, and resolves with the number of bytes. */
async function downloadSteadily(url: string): Promise<number> {
  const [response] = await once(get(url, { agent: false }), "response");
  const startedAt = Date.now();
  let bytes = 0;
  for await (const chunk of response) {
    bytes += chunk.length;
    const aheadMs = startedAt + (1000 * bytes) / 2 ** 20 - Date.now();
    if (aheadMs > 0) await sleep(aheadMs);
  }
  return bytes;
}

export const HTTP_PROGRAMS = {
  "24 clients download a file steadily from a server with a small heap": {
    isCostly: true,
    run({ see }) {
      const download = async (url: string): Promise<void> => {
        const file = `${url}/v1/files/lecture.mp4`;
        await fetch(file, { method: "PUT", body: Buffer.alloc(20 * 2 ** 20, 7) });
        const sizes = Array.from({ length: 24 }, () => downloadSteadily(file).catch(({ code }) => code));
        see("the sizes", [...new Set(await Promise.all(sizes))]);
      };
      return withServer(download, "", SMALL);
    },
  },

  "a client repeats its requests, also after a restart": {
    isCostly: true,
    async run(scene) {
      const { see } = scene;
      let sent: Awaited<ReturnType<typeof repeat>> = [];
      await withServer(async (url) => {
        sent = await repeat(scene, url, [...WRITES, ...JOBS]);
      });
      await withServer(async (url) => {
        for (const [index, { call, key }] of sent.entries()) {
          const outcome = await ask(url, ["GET", `transactions/${key}`], key);
          see(`${index} after the restart`, [outcome, await ask(url, call, key)]);
        }
        see("the keys", await ask(url, ["GET", "scan"]));
        const keys = [1, 2, 3, 4].flatMap((number) => [["log", number], `log/${number}`]);
        await ask(url, ["POST", "transactions", { operations: keys.map((key) => ({ op: "put", key, value: 0 })) }]);
        for (const query of DELETIONS) see(query, await ask(url, ["DELETE", `scan?${query}`]));
      });
    },
  },
} satisfies Record<string, Program>;
