/** Links a session to its cluster: in this process, or over a connection that is made again after it was lost. */

import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { ErrorCode } from "../../runtime/api/error-codes.js";
import { type AyesError, asAyesError } from "../../runtime/api/errors.js";

export interface Link {
  readonly connected: boolean;
  /** Lets `status` report on a database or etcd, even while no connection can be made. A server has its dashboard there. */
  readonly url?: string | undefined;
  /** Resolves with the cluster, after it has connected if need be. Rejects with `no-cluster`. */
  cluster(): Promise<ReturningCluster>;
  /** Takes each error of the cluster: some mean that the connection is lost. */
  failed(error: AyesError): void;
  close(): Promise<void>;
}

/** Links to a cluster in this process. `url` is the address of its server, if it has one. */
export function embedded(cluster: ReturningCluster, url?: string): Link {
  return {
    url,
    connected: true,
    cluster: async () => cluster,
    failed: () => undefined,
    close: () => cluster.close(),
  };
}

const LOST: ReadonlySet<ErrorCode> = new Set(["no-cluster", "gateway-lost", "closed"]);
const PROBE_EVERY_MS = 1_500;
const LET_GO_MS = 15_000;

/** A connection, made when first needed and again after it was lost. */
export class Connection implements Link {
  readonly url: string | undefined;
  readonly #connect: () => Promise<ReturningCluster>;
  #cluster: Promise<ReturningCluster> | undefined;
  #connected = false;
  #probe: NodeJS.Timeout | undefined;
  #changed: (connected: boolean) => void = () => undefined;

  constructor(connect: () => Promise<ReturningCluster>, url?: string) {
    this.url = url;
    this.#connect = connect;
  }

  get connected(): boolean {
    return this.#connected;
  }

  cluster(): Promise<ReturningCluster> {
    this.#cluster ??= this.#connect().then(
      (cluster) => {
        this.#become(true);
        return cluster;
      },
      (error: unknown) => {
        this.#cluster = undefined;
        throw error;
      },
    );
    return this.#cluster;
  }

  failed(error: AyesError): void {
    if (!LOST.has(error.code)) return;
    const lost = this.#cluster;
    this.#cluster = undefined;
    this.#become(false);
    // Close it later: requests that wait there get their answer, or run into their own deadline.
    const letGo = () => lost?.then((cluster) => cluster.close()).catch(() => undefined);
    setTimeout(letGo, LET_GO_MS).unref();
  }

  /** Probes the connection regularly, and reports when it is lost and when it is back. */
  watch(changed: (connected: boolean) => void): void {
    this.#changed = changed;
    const look = async () => {
      await this.#look();
      if (this.#probe) this.#probe = setTimeout(look, PROBE_EVERY_MS).unref();
    };
    this.#probe = setTimeout(look, PROBE_EVERY_MS).unref();
  }

  async close(): Promise<void> {
    clearTimeout(this.#probe);
    this.#probe = undefined;
    const cluster = await this.#cluster?.catch(() => undefined);
    await cluster?.close();
  }

  async #look(): Promise<void> {
    try {
      await (await this.cluster()).keys({ limit: 1 }, { read: "committed" });
    } catch (error) {
      this.failed(asAyesError(error));
    }
  }

  #become(connected: boolean): void {
    if (this.#connected === connected) return;
    this.#connected = connected;
    this.#changed(connected);
  }
}
