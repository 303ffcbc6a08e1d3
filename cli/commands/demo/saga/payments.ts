/** A payment service on loopback that cannot prepare, and that misbehaves on request. It honours idempotency keys. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

/** How the service treats one request for a charge. A late request takes effect too, unless its key was refunded meanwhile. */
export type Behaviour = "works" | "fails" | "acts, then fails" | "answers late";

export type Payments = {
  url: string;
  /** How often an order was charged, and how many of these charges were refunded. */
  ledgerOf(order: string): { charges: number; refunds: number };
  close(): void;
};

export async function startPayments(behave: (order: string) => Behaviour, lateMs: number): Promise<Payments> {
  const charged = new Map<string, string>();
  const refunded = new Set<string>();
  const charge = async (key: string, order: string): Promise<number> => {
    const behaviour = behave(order);
    if (behaviour === "fails") return 503;
    if (behaviour === "answers late") await sleep(lateMs);
    if (refunded.has(key) && !charged.has(key)) return 409;
    charged.set(key, order);
    return behaviour === "acts, then fails" ? 500 : 200;
  };
  const server = createServer(async (request, response) => {
    const [, action, key = "", order = ""] = String(request.url).split("/");
    if (action === "refund") refunded.add(key);
    response.writeHead(action === "refund" ? 200 : await charge(key, order)).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    ledgerOf(order) {
      const keys = [...charged].flatMap(([key, its]) => (its === order ? key : []));
      return { charges: keys.length, refunds: keys.filter((key) => refunded.has(key)).length };
    },
    close: () => server.close().closeAllConnections(),
  };
}
