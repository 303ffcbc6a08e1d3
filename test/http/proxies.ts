/** Debian's HAProxy and nginx on loopback, each with the configuration that the manual shows. */

import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "../contract/ports.js";
import { textOf } from "../documents/pages.js";
import { skipWithout } from "../requirements.js";
import { ServerProcess } from "../servers/server-process.js";

export type Proxy = { url: string; stop(): Promise<void> };

/** Returns the block of code in this language, with the address of the test's server. */
export function blockOf(page: string, language: string, url: string): string {
  const [, block] = new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, "ms").exec(textOf(page)) ?? [];
  if (block === undefined) throw new Error(`${page} has no block of ${language}`);
  return block.replace("127.0.0.1:7411", url.replace("http://", ""));
}

const without = (program: string) => skipWithout(program, existsSync(`/usr/sbin/${program}`));

export const PROXIES = {
  HAProxy: {
    skip: without("haproxy"),
    start: (url: string) =>
      start("haproxy", "", {
        // The proxy has started when it logs that its first health check has passed.
        ready: /Health check for server \S+ succeeded/,
        words: (file) => ["-db", "-f", file],
        configuration: (address) =>
          `global\n  maxconn 100\n  log stderr local0\n${manual("haproxy", url).replace("127.0.0.1:8080", address)}` +
          "  log global\n  option log-health-checks\n  option dontlog-normal\n",
      }),
  },
  nginx: {
    skip: without("nginx"),
    /** `certificate` is a folder of `ayes cert`, with which the proxy serves HTTPS. */
    start: (url: string, certificate?: string) =>
      start("nginx", "/ayes", {
        ready: /getrlimit/,
        words: (file) => ["-e", "stderr", "-p", join(file, ".."), "-c", file],
        configuration: (address) =>
          "daemon off; master_process off; pid nginx.pid; error_log stderr notice; events {}\nhttp { access_log off;\n" +
          // Debian's nginx.conf compresses responses too.
          "gzip on;\n" +
          ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${kind};`).join("\n") +
          `\nserver { listen ${address}${certificate ? tlsOf(certificate) : ""};\n${manual("nginx", url)}} }`,
      }),
  },
};

const tlsOf = (folder: string) => ` ssl; ssl_certificate ${folder}/cert.pem; ssl_certificate_key ${folder}/key.pem`;
const manual = (language: string, url: string) => blockOf("docs/operations/server.md", language, url);

type Parts = { ready: RegExp; words(file: string): string[]; configuration(address: string): string };

async function start(name: string, path: string, { ready, words, configuration }: Parts): Promise<Proxy> {
  const server = new ServerProcess(name);
  const [address, file] = [`127.0.0.1:${await freePorts(1)}`, join(server.folder, "configuration")];
  writeFileSync(file, configuration(address));
  await server.startWith({ program: `/usr/sbin/${name}`, words: words(file), ready, stillThere: /(?!)/ });
  return { url: `http://${address}${path}`, stop: () => server.stop() };
}
