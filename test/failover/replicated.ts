/** A database with a primary and a synchronous standby, as the failover tests see it. */

import type { CustomParticipant } from "../../runtime/client.js";
import type { BreakpointProxy } from "../servers/breakpoint-proxy.js";

export type Client = { query(text: string): Promise<unknown> };

export type Database = {
  /** The application reaches the database through this address. A failover points it at the standby. */
  readonly address: BreakpointProxy;
  /** The statements by which a transaction is prepared, and by which a prepared transaction is committed. */
  readonly statements: { prepare: RegExp; commitPrepared: RegExp };
  /** Makes a store with its own pool, which `stop` closes. */
  store(role: "prepares" | "decides"): CustomParticipant<Client>;
  /** Runs a statement as an administrator on the current primary, without the address. */
  query(text: string): Promise<Record<string, unknown>[]>;
  preparedTransactions(): Promise<unknown[]>;
  stop(): Promise<void>;
};

export type Replicated = Database & {
  killPrimary(): Promise<void>;
  moveAddress(): void;
  /** Resolves when the standby has applied everything that it received, and accepts writes. */
  promote(): Promise<void>;
};
