/**
 * Lets in-sync replicas go on without one whose storage is lost, although that replica may have failed last (UP5).
 *
 * Their logs cannot show that the lost replica has committed nothing alone. After a clean stop, a file in the data folder shows
 * that. In any other case, only an operator can accept the risk.
 */

import type { NodeId } from "../../../../actors/transaction.js";
import { AyesError } from "../../../api/errors.js";
import { ANSWER_MS } from "../../../nodes/control.js";
import { type Child, callIfUp } from "../../../nodes/supervisor/child.js";
import type { Supervisor } from "../../../nodes/supervisor/supervisor.js";
import type { CleanStop, Epochs } from "../data-folder/epochs.js";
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

/** Waits until the replicas serve. To be called before any client can write. */
export async function resumeInSync(supervisor: Supervisor, { inSync, unchanged }: CleanStop): Promise<void> {
  await waitUntilServing(supervisor, SERVING_WITHIN_MS);
  const children = supervisor.children().filter(({ spec }) => inSync.includes(spec.self));
  const lost = unchanged.filter((node) =>
    children.some(({ spec, state }) => spec.self === node && state === "gave-up"),
  );
  const running = children.filter(({ state }) => state === "up");
  if (lost.length > 0) await outlive(lost, running, supervisor);
}

/** For `repair NODE force`. If no other replica serves, those with the newest view go on without what only this node had. */
export async function giveUpLast(node: NodeId, supervisor: Supervisor): Promise<void> {
  const others = supervisor.children().filter(({ spec }) => spec.self !== node);
  const names = others.map(({ spec }) => spec.self);
  if (supervisor.child(node).state !== "gave-up" || (await servingOf(names, supervisor)).length > 0) return;
  const reports = await Promise.all(others.map((child) => callIfUp(child, (control) => control.inspect(true))));
  const absent = others.find(({ state }, index) => state !== "gave-up" && !reports[index]);
  if (absent) {
    const { self } = absent.spec;
    const detail = `${self} is not running, and may have newer data than the replicas that are. Nothing was changed`;
    throw new AyesError("unavailable", detail, { node: self, next: `run \`ayes restart ${self}\` first` });
  }
  const numbers = reports.map((report) => report?.membership?.number ?? 0);
  const newest = others.filter((_, index) => numbers[index] === Math.max(...numbers));
  await outlive([node], newest, supervisor);
}

async function outlive(lost: readonly NodeId[], survivors: readonly Child[], supervisor: Supervisor): Promise<void> {
  const order = { kind: "outlive" as const, nodes: [...lost] };
  await Promise.all(survivors.map((child) => callIfUp(child, (control) => control.obey(order))));
  await waitUntilServing(supervisor, SERVING_WITHIN_MS, lost);
}
