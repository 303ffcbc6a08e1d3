/** The session of this page: its rights, signing in and out. Views offer only what the session may do. */

import { signal } from "@preact/signals";
import type { Grant } from "../../../runtime/engines/calls/roles.js";
import { type Call, lackFor } from "../../../runtime/engines/calls/table.js";
import { ask, isStranger, tell } from "./ask.js";

type Session = Grant & { chaos: boolean; name?: string };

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

export function may(call: Call): boolean {
  return (
    session.value !== undefined && lackFor({ grant: session.value, chaos: session.value.chaos }, call) === undefined
  );
}

/** Whether only the cluster may be in the way: a view then says how it has to be started. */
export function mayWithChaos(call: Call): boolean {
  return session.value !== undefined && lackFor({ grant: session.value, chaos: true }, call) === undefined;
}

export function isAdmin(): boolean {
  return session.value?.role === "admin";
}
