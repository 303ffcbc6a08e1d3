/** What the driver needs from the servers of a run. A backend has the optional parts that the faults of its setup use. */

import type { FaultProxy } from "../../servers/fault-proxy.js";
import type { Address } from "../application/application.js";

export type Heal = () => unknown;

export type Backend = {
  /** The server tells the sessions of a process by `name`. */
  addressFor(name: string): Promise<Address>;
  stop(): Promise<void>;
  /** Ayes reaches the server that holds the jobs through this proxy. */
  proxy?: FaultProxy;
  /** The rows of the table `witnesses`, by database. */
  witnesses?(): Promise<Record<string, string[]>>;
  /** The number of sessions for each pool of Ayes. */
  sessions?(): Promise<Record<string, number>>;
  /** The number of prepared transactions. */
  prepared?(): Promise<number>;
  /** Kills the server that holds the jobs. */
  crash?(): Promise<Heal>;
  lockTable?(): Promise<Heal>;
  /** Makes commits wait for a synchronous standby that does not exist. */
  requireStandby?(): Promise<Heal>;
  setSequencesBack?(): Promise<void>;
  /** Switches to a new, empty place. Returns the arguments that name the old place for `ayes export` and the new one for `ayes import`. */
  relocate?(): Promise<{ from: string[]; to: string[] }>;
};

export const CREATE_WITNESSES = "create table witnesses (name varchar(64))";
export const SELECT_WITNESSES = "select name from witnesses";

export type Row = Record<string, unknown>;

export function namesIn(rows: readonly Row[]): string[] {
  return rows.map(({ name }) => String(name));
}

export function countsIn(rows: readonly Row[]): Record<string, number> {
  return Object.fromEntries(rows.map(({ name, count }) => [name, Number(count)]));
}
