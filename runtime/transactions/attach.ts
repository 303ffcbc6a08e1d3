/**
 * Reads a shared cluster from another thread: directly from the store where that is possible, else through the main
 * thread.
 */

import { MessagePort } from "node:worker_threads";
import type { SharedCluster } from "../api/cluster/sharing.js";
import { AyesError } from "../api/errors.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../api/reads.js";
import { readUnlessAborted } from "../async/abort-signals.js";
import { facadeOf, handedOut } from "../async/handled-promises.js";
import { DirectReads } from "../cluster/reads/direct-reads.js";
import type { SharedReply, SharedRequest } from "../cluster/reads/sharing.js";
import { copying } from "../support/copied-arguments.js";
import { describe } from "../support/json-shape.js";
import { withCheckedCalls } from "../validation/call-forms.js";
import { checkSnapshot } from "../validation/reads.js";
import { checkReadOptions } from "../validation/requests.js";
import { ReadMethods } from "./read-methods.js";

type Waiting = { resolve(snapshot: Snapshot): void; reject(error: unknown): void };

/**
 * Read-only access from a worker thread to a cluster that another thread has shared. Reads have the same guarantees as
 * those of `Cluster`. Close it before the thread exits.
 */
export class AttachedCluster extends ReadMethods {
  readonly #port: MessagePort;
  readonly #direct: DirectReads;
  readonly #waiting = new Map<number, Waiting>();
  #request = 0;
  #isClosed = false;

  constructor(shared: SharedCluster) {
    super();
    const { port, cluster } = Object(shared) as SharedCluster;
    if (!(port instanceof MessagePort))
      throw new AyesError("invalid", `attach() expects the result of share(), not ${describe(shared)}`);
    this.#port = port;
    this.#direct = new DirectReads(cluster);
    port.on("message", (reply: SharedReply) => this.#onReply(reply));
    port.on("close", () => this.close());
    port.unref();
  }

  /** Reads keys and ranges from one consistent snapshot. Rejects with `check-failed` if a check in `held` fails. */
  snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot> {
    return readUnlessAborted(options, (how) => this.#snapshot(query, how));
  }

  async #snapshot(query: SnapshotQuery, options: ReadOptions | undefined): Promise<Snapshot> {
    if (this.#isClosed) throw new AyesError("closed");
    const how = checkReadOptions(options);
    return this.#direct.snapshot(checkSnapshot(query), how, () => this.#ask({ query, options }));
  }

  /** Detaches from the cluster. Reads that are in progress reject with `closed`. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#direct.close();
    this.#port.close();
    for (const { reject } of this.#waiting.values()) reject(new AyesError("closed"));
    this.#waiting.clear();
  }

  /** The port keeps the thread alive only while an answer is awaited. */
  #ask(asked: Omit<SharedRequest, "request">): Promise<Snapshot> {
    this.#request += 1;
    const request = this.#request;
    this.#port.ref();
    return new Promise((resolve, reject) => {
      this.#waiting.set(request, { resolve, reject });
      this.#port.postMessage({ request, ...asked });
    });
  }

  #onReply(reply: SharedReply): void {
    if ("add" in reply) this.#direct.add(reply.add);
    else if ("remove" in reply) this.#direct.remove(reply.remove);
    else {
      const waiting = this.#waiting.get(reply.request);
      this.#waiting.delete(reply.request);
      if (this.#waiting.size === 0) this.#port.unref();
      if ("snapshot" in reply) waiting?.resolve(reply.snapshot);
      else {
        const { code, detail, ...about } = reply.error;
        waiting?.reject(new AyesError(code, detail, about));
      }
    }
  }
}

/** Attaches a worker thread to a cluster, for reading. Pass the result of `share()`. Anything else throws `invalid`. */
export function attach(shared: SharedCluster): AttachedCluster {
  return withCheckedCalls("app", facadeOf(new AttachedCluster(shared), {}, handedOut, copying()));
}
