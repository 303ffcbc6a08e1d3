/** A shop that writes to every kind of participant in one transaction. Its original and its copy differ only in their `Place`. */

import { readFileSync, writeFileSync } from "node:fs";
import { join as joinPath } from "node:path";
import { createPool } from "mysql2/promise";
import { Pool } from "pg";
import type { BranchId, PreparedBranch } from "../../../../runtime/api/participants.js";
import { mysql, postgres, type ReturningCluster } from "../../../../runtime/client.js";
import { ObjectStore } from "../../../examples/object-store.js";
import { connect, join, open } from "../../../fixture.js";

export type DecisionLog = "database" | "cluster" | "etcd";

export type Place = {
  log: DecisionLog;
  /** The name of its databases, of its data folder and of its prefix in etcd. */
  name: string;
  /** The folder that the original and the copy share. */
  home: string;
  postgres: object;
  mysql: object;
  etcd: string;
};

/** A custom participant whose server lists the prepared transactions of all its tenants. */
class Tenant extends ObjectStore {
  readonly #place: Place;

  constructor(place: Place) {
    super(joinPath(place.home, "objects"));
    this.#place = place;
  }

  override begin(id: BranchId): ReturnType<ObjectStore["begin"]> {
    writeFileSync(joinPath(this.#place.home, id.txn), this.#place.name);
    return super.begin(id);
  }

  override async prepared(scope?: string): Promise<PreparedBranch[]> {
    return (await super.prepared(scope)).map((branch) => {
      const tenant = readFileSync(joinPath(this.#place.home, branch.txn), "utf8");
      return { ...branch, isHeld: false, isElsewhere: tenant !== this.#place.name };
    });
  }
}

export function participantsAt(place: Place) {
  const orders = new Pool({ ...place.postgres, database: place.name });
  const stock = createPool({ ...place.mysql, database: place.name });
  return {
    stores: { orders: postgres(orders), stock: mysql(stock), objects: new Tenant(place) },
    end: () => Promise.all([orders.end(), stock.end()]),
  };
}

export async function openShop(place: Place, { stores, end } = participantsAt(place)) {
  const { log, name, home, etcd } = place;
  const decisions = new Pool({ ...place.postgres, database: `${name}_log` });
  const options = { log: () => undefined };
  const opening = {
    database: () => join({ decisions: postgres(decisions, { decides: true }), ...stores }, options),
    cluster: () => open({ data: joinPath(home, name), replicas: 1, stores, ...options }),
    etcd: () => connect(`${etcd}${name}` as `etcd://${string}`, { stores, ...options }),
  };
  const app = (await opening[log]()) as unknown as ReturningCluster<typeof stores>;
  return { app, close: () => app.close().then(() => Promise.all([end(), decisions.end()])) };
}
