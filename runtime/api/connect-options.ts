/** Options of `connect`, and what TLS takes of them. */

import type { Log } from "./log.js";
import type { OptionRules } from "./option-rules.js";
import type { Stores } from "./participants.js";

/** Options of `connect()`. */
export type ConnectOptions = {
  /** An access token, as printed by `ayes token add`. Required if the cluster has tokens. */
  token?: string | undefined;
  /** The CA certificates to trust for `https://` and `etcds://`, as PEM. Default: Node's built-in certificates. */
  ca?: string | Uint8Array | undefined;
  /** A client certificate as PEM, for servers that require mutual TLS. */
  cert?: string | Uint8Array | undefined;
  /** The private key of `cert`, as PEM. */
  key?: string | Uint8Array | undefined;
  /** Databases and other participants for `t.join()`, by name: `{ orders: postgres(pool) }`. */
  stores?: Stores | undefined;
  /** Receives warnings about the participants and about background work. Default: none. */
  log?: Log | undefined;
  /** With `"throw"`, the default, a write that did not commit, or may not have, rejects. With `"return"`, it resolves with its `outcome`. */
  aborts?: "throw" | undefined;
};

export const CONNECT_RULES: OptionRules<ConnectOptions> = {
  token: "text",
  ca: "checked",
  cert: "checked",
  key: "checked",
  stores: "checked",
  log: "function",
  aborts: ["throw", "return"],
};
