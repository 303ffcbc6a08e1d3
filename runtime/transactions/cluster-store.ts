/** Implements `Cluster`: a store, plus the calls that only a cluster has. */

import type { ReturningCluster } from "../api/cluster/cluster.js";
import type { Constraining } from "../api/cluster/constraints.js";
import { warnOnce } from "../diagnostics/warnings.js";
import type { ClusterAdmin, ClusterEngine } from "../engines/engine.js";
import { EngineStore, type StoreOptions } from "./store.js";

export class ClusterStore extends EngineStore implements ReturningCluster {
  readonly #admin: ClusterAdmin;
  readonly #constraints: Constraining<"return">;
  declare readonly count: ReturningCluster["count"];
  override readonly folders: ReturningCluster["folders"];
  readonly tracing: ReturningCluster["tracing"];
  readonly decisions: ReturningCluster["decisions"];
  readonly turns: ReturningCluster["turns"];
  readonly nodes: ReturningCluster["nodes"];
  readonly protocol: ClusterEngine["protocol"];

  constructor(engine: ClusterEngine, options?: StoreOptions) {
    super(engine, options);
    const { admin, capabilities } = engine;
    this.#admin = admin;
    this.#constraints = capabilities.constraints;
    this.folders = admin.folders;
    this.tracing = admin.tracing;
    this.decisions = admin.decisions;
    this.turns = capabilities.turns;
    this.nodes = admin.nodes;
    this.protocol = engine.protocol;
  }

  readonly constraints: ReturningCluster["constraints"] = () => this.#constraints.constraints();
  readonly constrain: ReturningCluster["constrain"] = async (...args) => {
    const result = await this.#constraints.constrain(...args);
    if (result.warning !== undefined) warnOnce("AYES_CONSTRAINT", result.warning);
    return result;
  };
  readonly unconstrain: ReturningCluster["unconstrain"] = (...args) => this.#constraints.unconstrain(...args);
  readonly backup: ReturningCluster["backup"] = () => this.#admin.backup();
  readonly compact: ReturningCluster["compact"] = (...args) => this.#admin.compact(...args);
  readonly status: ReturningCluster["status"] = (options) => this.#admin.status(options);
  readonly locks: ReturningCluster["locks"] = () => this.#admin.locks();
  readonly log: ReturningCluster["log"] = (...args) => this.#admin.log(...args);
  readonly share: ReturningCluster["share"] = () => this.#admin.share();
  readonly crash: ReturningCluster["crash"] = (...args) => this.#admin.crash(...args);
  readonly restart: ReturningCluster["restart"] = (...args) => this.#admin.restart(...args);
  readonly pause: ReturningCluster["pause"] = (...args) => this.#admin.pause(...args);
  readonly resume: ReturningCluster["resume"] = (...args) => this.#admin.resume(...args);
  readonly cut: ReturningCluster["cut"] = (...args) => this.#admin.cut(...args);
  readonly delay: ReturningCluster["delay"] = (...args) => this.#admin.delay(...args);
  readonly validate: ReturningCluster["validate"] = (...args) => this.#admin.validate(...args);
  readonly validator: ReturningCluster["validator"] = (...args) => this.#admin.validator(...args);
  readonly ballots: ReturningCluster["ballots"] = (...args) => this.#admin.ballots(...args);
  readonly castVote: ReturningCluster["castVote"] = (...args) => this.#admin.castVote(...args);
  readonly step: ReturningCluster["step"] = (...args) => this.#admin.step(...args);
  readonly held: ReturningCluster["held"] = () => this.#admin.held();
  readonly release: ReturningCluster["release"] = (...args) => this.#admin.release(...args);
  readonly drop: ReturningCluster["drop"] = (...args) => this.#admin.drop(...args);
  readonly advance: ReturningCluster["advance"] = (...args) => this.#admin.advance(...args);
  readonly repair: ReturningCluster["repair"] = (...args) => this.#admin.repair(...args);
  readonly verify: ReturningCluster["verify"] = () => this.#admin.verify();
}
