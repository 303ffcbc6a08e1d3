/** A cluster engine that passes each call on: over a connection, to a cluster that it restricts, or to a single replica. */

import type { Cluster } from "../../api/cluster/cluster.js";
import { AyesError } from "../../api/errors.js";
import type { Doubts } from "../../api/in-doubt.js";
import { handled } from "../../async/handled-promises.js";
import type { Capabilities, ClusterAdmin, ClusterEngine, Engine } from "../engine.js";
import { type Method, type Parts, partsFrom } from "./table.js";

/** The calls that the table does not pass on as they are. */
type Streams = Pick<Engine, "commit"> &
  Pick<Cluster, "close" | "backup"> &
  Pick<Cluster["tracing"], "observe" | "record">;

export class DelegatingEngine implements ClusterEngine {
  readonly name: string = "a cluster";
  readonly capabilities: ClusterEngine["capabilities"];
  readonly doubt: Doubts;
  readonly admin: ClusterAdmin;
  protocol: ClusterEngine["protocol"];
  readonly snapshot: Engine["snapshot"];
  readonly commit: Engine["commit"];
  readonly changes: Engine["changes"];
  readonly outcome: Engine["outcome"];
  readonly close: Engine["close"];

  constructor(parts: Parts, { commit, close, backup, observe, record }: Streams, own: Partial<Capabilities> = {}) {
    const { snapshot, transact: _, changes, outcome, count, keys: listKeys, ...others } = parts.cluster;
    const { constraints, constrain, unconstrain, ...admin } = others;
    const { traffic: files, turns, folders, decisions, nodes } = parts;
    const constraining = { constraints, constrain, unconstrain };
    const tracing = { ...parts.tracing, observe, record };
    this.capabilities = { files, turns, count, listKeys, commitDelayMs: 0, constraints: constraining, ...own };
    this.doubt = parts.doubt;
    this.admin = { ...admin, folders, decisions, nodes, tracing, backup, share };
    this.snapshot = (query, options) => snapshot(query, options);
    this.commit = commit;
    this.changes = changes;
    this.outcome = outcome;
    this.close = close;
  }
}

export type SomeCalls = Partial<Record<Method, (...args: never[]) => Promise<unknown>>>;

/** An engine that answers only some calls, and passes all others to `refuse`. It reports nothing to observers. */
export function partialEngine(
  calls: SomeCalls,
  refuse: () => Promise<never>,
  streams: Pick<Streams, "close" | "backup">,
): ClusterEngine {
  const parts = partsFrom((method, args) => handled(Reflect.apply(calls[method] ?? refuse, undefined, args)));
  const never = () => () => undefined;
  return new DelegatingEngine(parts, { ...streams, commit: refuse, observe: never, record: never });
}

function share(): never {
  throw new AyesError("invalid", "share() works only on a cluster that this process has opened with open()");
}
