/** HTTP clients that we did not write. Each one encodes the query and chooses the headers of a request itself. */

import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { until } from "../../cli/terminal/polling.js";
import { ROOT } from "../documents/pages.js";
import { skipWithout } from "../requirements.js";

/** `body` and `output` are files. The response of a watch ends after its first event. */
export type Sent = {
  method: string;
  url: string;
  body: string | undefined;
  output: string;
  query: Record<string, string>;
  headers: Record<string, string>;
};
/** `send` resolves with the status. */
export type Client = { send(sent: Sent): Promise<number>; close(): void };

const SOURCES = join(ROOT, "test/http");
const without = (program: string) => skipWithout(program, spawnSync(program, ["--version"]).status === 0);

export const CLIENTS = {
  Java: {
    skip: without("javac"),
    start(folder: string): Client {
      execFileSync("javac", ["-J-XX:TieredStopAtLevel=1", "-d", folder, join(SOURCES, "Client.java")]);
      return driven("java", ["-XX:TieredStopAtLevel=1", "-cp", folder, "Client"]);
    },
  },
  Python: { skip: without("python3"), start: (): Client => driven("python3", [join(SOURCES, "client.py")]) },
  curl: { skip: without("curl"), start: (): Client => ({ send: sendWithCurl, close: () => undefined }) },
};

/** A request is one line of fields in base64: the method, the URL, both files, and then three fields for each parameter or header. */
function driven(program: string, words: string[]): Client {
  const child = spawn(program, words, { stdio: ["pipe", "pipe", "inherit"] });
  const statuses = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    async send({ method, url, body = "", output, query, headers }) {
      const parts = [
        ...Object.entries(query).flatMap((entry) => ["query", ...entry]),
        ...Object.entries(headers).flatMap((entry) => ["header", ...entry]),
      ];
      const fields = [method, url, body, output, ...parts].map((field) => Buffer.from(field).toString("base64"));
      child.stdin.write(`${fields.join(" ")}\n`);
      const { done, value } = await statuses.next();
      if (done) throw new Error(`${program} has ended during ${method} ${url}`);
      return Number(value);
    },
    close: () => void child.kill(),
  };
}

async function sendWithCurl({ method, url, body, output, query, headers }: Sent): Promise<number> {
  const words = ["--http2", "-sSN", "-X", method, "-o", output, "-w", "%{http_code}", url];
  if (body !== undefined) words.push(...(url.includes("/files/") ? ["-T", body] : ["--data-binary", `@${body}`]));
  for (const [name, value] of Object.entries(headers)) words.push("-H", `${name}: ${value}`);
  for (const [name, value] of Object.entries(query)) {
    // The bound of a next page can contain U+0000, which no argument can hold.
    writeFileSync(`${output}.${name}`, value);
    words.push("--url-query", `${name}@${output}.${name}`);
  }
  const curl = spawn("curl", words, { stdio: ["ignore", "pipe", "inherit"] });
  const ended = Promise.all([curl.stdout.toArray(), once(curl, "close")]);
  if (!url.endsWith("/watch")) return Number((await ended)[0].join(""));
  await until("curl has received an event", () => /^data:.*\n/m.test(readFileSync(output, "utf8"))).finally(() =>
    curl.kill(),
  );
  return 200;
}
