/** Stops and starts in-sync replicas. A file in the data folder shows after a clean stop that none has failed last (UP5). */

import type { NodeId } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { ANSWER_MS } from "../../nodes/control.js";
import { callIfUp } from "../../nodes/supervisor/child.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import type { Epochs } from "../data-folder/epochs.js";
import { isDoubtfulCopy } from "../data-folder/lock-file.js";
import { servingOf, waitUntilServing } from "../status/serving-replicas.js";

/** How long the in-sync replicas may take to agree which of them serve. */
export const SERVING_WITHIN_MS = 5000;

/** Stops all replicas, and notes those that were in sync to the end. During the stop, no replica learns that another has ended. */
export async function stopInSync(supervisor: Supervisor, epochs: Epochs): Promise<void> {
  const children = supervisor.children();
  const hosts = children.map(({ host }) => host);
  const reports = await Promise.all(children.map((child) => callIfUp(child, (node) => node.inspect(true), ANSWER_MS)));
  const inSync = children.filter(({ host }, index) => host === hosts[index] && reports[index]?.membership?.serves);
  await supervisor.stop();
  if (inSync.length > 0)
    epochs.noteCleanStop(Object.fromEntries(inSync.map(({ spec, epoch = 0 }) => [spec.self, epoch])));
}

/** Waits until the replicas serve. To be called before any client can write. `outlive` returns the replicas that were left out. */
export async function resumeInSync(
  supervisor: Supervisor,
  folder: string,
  outlive: () => Promise<NodeId[]>,
): Promise<void> {
  await waitUntilServing(supervisor, SERVING_WITHIN_MS);
  if (isDoubtfulCopy(folder)) await refuseTornCopy(supervisor);
  // The status says why the replicas still wait, and the cluster has to open for the repair.
  const lost = await outlive().catch(() => []);
  if (lost.length > 0) await waitUntilServing(supervisor, SERVING_WITHIN_MS, lost);
}

/**
 * The logs of an up-set may differ, so only the replicas themselves find out that they were copied at different moments. The newest
 * one would then wait forever for the older ones.
 */
async function refuseTornCopy(supervisor: Supervisor): Promise<void> {
  const children = supervisor.children();
  if (!children.some(({ code }) => code === "stale-store")) return;
  const nodes = children.map(({ spec }) => spec.self);
  if ((await servingOf(nodes, supervisor)).length > 0) return;
  await supervisor.stop();
  throw new AyesError("live-copy");
}
