/** Reads at the one replica of this machine, for clients of its participant: also while the coordinator is gone. */

import { DEFAULT_DEADLINE_MS } from "../../api/limits.js";
import type { ReadOptions } from "../../api/reads.js";
import type { Parts } from "../../engines/calls/table.js";
import { HotKeys } from "../../engines/hot-keys.js";
import { PausableClock, SystemClock } from "../../nodes/clock.js";
import type { NodeSpec } from "../../nodes/node-spec.js";
import { PortTransport } from "../../nodes/transport/transport.js";
import { checkReadOptions } from "../../validation/requests.js";
import { ExpiryClock } from "../expiry/clock.js";
import { Feed } from "../reads/change-feed.js";
import { Sharing } from "../reads/sharing.js";
import { Reads } from "../routing/reads.js";
import { Router } from "../routing/router.js";
import { requireMember, type Witnesses } from "./membership-proof.js";

/** The address of these clients. That of the router belongs to the coordinator's machine. */
export const READER = "reader";

export class OwnReads {
  readonly ports = new PortTransport((envelope) => this.router.receive(envelope));
  readonly expiryClock = new ExpiryClock();
  readonly router: Router;
  readonly sharing: Sharing;
  readonly #feed: Feed;
  readonly requireMember: (deadlineMs?: number) => Promise<number>;
  readonly calls: Pick<Parts["cluster"], "snapshot" | "count" | "keys" | "changes">;

  constructor({ cluster, self }: Pick<NodeSpec, "cluster" | "self">, witnesses: Witnesses) {
    const shape = { cluster, coordinators: [], replicas: [self], membership: "all" } as const;
    const clock = new PausableClock(new SystemClock());
    const links = { address: READER, epoch: Date.now(), transport: this.ports };
    this.router = new Router({ members: shape, ...links, clock, expiryClock: this.expiryClock });
    const reads = new Reads(this.router, new HotKeys());
    this.sharing = new Sharing(cluster, (question) => reads.read(question), this.expiryClock);
    this.#feed = new Feed(shape, reads);
    this.requireMember = (deadlineMs = DEFAULT_DEADLINE_MS) => requireMember(self, witnesses, deadlineMs);
    this.calls = {
      snapshot: async (query, options) => this.sharing.snapshot(query, await this.#confirmed(options)),
      count: async (prefix, options) => this.sharing.count(prefix, await this.#confirmed(options)),
      keys: async (prefix, limit) => this.sharing.keys(prefix, limit, await this.requireMember()),
      changes: async (query) => {
        // A watch on a removed replica would wait in silence for ever.
        await this.requireMember();
        return this.#feed.page(query);
      },
    };
  }

  async #confirmed(options: ReadOptions | undefined): Promise<ReadOptions | undefined> {
    const { read, deadlineMs } = checkReadOptions(options);
    return read === "committed" ? options : { ...options, deadlineMs: await this.requireMember(deadlineMs) };
  }

  close(): void {
    this.#feed.close();
    this.router.close();
    this.sharing.close();
    this.ports.close();
  }
}
