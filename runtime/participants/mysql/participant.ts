/** MariaDB or MySQL as a store that promises. */

import type { Why } from "../../api/errors.js";
import type { BranchId, BranchOptions, Ending, Finding, PreparedBranch } from "../../api/participants.js";
import type { PreparingAdapter } from "../database/adapter.js";
import { MysqlBranch } from "./branch.js";
import { findingsOf, RESETS } from "./check.js";
import { ON_PRIMARY, type Server } from "./connection.js";
import { MysqlDecider } from "./decider.js";
import { begin } from "./prepared-transactions.js";
import { endPromise, promisesOf } from "./xa/recover.js";
import { LostPromises } from "./xa/unlisted-transactions.js";

export class MysqlParticipant implements PreparingAdapter<object> {
  readonly explain = (error: unknown): Why | undefined => this.decider.explain(error);
  readonly decider: MysqlDecider;
  readonly #server: Server;
  readonly #lost = new LostPromises();

  constructor(server: Server) {
    this.#server = server;
    this.decider = new MysqlDecider(server);
  }

  begin(id: BranchId, options: BranchOptions): Promise<MysqlBranch> {
    return this.#server.open(options.deadlineMs, async (connection) => {
      const named = { ...id, owner: connection.owner };
      await begin(connection, named, options);
      const endElsewhere = (ending: Ending) => this.endAcknowledged(id, ending);
      return new MysqlBranch({ connection, id: named, lost: this.#lost, endElsewhere });
    });
  }

  prepared(scope?: string): Promise<PreparedBranch[]> {
    return this.#server.use(async (connection) => {
      await connection.send([ON_PRIMARY]);
      const listed = await promisesOf(connection, scope);
      return [...listed, ...(await this.#lost.besides(listed, connection, scope))];
    });
  }

  /** @deprecated Use `prepared`. */
  promised(scope?: string): Promise<PreparedBranch[]> {
    return this.prepared(scope);
  }

  async end(id: BranchId, ending: Ending): Promise<void> {
    await this.endAcknowledged(id, ending);
  }

  async endAcknowledged(id: BranchId, ending: Ending): Promise<boolean> {
    this.#lost.requireListed(id);
    return this.#server.use(async (connection) => {
      await connection.send([ON_PRIMARY]);
      return endPromise(connection, id, ending);
    });
  }

  async check(): Promise<Finding[]> {
    const found = await this.#server.use((connection) => findingsOf(connection, "promises"));
    return (await this.#server.resets()) ? [RESETS, ...found] : found;
  }

  isExhausted(): boolean {
    return this.#server.isExhausted;
  }
}
