/** Makes one restricted cluster with its application for each grant, when it is first needed. */

import type { ReturningCluster } from "../../api/cluster/cluster.js";
import type { Grant } from "../../engines/calls/roles.js";
import type { Rights } from "../../engines/calls/table.js";
import { restricted } from "../access/restricted.js";
import { clusterApp } from "./cluster-app.js";
import { Bodies } from "./protocol/body-stream.js";
import type { ClusterServed, HttpApp } from "./route.js";
import type { Extra } from "./routes/extra.js";

export type View = { cluster: ReturningCluster; http: HttpApp };

type Shared = Pick<ClusterServed, "patienceMs" | "traffic" | "room"> & { extras: readonly Extra[] };

/** Each takes some hundred kilobytes of memory. */
const VIEWS_MOST = 64;

export class Views {
  readonly #cluster: ReturningCluster;
  readonly #allowed: Omit<Rights, "grant">;
  readonly #options: Shared;
  readonly #bodies: Bodies;
  readonly #views = new Map<string, View>();

  constructor(cluster: ReturningCluster, { chaos, ...options }: Shared & Omit<Rights, "grant">) {
    this.#cluster = cluster;
    this.#allowed = { chaos };
    this.#options = options;
    this.#bodies = new Bodies(options.patienceMs);
  }

  of({ role, prefixes }: Grant): View {
    const grant = { role, ...(prefixes && { prefixes }) };
    const name = JSON.stringify(grant);
    const view = this.#views.get(name) ?? this.#make(grant);
    // The one that was used longest ago is dropped first.
    this.#views.delete(name);
    this.#views.set(name, view);
    const [oldest] = this.#views.size > VIEWS_MOST ? this.#views.keys() : [];
    if (oldest !== undefined) this.#views.delete(oldest);
    return view;
  }

  #make(grant: Grant): View {
    const rights = { grant, ...this.#allowed };
    const cluster = restricted(this.#cluster, rights);
    const { extras, ...shared } = this.#options;
    return { cluster, http: clusterApp({ cluster, rights, bodies: this.#bodies, ...shared }, extras) };
  }
}
