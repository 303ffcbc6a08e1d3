/** The limit on the requests in a pool's queue. */

import { setImmediate } from "node:timers/promises";
import { PATIENCE_MS } from "../../../../cli/terminal/polling.js";
import { PoolRequests } from "../../../../runtime/addons/databases/pool-requests.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { t } from "../../../tap.js";

t.test("each request that fails makes room for one more, and an answer for all before it", async (t) => {
  const requests = new PoolRequests();
  const sent: ReturnType<typeof deferred<void>>[] = [];
  const send = (): Promise<void> => {
    const request = deferred<void>();
    sent.push(request);
    return requests.track(request.promise);
  };
  const call = (withinMs: number) => requests.whenRoom(withinMs, send, () => new Error("no room"));
  for (let n = 0; n < 300; n += 1) call(PATIENCE_MS).catch(() => undefined);
  await t.rejects(call(1), /no room/);
  t.equal(sent.length, 256);
  sent[9]?.reject(new Error("the connection was lost"));
  await setImmediate();
  t.equal(sent.length, 257);
  sent[256]?.resolve();
  await setImmediate();
  t.equal(sent.length, 300, "requests that hang on dead connections keep nobody out");
});
