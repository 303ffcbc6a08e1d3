/** Starts `ayes up` from a built checkout, and connects with the client that an application would import from that checkout. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Cluster } from "../../runtime/client.js";
import { type Peer, VALUE } from "./peers.js";

export type Server = Peer & { get(key: string): Promise<unknown> };

export type Started = { url: string; stop(): Promise<void> };

/** Starts a Node program that prints `ready URL`. It is killed when this process ends. */
export async function startProgram(words: readonly string[]): Promise<Started> {
  const server = spawn(process.execPath, words, { stdio: ["ignore", "pipe", "inherit"] });
  process.prependOnceListener("exit", () => server.kill("SIGKILL"));
  const [ready] = await once(server.stdout, "data");
  const stop = async () => {
    server.kill();
    await once(server, "exit");
  };
  return { url: String(ready).trim().replace("ready ", ""), stop };
}

/** A folder that is removed when this process ends. */
export function dataFolder(): string {
  const data = mkdtempSync(join(tmpdir(), "ayes-bench-"));
  process.once("exit", () => rmSync(data, { recursive: true, force: true, maxRetries: 3 }));
  return data;
}

export function startUp(checkout: string, data: string, flags: readonly string[] = []): Promise<Started> {
  const { bin } = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8"));
  return startProgram([join(checkout, bin.ayes), "up", "--data", data, "--port", "0", "--quiet", ...flags]);
}

export async function startAyes(
  checkout: string,
  flags: readonly string[],
): Promise<Server & { isTracing(): Promise<boolean>; putApart: Peer["put"]; link: Cluster }> {
  const { exports } = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8"));
  const data = dataFolder();
  const server = await startUp(checkout, data, flags);
  const client: typeof import("../../runtime/client.js") = await import(
    pathToFileURL(join(checkout, exports["."].default)).href
  );
  const connect = () => client.connect(server.url, { aborts: "throw" });
  const link = await connect();
  const idle: (typeof link)[] = [];
  return {
    link,
    // Each caller has a connection of its own, so no writes share a batch.
    async putApart(key) {
      const own = idle.pop() ?? (await connect());
      await own.put(key, VALUE);
      idle.push(own);
    },
    put: (key) => link.put(key, VALUE),
    get: (key) => link.get(key),
    isTracing: async () => (await link.status()).traced === true,
    async stop() {
      await Promise.all([link, ...idle].map((one) => one.close()));
      await server.stop();
      rmSync(data, { recursive: true });
    },
  };
}
