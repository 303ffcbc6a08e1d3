/** A proxy that replaces a response of PostgreSQL with a forged error, as a pooler does that has lost its server. */

import { FaultProxy, type Rule } from "./fault-proxy.js";

/** The connection is closed after the error, unless `staysOpen` is set. `cut` closes the connection without any error. */
export type Forgery = { severity: string; code: string; staysOpen?: boolean } | "cut";

const READY_FOR_QUERY = Buffer.from("Z\0\0\0\x05I", "latin1");

/** Ends each new connection as `pg_terminate_backend` can: the error arrives in one read with the server's greeting. */
export const endsAtGreeting: Rule = ({ client }) => ({
  response: (chunk, forward) => {
    if (!chunk.includes(READY_FOR_QUERY)) return forward(chunk);
    client.end(Buffer.concat([chunk, errorResponse({ severity: "FATAL", code: "57P01" })]));
  },
});

export class PostgresErrorProxy extends FaultProxy {
  /** Replaces the next response that has this command tag, and is then cleared. */
  pending: { tag: string; forgery: Forgery } | undefined;

  override rule: Rule = ({ client, cut }) => ({
    response: (chunk, forward) => {
      if (!this.pending || !chunk.includes(`${this.pending.tag}\0`)) return forward(chunk);
      const { forgery } = this.pending;
      this.pending = undefined;
      if (forgery === "cut") cut();
      else if (forgery.staysOpen) forward(Buffer.concat([errorResponse(forgery), READY_FOR_QUERY]));
      else client.end(errorResponse(forgery));
    },
  });
}

function errorResponse({ severity, code }: Exclude<Forgery, "cut">): Buffer {
  const fields = Buffer.from(`S${severity}\0V${severity}\0C${code}\0Mthe server is lost\0\0`);
  const head = Buffer.from("E\0\0\0\0");
  head.writeInt32BE(fields.length + 4, 1);
  return Buffer.concat([head, fields]);
}
