/** MariaDB or MySQL as a participant that prepares transactions. */

import type { BranchId, BranchOptions, Ending, Finding, PreparedBranch } from "../../../api/participants.js";
import type { PreparingAdapter } from "../adapter.js";
import { AdapterParticipant } from "../participant.js";
import { MysqlBranch } from "./branch.js";
import { findingsOf, RESETS } from "./check.js";
import type { Server } from "./connection.js";
import { MysqlDecider } from "./decider.js";
import { begin } from "./prepared-transactions.js";
import { ON_PRIMARY } from "./session.js";
import { preparedIn, resolvePrepared } from "./xa/recover.js";
import { UnlistedTransactions } from "./xa/unlisted-transactions.js";

export class MysqlParticipant extends AdapterParticipant<object> implements PreparingAdapter<object> {
  readonly decider: MysqlDecider;
  readonly #server: Server;
  readonly #lost = new UnlistedTransactions();

  constructor(server: Server) {
    super();
    this.#server = server;
    this.decider = new MysqlDecider(server);
  }

  begin(id: BranchId, options: BranchOptions): Promise<MysqlBranch> {
    return this.#server.open(options.deadlineMs, async (connection) => {
      const named = { ...id, owner: connection.owner, databaseTag: connection.databaseTag };
      await begin(connection, named, options);
      const endElsewhere = (ending: Ending) => this.endAcknowledged(id, ending);
      return new MysqlBranch({ connection, id: named, lost: this.#lost, endElsewhere });
    });
  }

  prepared(scope?: string): Promise<PreparedBranch[]> {
    return this.#server.use(async (connection) => {
      await connection.send([ON_PRIMARY]);
      const listed = await preparedIn(connection, scope);
      return [...listed, ...(await this.#lost.besides(listed, connection, scope))];
    });
  }

  async endAcknowledged(id: BranchId, ending: Ending): Promise<boolean> {
    this.#lost.requireListed(id);
    return this.#server.use(async (connection) => {
      await connection.send([ON_PRIMARY]);
      return resolvePrepared(connection, id, ending);
    });
  }

  async check(): Promise<Finding[]> {
    const found = await findingsOf(this.#server, "prepares");
    return (await this.#server.resets()) ? [RESETS, ...found] : found;
  }
}
