/** Reads at the one replica of this machine, for clients of its participant: also while the coordinator is gone. */

import type { Cluster } from "../../../api/cluster/cluster.js";
import { PausableClock, SystemClock } from "../../../nodes/clock.js";
import type { NodeSpec } from "../../../nodes/node-spec.js";
import { PortTransport } from "../../../nodes/transport/transport.js";
import { HotKeys } from "../../hot-keys.js";
import { ExpiryClock } from "../expiry/clock.js";
import { Feed } from "../reads/change-feed.js";
import { Sharing } from "../reads/sharing.js";
import { Reads } from "../routing/reads.js";
import { Router } from "../routing/router.js";

/** The address of these clients. That of the router belongs to the coordinator's machine. */
export const READER = "reader";

export class OwnReads {
  readonly ports = new PortTransport((envelope) => this.router.receive(envelope));
  readonly expiryClock = new ExpiryClock();
  readonly router: Router;
  readonly sharing: Sharing;
  readonly #feed: Feed;
  readonly calls: Pick<Cluster, "snapshot" | "count" | "changes">;

  constructor({ cluster, self }: Pick<NodeSpec, "cluster" | "self">) {
    const shape = { cluster, coordinators: [], replicas: [self], membership: "all" } as const;
    const clock = new PausableClock(new SystemClock());
    const links = { address: READER, epoch: Date.now(), transport: this.ports };
    this.router = new Router({ members: shape, ...links, clock, expiryClock: this.expiryClock });
    const reads = new Reads(this.router, new HotKeys());
    this.sharing = new Sharing(cluster, (question) => reads.read(question), this.expiryClock);
    this.#feed = new Feed(shape, reads);
    this.calls = {
      snapshot: async (query, options) => this.sharing.snapshot(query, options),
      count: (prefix, options) => this.sharing.count(prefix, options),
      changes: (query) => this.#feed.page(query),
    };
  }

  close(): void {
    this.#feed.close();
    this.router.close();
    this.sharing.close();
    this.ports.close();
  }
}
