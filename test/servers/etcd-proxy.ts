/** A proxy to the HTTP gateway of etcd that holds a request, loses a response, or responds itself, as a load balancer does. */

import { type Connection, FaultProxy, type Rule } from "./fault-proxy.js";

/** `steps` says what a transaction would do, such as `put data/a`. The keys are given without their prefix. */
export type EtcdRequest = { path: string; body: string; steps: readonly string[] };

/** What the client receives in place of etcd's response. */
export const TROUBLES = ["502", "503", "504", "empty", "page", "half", "cut", "silence"] as const;
export type Trouble = (typeof TROUBLES)[number];
/** With `isLate`, etcd executes the request first. `meanwhile` runs just before the client receives the trouble. */
export type Fault = { trouble: Trouble | keyof typeof ETCD_ERRORS; isLate: boolean; meanwhile?: () => void };

const PAGE = "<html><h1>Gateway trouble</h1></html>";
const ETCD_ERRORS = {
  busy: { status: 429, code: 8, message: "etcdserver: too many requests" },
  full: { status: 429, code: 8, message: "etcdserver: mvcc: database space exceeded" },
  denied: { status: 403, code: 7, message: "etcdserver: permission denied" },
};

export class EtcdProxy extends FaultProxy {
  /** Called for each request. A request without a fault is forwarded. */
  fault: (request: EtcdRequest) => Fault | undefined | Promise<Fault | undefined> = () => undefined;

  /** Starts a proxy to the first member in this `etcd://` URL. Also returns the URL that leads through the proxy. */
  static async before(url: string): Promise<{ proxy: EtcdProxy; url: `etcd://${string}` }> {
    const [, port, prefix] = /^etcd:\/\/[^:]+:(\d+).*\/(\w+)$/.exec(url) ?? [];
    const proxy = await EtcdProxy.to(Number(port));
    return { proxy, url: `etcd://127.0.0.1:${proxy.options.port}/${prefix}` };
  }

  /** Sends a request to etcd on a separate connection, and resolves with the body of the response. */
  async deliver({ path, body }: EtcdRequest): Promise<string> {
    return (await fetch(`http://127.0.0.1:${this.target}${path}`, { method: "POST", body })).text();
  }

  override rule: Rule = (connection) => {
    let received = Buffer.alloc(0);
    return {
      request: async (chunk, forward) => {
        received = Buffer.concat([received, chunk]);
        const request = parseRequest(received);
        if (!request) return;
        const bytes = received;
        received = Buffer.alloc(0);
        const fault = await this.fault(request);
        if (!fault) forward(bytes);
        else if (!fault.isLate) inject(connection, fault, '{"header":{}}');
        else await this.deliver(request).then((body) => inject(connection, fault, body), connection.cut);
      },
    };
  };
}

/** Returns `undefined` until the request is complete. The client sends a `Content-Length`, and does not pipeline requests. */
function parseRequest(bytes: Buffer): EtcdRequest | undefined {
  const [head, path = "", length] =
    /^POST (\S+).*?content-length: (\d+).*?\r\n\r\n/is.exec(bytes.toString("latin1")) ?? [];
  if (head === undefined || bytes.length < head.length + Number(length)) return undefined;
  const body = bytes.toString("utf8", head.length);
  return { path, body, steps: stepsOf(body) };
}

function stepsOf(body: string): string[] {
  type Step = { request_put?: Key; request_delete_range?: Key; request_range?: Key };
  type Key = { key: string };
  const { success = [] } = JSON.parse(body) as { success?: Step[] };
  const named = ({ key }: Key) => String(Buffer.from(key, "base64")).replace(/^\w+./, "");
  return success.map(({ request_put: put, request_delete_range: removed, request_range: read }) => {
    if (put) return `put ${named(put)}`;
    return removed ? `remove ${named(removed)}` : `get ${read ? named(read) : ""}`;
  });
}

function inject({ client, cut }: Connection, { trouble, meanwhile }: Fault, body: string): void {
  meanwhile?.();
  if (trouble === "silence") return;
  if (trouble === "cut") cut();
  else if (trouble === "half") client.write(response(200, body).slice(0, -Math.ceil(body.length / 2)), cut);
  else if (trouble === "empty") client.write(response(200, ""));
  else if (trouble === "busy" || trouble === "full" || trouble === "denied") {
    const { status, code, message } = ETCD_ERRORS[trouble];
    client.write(response(status, JSON.stringify({ error: message, message, code })));
  } else client.write(response(trouble === "page" ? 200 : Number(trouble), PAGE, "text/html"));
}

function response(status: number, body: string, type = "application/json"): string {
  return `HTTP/1.1 ${status} Forged\r\ncontent-type: ${type}\r\ncontent-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
}
