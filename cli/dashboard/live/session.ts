/** The session of this page: its rights, signing in and out. Views offer only what the session may do. */

import { signal } from "@preact/signals";
import type { Feature, Offer } from "../../../runtime/engines/calls/features.js";
import type { Grant } from "../../../runtime/engines/calls/roles.js";
import { type Call, lackFor } from "../../../runtime/engines/calls/table.js";
import { ask, isStranger, tell } from "./ask.js";

/** A cluster's own server has all features, and lists none. */
type Session = Grant & Partial<Offer> & { chaos: boolean; name?: string };

/** The feature that a call needs, or `true` if every server has the call. All other calls need `server`. */
const NEEDS: Partial<Record<Call, Feature | true>> = {
  snapshot: true,
  transact: true,
  metrics: true,
  listDoubt: true,
  status: "nodes",
  locks: "nodes",
  trace: "traces",
  traces: "traces",
};

/** Undefined until the cluster has answered. Without a name the cluster has no tokens. */
export const session = signal<Session | undefined>(undefined);

let isFresh = false;

/** Asks the cluster, once, and again after it was away: another one may have come back. */
export async function loadSession(): Promise<void> {
  if (isFresh) return;
  session.value = await ask<Session>("v1/session");
  isFresh = true;
}

export function reloadSession(): void {
  isFresh = false;
}

export async function signIn(token: string): Promise<void> {
  session.value = await tell<Session>("v1/session", "session", { token });
  isStranger.value = false;
}

/** Loads the page anew, so that no data stays in it. */
export async function signOut(): Promise<void> {
  await tell("v1/session", "session", {}, "DELETE");
  location.reload();
}

/** Whether the server has a feature. Link to a transaction only if `has("traces")`. */
export function has(feature: Feature): boolean {
  return session.value !== undefined && (session.value.features?.includes(feature) ?? true);
}

/** Whether the server has a call and this session may make it. `may("transact")` is false on a read-only dashboard. */
export function may(call: Call): boolean {
  return allows(call, session.value?.chaos === true);
}

/** Whether only the cluster may be in the way: a view then says how it has to be started. */
export function mayWithChaos(call: Call): boolean {
  return allows(call, true);
}

/** Whether this session may run statements, and read the load of the last day. */
export function isAdmin(): boolean {
  return has("server") && session.value?.role === "admin";
}

function allows(call: Call, chaos: boolean): boolean {
  const [own, feature] = [session.value, NEEDS[call] ?? "server"];
  if (own === undefined || (feature !== true && !has(feature))) return false;
  return lackFor({ grant: own.readOnly ? { ...own, role: "reader" } : own, chaos }, call) === undefined;
}
