/** Checks the replicas that remain, before a replica or its storage leaves the cluster. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Key, NodeId } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { ANSWER_MS } from "../../nodes/control.js";
import type { Lack } from "../../nodes/state/node-contents.js";
import { callIfUp } from "../../nodes/supervisor/child.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";

/** The change waits as long as the survivors get at least one content in this time. */
const PROGRESS_MS = 1000;
const PAGE_MS = 10_000;
const LOST_MOST = 20;

/**
 * A new or returning replica votes before it has the contents of all files. Rejects with `unavailable` if the leaving node has the
 * only copy of one. If that node has failed, writes must not wait for it, so this returns the paths of such files instead.
 */
export async function requireContents(
  node: NodeId,
  survivors: readonly NodeId[],
  supervisor: Supervisor,
): Promise<string[]> {
  let lacking = await lackingAtAll(survivors, supervisor);
  for (let before = Number.POSITIVE_INFINITY; lacking.length > 0 && lacking.length < before;) {
    before = lacking.length;
    await sleep(PROGRESS_MS);
    lacking = await lackingAtAll(survivors, supervisor);
  }
  for (const { digest, path } of lacking) {
    const status = await callIfUp(supervisor.child(node), (control) => control.contentStatus(digest), ANSWER_MS);
    if (!status) break;
    if (!status.here) continue;
    throw new AyesError(
      "unavailable",
      `${node} has the only copy of the file ${JSON.stringify(path)}. Nothing was changed`,
      {
        node,
        next: `run \`ayes repair ${survivors[0]}\` to copy it, or delete the file, and try again`,
      },
    );
  }
  return lacking.slice(0, LOST_MOST).map(({ path }) => path);
}

/** Refuses a change of members that the participants on other machines could not follow. */
export async function requireFollowers(survivors: readonly NodeId[], supervisor: Supervisor): Promise<void> {
  const reports = await Promise.all(survivors.map((node) => supervisor.ask(node, (control) => control.inspect(true))));
  if (!reports.every((report) => report?.room === 0)) return;
  throw new AyesError(
    "disk-full",
    `there is no room on ${survivors.join(", ")} for the new list of members. Nothing was changed`,
  );
}

async function lackingAtAll(nodes: readonly NodeId[], supervisor: Supervisor): Promise<Lack[]> {
  const [first = "", ...others] = nodes;
  const own = await lackingAt(first, supervisor);
  if (own.length === 0 || others.length === 0) return own;
  const elsewhere = new Set((await lackingAtAll(others, supervisor)).map(({ digest }) => digest));
  return own.filter(({ digest }) => elsewhere.has(digest));
}

async function lackingAt(node: NodeId, supervisor: Supervisor): Promise<Lack[]> {
  const lacking: Lack[] = [];
  let start: Key | undefined;
  do {
    const page = await callIfUp(supervisor.child(node), (control) => control.lacking(start), PAGE_MS);
    if (!page) throw new AyesError("unavailable", `${node} did not list its files. Nothing was changed`, { node });
    lacking.push(...page.lacking);
    start = page.next;
  } while (start !== undefined);
  return lacking;
}
