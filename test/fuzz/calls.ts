/** Hostile calls over the link of a client: each is answered, with a result or with what was wrong. */

import * as fc from "fast-check";
import { PATIENCE_MS } from "../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { METHODS, type Method } from "../../runtime/engines/calls/table.js";
import { dial } from "../../runtime/engines/remote/dial.js";
import { isReply } from "../../runtime/engines/remote/wire-format.js";
import { encodeFrame } from "../../runtime/network/frames.js";
import type { Serving } from "../../runtime/server/http/server.js";
import { defaultDeadlines, serve } from "../fixture.js";
import { type Campaign, demand, type Finding } from "./campaign.js";
import { standsWell, tidied } from "./health.js";
import { anyJson, KEYS } from "./hostile.js";
import { mutated } from "./mutation.js";

type Call = { method: string; args: unknown };
export type Batch = { kind: "calls"; calls: Call[]; around: unknown };

/** What takes long, waits, touches this computer's folders, or rules how all others end. */
const LEFT_OUT: ReadonlySet<Method> = new Set(["changes", "repair", "verify", "attachFolder", "validate"]);
const TIDY_EVERY = 500;
const OURS = /^(assertion|corrupt-|damaged-|storage-failed)/;

/** Arguments as a program would give them, for several methods at once. */
const FITTING = {
  keys: ["a", "accounts/1"],
  ranges: [{ range: { start: "a" }, limit: 3, reverse: false }],
  operations: [
    { op: "put", key: "a", value: "1" },
    { op: "add", key: "b", delta: 1 },
  ],
  options: { checks: [{ key: "c", is: "absent" }], deadlineMs: 2000, protocol: "2pc" },
  query: { limit: 5 },
  demand: { min: 0 },
};
const anyArgument: fc.Arbitrary<unknown> = fc.oneof(
  { arbitrary: fc.constantFrom<unknown>(...Object.values(FITTING), { keys: FITTING.keys }).chain(mutated), weight: 4 },
  { arbitrary: fc.constantFrom<unknown>(...KEYS, "n1", "c1", 1), weight: 3 },
  { arbitrary: anyJson, weight: 1 },
);
const methods = METHODS.filter((method) => !LEFT_OUT.has(method));
const anyCall: fc.Arbitrary<Call> = fc.record({
  method: fc.oneof({ arbitrary: fc.constantFrom<string[]>(...methods), weight: 30 }, fc.constantFrom(...KEYS)),
  args: fc.oneof({ arbitrary: fc.array(anyArgument, { maxLength: 3 }), weight: 30 }, anyJson),
});
export const anyBatch: fc.Arbitrary<Batch> = fc.record({
  kind: fc.constant("calls"),
  calls: fc.array(anyCall, { minLength: 1, maxLength: 6 }),
  around: fc.oneof({ arbitrary: fc.constant(undefined), weight: 20 }, anyJson),
});

/** A server for clients that mean no good. */
export class CallDesk {
  readonly #cluster: ReturningCluster;
  readonly #serving: Serving;
  #batches = 0;

  private constructor(cluster: ReturningCluster, serving: Serving) {
    this.#cluster = cluster;
    this.#serving = serving;
  }

  static async open(): Promise<CallDesk> {
    const cluster = await defaultDeadlines.open({ temporary: true, replicas: 2 });
    return new CallDesk(cluster, await serve(cluster));
  }

  async judge({ calls, around }: Batch): Promise<void> {
    this.#batches += 1;
    if (this.#batches % TIDY_EVERY === 0) await tidied(this.#cluster);
    const { socket, reader } = await dial(new URL(this.#serving.url), {});
    const batch = calls.map(({ method, args }, id) => ({ id, method, args }));
    const isFit = around === undefined && calls.every(({ args }) => Array.isArray(args));
    const waiting = new Set(isFit ? batch.map(({ id }) => id) : []);
    await new Promise<void>((resolve, reject) => {
      socket.setTimeout(PATIENCE_MS, () => reject(new Error(`no answer to ${[...waiting]}`)));
      socket.on("error", () => undefined);
      socket.on("close", () => (waiting.size > 0 ? reject(new Error("a link ended before its answers")) : resolve()));
      socket.on("data", (chunk: Buffer) => {
        try {
          for (const replies of reader.push(chunk)) for (const id of answered(replies)) waiting.delete(id);
          if (waiting.size === 0 && isFit) socket.destroy();
        } catch (error) {
          reject(error);
        }
      });
      // What is no batch of calls ends the link; an empty one is none that is answered.
      socket.write(encodeFrame(around === undefined ? batch : around));
      if (Array.isArray(around) && around.length === 0) socket.destroy();
      socket.resume();
    }).finally(() => socket.destroy());
  }

  async unwell({ seed }: Campaign): Promise<Finding | undefined> {
    const why = await standsWell(this.#cluster);
    return why === undefined ? undefined : { seed, path: "", input: "all calls together", why };
  }

  async close(): Promise<void> {
    await this.#serving.close();
    await this.#cluster.close();
  }
}

/** The numbers of the calls that these are the answers to. */
function answered(replies: unknown): number[] {
  demand(Array.isArray(replies) && replies.every(isReply), "what comes back is no batch of replies");
  return replies.filter(isReply).map((reply) => {
    const code = "error" in reply ? reply.error.code : "";
    demand(!OURS.test(code), `a call is answered ${JSON.stringify(reply).slice(0, 500)}`);
    return reply.id;
  });
}
