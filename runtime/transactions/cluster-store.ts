/** Implements `Cluster`: a store, plus the calls that only a cluster has. */

import type { Cluster } from "../api/cluster/cluster.js";
import type { Constraining } from "../api/cluster/constraints.js";
import { warnOnce } from "../diagnostics/warnings.js";
import type { ClusterAdmin, ClusterEngine } from "../engines/engine.js";
import { EngineStore, type StoreOptions } from "./store.js";

export class ClusterStore extends EngineStore implements Cluster {
  readonly #admin: ClusterAdmin;
  readonly #constraints: Constraining;
  declare readonly count: Cluster["count"];
  override readonly folders: Cluster["folders"];
  readonly tracing: Cluster["tracing"];
  readonly decisions: Cluster["decisions"];
  readonly turns: Cluster["turns"];
  readonly nodes: Cluster["nodes"];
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

  readonly constraints: Cluster["constraints"] = () => this.#constraints.constraints();
  readonly constrain: Cluster["constrain"] = async (...args) => {
    const result = await this.#constraints.constrain(...args);
    if (result.warning !== undefined) warnOnce("AYES_CONSTRAINT", result.warning);
    return result;
  };
  readonly unconstrain: Cluster["unconstrain"] = (...args) => this.#constraints.unconstrain(...args);
  readonly backup: Cluster["backup"] = () => this.#admin.backup();
  readonly compact: Cluster["compact"] = (...args) => this.#admin.compact(...args);
  readonly status: Cluster["status"] = (options) => this.#admin.status(options);
  readonly locks: Cluster["locks"] = () => this.#admin.locks();
  readonly log: Cluster["log"] = (...args) => this.#admin.log(...args);
  readonly share: Cluster["share"] = () => this.#admin.share();
  readonly crash: Cluster["crash"] = (...args) => this.#admin.crash(...args);
  readonly restart: Cluster["restart"] = (...args) => this.#admin.restart(...args);
  readonly pause: Cluster["pause"] = (...args) => this.#admin.pause(...args);
  readonly resume: Cluster["resume"] = (...args) => this.#admin.resume(...args);
  readonly cut: Cluster["cut"] = (...args) => this.#admin.cut(...args);
  readonly delay: Cluster["delay"] = (...args) => this.#admin.delay(...args);
  readonly validate: Cluster["validate"] = (...args) => this.#admin.validate(...args);
  readonly validator: Cluster["validator"] = (...args) => this.#admin.validator(...args);
  readonly ballots: Cluster["ballots"] = (...args) => this.#admin.ballots(...args);
  readonly castVote: Cluster["castVote"] = (...args) => this.#admin.castVote(...args);
  readonly step: Cluster["step"] = (...args) => this.#admin.step(...args);
  readonly held: Cluster["held"] = () => this.#admin.held();
  readonly release: Cluster["release"] = (...args) => this.#admin.release(...args);
  readonly drop: Cluster["drop"] = (...args) => this.#admin.drop(...args);
  readonly advance: Cluster["advance"] = (...args) => this.#admin.advance(...args);
  readonly repair: Cluster["repair"] = (...args) => this.#admin.repair(...args);
  readonly verify: Cluster["verify"] = () => this.#admin.verify();
}
