/** A client for HTTP/1.1 that does as little as possible, because it shares the processors with the server. */

import { connect, type Socket } from "node:net";

type Pending = { resolve(body: string): void; reject(error: Error): void };
type Connection = { socket: Socket; pending?: Pending | undefined };

/** Each concurrent caller has a connection of its own, which stays open. Requests and responses must be ASCII. */
export class LightClient {
  readonly #url: URL;
  readonly #headers: string;
  readonly #idle: Connection[] = [];

  constructor(url: string, token?: string) {
    this.#url = new URL(url);
    this.#headers = `host: ${this.#url.host}\r\n${token === undefined ? "" : `authorization: Bearer ${token}\r\n`}`;
  }

  /** Resolves with the body, and rejects unless the status is 200. Each line of `headers` ends with CRLF. */
  send(method: string, path: string, body = "", headers = ""): Promise<string> {
    let connection = this.#idle.pop();
    while (connection && !connection.socket.writable) connection = this.#idle.pop();
    const own = connection ?? this.#connect();
    const about = body === "" ? "" : `content-type: application/json\r\ncontent-length: ${body.length}\r\n`;
    return new Promise((resolve, reject) => {
      own.pending = { resolve, reject };
      own.socket.write(`${method} ${path} HTTP/1.1\r\n${this.#headers}${headers}${about}\r\n${body}`, "latin1");
    });
  }

  close(): void {
    for (const { socket } of this.#idle.splice(0)) socket.destroy();
  }

  #connect(): Connection {
    let text = "";
    const receive = (length: number, buffer: Uint8Array): boolean => {
      text += (buffer as Buffer).toString("latin1", 0, length);
      const body = bodyIn(text);
      if (body === undefined) return true;
      const [{ pending }, isSuccess] = [connection, text.startsWith("HTTP/1.1 200")];
      if (isSuccess) pending?.resolve(body);
      else pending?.reject(new Error(`${this.#url.host} has answered ${text}`));
      [text, connection.pending] = ["", undefined];
      this.#idle.push(connection);
      return true;
    };
    const onread = { buffer: Buffer.alloc(16 * 1024), callback: receive };
    const socket = connect({ host: this.#url.hostname, port: Number(this.#url.port), noDelay: true, onread });
    const connection: Connection = { socket };
    socket.on("error", (error) => connection.pending?.reject(error));
    socket.on("close", () => connection.pending?.reject(new Error(`${this.#url.host} has closed the connection`)));
    return connection;
  }
}

/** Returns undefined while the response is incomplete. A chunked body keeps its framing. */
function bodyIn(response: string): string | undefined {
  const start = response.indexOf("\r\n\r\n") + 4;
  if (start < 4) return undefined;
  const [, length] = /\r\ncontent-length: (\d+)/i.exec(response) ?? [];
  const isComplete = length ? response.length >= start + Number(length) : response.endsWith("\r\n0\r\n\r\n");
  return isComplete ? response.slice(start) : undefined;
}
