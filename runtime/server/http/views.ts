/** Makes one restricted cluster for each grant, when it is first needed. */

import type { ReturningCluster } from "../../api/cluster/cluster.js";
import type { Grant } from "../../engines/calls/roles.js";
import { restricted } from "../access/restricted.js";
import { Bodies } from "./protocol/body-stream.js";
import type { ClusterServed } from "./route.js";

type Shared = Omit<ClusterServed, "cluster" | "rights">;

const VIEWS_MOST = 64;

export class Views {
  readonly #cluster: ReturningCluster;
  readonly #chaos: boolean;
  readonly #shared: Shared;
  readonly #views = new Map<string, ClusterServed>();
  #latest: { grant: Grant; view: ClusterServed } | undefined;

  constructor(cluster: ReturningCluster, { chaos, ...shared }: Omit<Shared, "bodies"> & { chaos: boolean }) {
    this.#cluster = cluster;
    this.#chaos = chaos;
    this.#shared = { ...shared, bodies: new Bodies(shared.patienceMs) };
  }

  of(grant: Grant): ClusterServed {
    if (this.#latest?.grant !== grant) this.#latest = { grant, view: this.#find(grant) };
    return this.#latest.view;
  }

  #find({ role, prefixes }: Grant): ClusterServed {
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

  #make(grant: Grant): ClusterServed {
    const rights = { grant, chaos: this.#chaos };
    return { cluster: restricted(this.#cluster, rights), rights, ...this.#shared };
  }
}
