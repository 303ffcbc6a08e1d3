/**
 * Sagas with children that a release has left unfinished. The files `trees-*.json.gz` of 0.2.0 hold what `leaveTrees` has written with
 * the build 6009fcd2, in a cluster and in SQLite. Do not change what the handlers store.
 */

import type { Job, ReturningStore } from "../../runtime/client.js";

const KEPT = { keepMs: 3650 * 86_400_000 };
const UNDO = { undo: { queue: "refunds" } };

export async function order(job: Job): Promise<unknown> {
  const child = (name: string, options = {}) => job.child(name, "parts", `${job.id} ${name}`, options);
  if (job.data === "replacement") return "replaced";
  if (job.id === "failed") return Promise.all(["fails", "fails too", "repaired", "waits"].map((name) => child(name)));
  await job.step("charge", () => 1, UNDO);
  if (job.id === "undone") return child("fails");
  if (job.id !== "suspended") return child("waits");
  return Promise.allSettled([child("undoes itself", UNDO), child("done", UNDO), child("waits", UNDO)]);
}

async function part(job: Job): Promise<unknown> {
  const name = String(job.data);
  if (name.endsWith("waits")) job.retryAfter(3_600_000);
  if (name.endsWith("itself")) await job.step("own", () => 1, UNDO);
  return name.endsWith("done") ? name : job.fail("down");
}

export async function leaveTrees(app: ReturningStore): Promise<void> {
  const [orders, parts] = [app.queue("orders"), app.queue("parts")];
  for (const id of ["suspended", "cancelled", "replaced", "failed", "undone"]) await orders.send(null, { id });
  await orders.drain(order);
  await parts.drain(part, KEPT);
  await orders.drain(order);
  await app.queue("refunds").drain(() => undefined);
  await parts.retry((await orders.get("failed"))?.steps?.[2]?.child?.id ?? "");
  await parts.drain(() => "before the upgrade", KEPT);
  await orders.drain(order);
  await app.transaction((t) => t.cancel("orders", "cancelled"));
  await orders.send("replacement", { id: "replaced", replace: true });
}
