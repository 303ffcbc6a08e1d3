/** A line to the gateway of etcd that holds a request back, loses its answer, or answers in its place, as a balancer does. */

import { once } from "node:events";
import { createServer, request as requestOf, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";

/** A request: its path, and what it would do, such as `put data/a`. */
export type Asked = { path: string; body: string; steps: readonly string[] };

/** What becomes of an answer, or of a request that does not arrive: a page of something between, a cut, or silence. */
export const TROUBLES = ["502", "503", "504", "empty", "page", "half", "cut", "silence"] as const;
export type Trouble = (typeof TROUBLES)[number];
/** `isLate`: etcd has done what was asked. `busy` and `full` are its own words. `meanwhile` happens before the caller hears. */
export type Fault = { trouble: Trouble | keyof typeof OWN; isLate: boolean; meanwhile?: () => void };

const PAGE = "<html><h1>Gateway trouble</h1></html>";
const OWN = { busy: "etcdserver: too many requests", full: "etcdserver: mvcc: database space exceeded" };

export class EtcdLine {
  readonly #server: Server;
  readonly #member: URL;
  readonly #prefix: string;
  #wanted: string | undefined;
  #held: Asked | undefined;
  /** Decides about each request. */
  fault: (asked: Asked) => Fault | undefined | Promise<Fault | undefined> = () => undefined;

  private constructor(url: string) {
    const [, member = "", prefix = ""] = /^etcd:\/\/([^,/]+).*\/(\w+)$/.exec(url) ?? [];
    this.#member = new URL(`http://${member}`);
    this.#prefix = prefix;
    this.#server = createServer(async (request, response) => {
      const body = await text(request);
      const asked = { path: String(request.url), body, steps: this.#stepsOf(body) };
      if (this.#wanted !== undefined && asked.steps.some((step) => step.startsWith(`put ${this.#wanted}`))) {
        this.#held = asked;
        this.#wanted = undefined;
        request.socket.destroy();
        return;
      }
      const fault = await this.fault(asked);
      if (fault && !fault.isLate) return spoil(response, fault);
      const passed = requestOf(new URL(asked.path, this.#member), { method: "POST", headers: request.headers });
      passed.on("error", () => response.destroy());
      response.on("close", () => passed.destroy());
      passed.on("response", async (answer) => {
        answer.on("error", () => response.destroy());
        if (fault) return spoil(response, fault, await text(answer).catch(() => ""));
        answer.pipe(response.writeHead(answer.statusCode ?? 500, answer.headers));
      });
      passed.end(body);
    });
  }

  static async to(url: string): Promise<EtcdLine> {
    const line = new EtcdLine(url);
    await once(line.#server.listen(0, "127.0.0.1"), "listening");
    return line;
  }

  get url(): `etcd://${string}` {
    return `etcd://127.0.0.1:${(this.#server.address() as AddressInfo).port}/${this.#prefix}`;
  }

  /** Holds the next transaction that writes an entry of this place. Its connection breaks. */
  holdNext(place: string): void {
    this.#wanted = place;
  }

  /** Sends the held request, and resolves with the answer that nobody waits for any more. */
  async deliver(): Promise<{ succeeded?: boolean }> {
    if (!this.#held) throw new Error("nothing is held");
    const { path, body } = this.#held;
    return (await (await fetch(new URL(path, this.#member), { method: "POST", body })).json()) as {
      succeeded?: boolean;
    };
  }

  /** Breaks all connections. */
  cut(): void {
    this.#server.closeAllConnections();
  }

  close(): void {
    this.#server.close();
    this.cut();
  }

  #stepsOf(body: string): string[] {
    type Step = { request_put?: Key; request_delete_range?: Key; request_range?: Key };
    type Key = { key: string };
    const { success = [] } = JSON.parse(body) as { success?: Step[] };
    const named = ({ key }: Key) =>
      Buffer.from(key, "base64")
        .toString()
        .slice(this.#prefix.length + 1);
    return success.map(({ request_put: put, request_delete_range: removed, request_range: read }) => {
      if (put) return `put ${named(put)}`;
      return removed ? `remove ${named(removed)}` : `get ${read ? named(read) : ""}`;
    });
  }
}

function spoil(response: ServerResponse, { trouble, meanwhile }: Fault, answer = '{"header":{}}'): void {
  meanwhile?.();
  if (trouble === "silence") return;
  if (trouble === "cut") response.destroy();
  else if (trouble === "half") {
    response.writeHead(200, { "content-length": answer.length });
    response.write(answer.slice(0, answer.length / 2), () => response.destroy());
  } else if (trouble === "empty") response.writeHead(200).end();
  else if (trouble === "busy" || trouble === "full") {
    response.writeHead(429).end(JSON.stringify({ error: OWN[trouble], message: OWN[trouble], code: 8 }));
  } else if (trouble === "page") response.writeHead(200, { "content-type": "text/html" }).end(PAGE);
  else response.writeHead(Number(trouble), { "content-type": "text/html" }).end(PAGE);
}
