/** The servers of the guide: two of each over one cluster, one after the other stopped while the other one serves. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { createInterface } from "node:readline";
import { connect } from "ayes";
import { afterAll, beforeAll, expect, test } from "vitest";

const PATIENCE_MS = 60_000;
const AYES = "node_modules/ayes/dist/bundled/cli-main.cjs";
const children: ChildProcess[] = [];
let url = "";

function start(words: string[], env = {}): ChildProcess {
  const child = spawn(process.execPath, words, {
    env: { ...process.env, ...env },
    stdio: ["ignore", "pipe", "inherit"],
  });
  children.push(child);
  return child;
}

beforeAll(async () => {
  const data = `node_modules/.cache/data-${process.pid}`;
  const ayes = start([AYES, "up", "--data", data, "--port", "0", "--json", "--log-level", "silent"]);
  const [line] = await once(createInterface({ input: ayes.stdout as NodeJS.ReadableStream }), "line");
  url = JSON.parse(line).ready;
}, PATIENCE_MS);

afterAll(async () => {
  for (const child of children) child.kill("SIGKILL");
});

async function freePort(): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  server.close();
  return port;
}

async function put(port: number, id: string, order: unknown): Promise<[number, unknown]> {
  const headers = { "content-type": "application/json" };
  const about = { method: "PUT", headers, body: JSON.stringify(order) };
  for (;;) {
    const response = await fetch(`http://127.0.0.1:${port}/orders/${id}`, about).catch(() => undefined);
    if (response) return [response.status, await response.json()];
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

/** A bare pattern in `toMatchObject` would match any text. */
const refusal = (pattern: RegExp) => ({ error: expect.stringMatching(pattern) });

for (const name of ["express", "fastify", "hono"]) {
  test(
    name,
    async () => {
      await using shop = await connect(url, { aborts: "throw" });
      await shop.put("stock/tea", 3);
      const ports = await Promise.all([freePort(), freePort()]);
      const servers = ports.map((port) =>
        start([`node_modules/.cache/servers/${name}.js`], { PORT: String(port), AYES_URL: url }),
      );
      const [one = 0, other = 0] = ports;
      const tea = { item: "tea", count: 2 };
      expect(await put(one, `${name}-1`, tea)).toEqual([200, tea]);
      expect(await put(other, `${name}-1`, tea), "sent again").toEqual([200, tea]);
      expect(await put(other, `${name}-2`, tea)).toMatchObject([409, refusal(/sold out/)]);
      expect(await put(other, `${name}-3`, { item: "tea", count: -2 })).toMatchObject([400, refusal(/count/)]);
      expect((await shop.get("stock/tea")).value).toBe(1);
      servers[0]?.kill("SIGTERM");
      expect(await once(servers[0] as ChildProcess, "exit"), "it ends cleanly").toEqual([0, null]);
      expect(await put(other, `${name}-4`, { item: "tea", count: 1 })).toMatchObject([200, { count: 1 }]);
    },
    PATIENCE_MS,
  );
}

test(
  "all stored values get another shape",
  async () => {
    await using shop = await connect(url, { aborts: "throw" });
    await shop.put("orders/old", { item: "tea", amount: 5 });
    const program = start(["node_modules/.cache/servers/reshape.js"], { AYES_URL: url });
    expect(await once(program, "exit")).toEqual([0, null]);
    expect((await shop.get("orders/old")).value).toEqual({ item: "tea", count: 5 });
  },
  PATIENCE_MS,
);
