/** What a server offers besides keys, files, jobs, in-doubt transactions and metrics. The dashboard imports this, so nothing here may need Node. */

/**
 * - `nodes`: the status and the locks of a cluster's nodes.
 * - `traces`: the traces of transactions, which the player shows.
 * - `server`: what only `ayes` and `ayes up` serve: votes, faults, statements, load and tours.
 */
export const FEATURES = ["nodes", "traces", "server"] as const;
export type Feature = (typeof FEATURES)[number];

/** What `ayes dashboard` and `app.dashboard()` offer. With `readOnly`, every caller has the role `reader` at most. */
export type Offer = { features: readonly Feature[]; readOnly: boolean };

/** The response to `GET /v1/status` for an engine without nodes. `name` says for people where the data is. */
export type EngineStatus = { engine: "sql" | "etcd"; name: string };
