/** Polls the status of the cluster, or of an engine without nodes, while the page is visible. */

import { batch, signal } from "@preact/signals";
import type { Status } from "../../../runtime/api/cluster/status.js";
import type { EngineStatus } from "../../../runtime/engines/calls/features.js";
import { ask, isStranger } from "./ask.js";
import { sample } from "./samples.js";
import { loadSession, may, reloadSession } from "./session.js";
import { withSilence } from "./states.js";

/** The last status; undefined before the first answer. */
export const cluster = signal<Status | undefined>(undefined);
/** Takes the place of `cluster` for a database or etcd. */
export const engine = signal<EngineStatus | undefined>(undefined);
export const reachable = signal(true);
/** When the last answer came. */
export const heardAt = signal(Date.now());
/** The time, as often as the cluster is asked. */
export const now = signal(Date.now());

const PAUSE_MS = 1000;
const CLOSE_PAUSE_MS = 400;
/** A cluster that takes longer for its status counts as one that does not answer. */
const PATIENCE_MS = 3000;
/** Polls at once, after a change that was made here. */
const HURRY_PAUSE_MS = 100;
const HURRY_MS = 6000;

let hurryUntil = 0;
let pauseMs = PAUSE_MS;
let wake: () => void = () => undefined;

/** Begins to ask, and never ends. */
export function followCluster(): void {
  document.addEventListener("visibilitychange", () => wake());
  void follow();
}

/** The option with which a write of this page runs all phases of the cluster's protocol, as the statements at a prompt do. */
export function textbook(): Partial<Pick<Status, "protocol">> {
  return cluster.value ? { protocol: cluster.value.protocol } : {};
}

/** Asks at once, and often for a while. */
export function hurry(): void {
  hurryUntil = Date.now() + HURRY_MS;
  wake();
}

/** Asks at once, and then at the usual pace. */
export function refresh(): void {
  wake();
}

/** Polls often enough to show a crash within a second, until the returned function is called. */
export function followClosely(): () => void {
  pauseMs = CLOSE_PAUSE_MS;
  return () => {
    pauseMs = PAUSE_MS;
  };
}

async function follow(): Promise<void> {
  for (;;) {
    await look();
    await pause(Date.now() < hurryUntil ? HURRY_PAUSE_MS : pauseMs);
  }
}

async function look(): Promise<void> {
  if (isStranger.value) return;
  const waiting = setInterval(miss, PATIENCE_MS);
  try {
    await loadSession();
    const found = await ask<Status | EngineStatus>("v1/status", { quick: "true" });
    // Faults are offered only to those who may cause them.
    const status =
      "engine" in found
        ? undefined
        : { ...found, nodes: found.nodes.map(withSilence), chaos: found.chaos && may("crash") };
    if (status) sample(status);
    batch(() => {
      cluster.value = status;
      engine.value = "engine" in found ? found : undefined;
      reachable.value = true;
      heardAt.value = Date.now();
      now.value = Date.now();
    });
  } catch {
    reloadSession();
    miss();
  } finally {
    clearInterval(waiting);
  }
}

function miss(): void {
  if (isStranger.value) return;
  batch(() => {
    reachable.value = false;
    now.value = Date.now();
  });
}

/** Waits while the page is hidden. */
function pause(ms: number): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      if (document.hidden) return;
      clearTimeout(timer);
      wake = () => undefined;
      resolve();
    };
    const timer = setTimeout(done, ms);
    wake = done;
  });
}
