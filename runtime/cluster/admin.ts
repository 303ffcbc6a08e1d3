/** The calls that inspect and operate an embedded cluster. Each goes to its part of the assembly. */

import { setImmediate } from "node:timers/promises";
import type { Status } from "../api/cluster/status.js";
import { ENDINGS_TABLE } from "../diagnostics/endings.js";
import { format, scrape } from "../diagnostics/scrape.js";
import type { ClusterAdmin } from "../engines/engine.js";
import { endingsOf } from "../network/certificates.js";
import { checkForce, checkNode } from "../validation/requests.js";
import type { Assembly } from "./assembly.js";
import { pausesMs } from "./machines/options.js";
import { SERVING_WITHIN_MS } from "./maintenance/last-in-sync.js";
import { distantParts } from "./multi-machine.js";
import type { Parts } from "./parts.js";
import { waitUntilServing } from "./status/serving-replicas.js";
import { statusOf } from "./status/status.js";

/** `opened` throws once the cluster is closed. `withChaos` also throws unless faults are allowed. */
export type Guards = { opened(): Assembly; withChaos(): Assembly };

export function adminOf(parts: Parts, assembly: Assembly, { opened, withChaos }: Guards): ClusterAdmin {
  const { tracing, decisions, folders, backups, nodes, inspection, faults } = assembly;
  const status: ClusterAdmin["status"] = async (options) => describeCluster(parts, opened(), options?.quick === true);
  const queues = parts.addons.queueMetrics(() => opened().sharing);
  return {
    tracing,
    decisions,
    folders,
    backup: () => backups.backup(),
    compact: (...args) => backups.compact(...args),
    ...(parts.distance && distantParts(parts.distance, assembly)),
    nodes,
    status,
    async metrics() {
      const text = await opened().metrics.text(await status());
      const own = parts.distance?.certificates;
      const expiries = own ? `${await format(ENDINGS_TABLE, endingsOf(own))}\n` : "";
      return `${text}\n${expiries}${await scrape({ jobs: queues() })}`;
    },
    share: () => assembly.sharing.share(),
    locks: () => inspection.locks(),
    log: (...args) => inspection.log(...args),
    crash: (...args) => faults.crash(...args),
    pause: (node) => faults.pause(node),
    async resume(node) {
      await faults.resume(node);
      assembly.router.resumed(node);
    },
    cut: (...args) => faults.cut(...args),
    delay: (...args) => faults.delay(...args),
    validate: async (...args) => opened().validators.set(...args),
    validator: async (node) => opened().validators.of(node),
    ballots: (node) => later(() => opened().validators.ballots.list(node)),
    castVote: async (...args) => opened().validators.ballots.cast(...args),
    step: async (plan) => withChaos().stepping.step(plan),
    held: () => later(() => withChaos().stepping.held()),
    release: async (id) => withChaos().stepping.release(id),
    drop: async (id) => withChaos().stepping.drop(id),
    advance: async (ms) => withChaos().stepping.advance(ms),
    verify: async () => opened().repairs.verify(),
    async restart(node) {
      const { supervisor } = opened();
      await supervisor.restart(node);
      if (parts.shape.membership === "up-set") await waitUntilServing(supervisor, SERVING_WITHIN_MS);
    },
    async repair(node, options) {
      return opened().repairs.repair(checkNode(node), checkForce(options));
    },
  };
}

async function describeCluster(
  { folder, shape, options, distance }: Parts,
  assembly: Assembly,
  isQuick: boolean,
): Promise<Status> {
  const { supervisor, faults, repairs, files, tally, tracing } = assembly;
  const { hosts = "threads", chaos = false } = options;
  const seen = await statusOf(supervisor.children(), shape, (host) => faults.isPaused(host), { isQuick });
  // A quick status can be older than what the log has already reported.
  if (!isQuick) assembly.monitor.failures.note(seen.nodes);
  const tasks = [...repairs.tasks, ...files.mender.tasks];
  const { cluster, protocol, membership, register } = shape;
  const delayMs = pausesMs("2pc", distance);
  const special = {
    ...(register && { register }),
    ...(delayMs > 0 && { delayMs }),
    ...(tracing.isOn && { traced: true as const }),
  };
  const named = { cluster, data: folder, hosts, protocol, membership, chaos, ...special };
  const links = [...faults.links];
  const busy = { ...(tasks.length > 0 && { tasks }), ...(links.length > 0 && { links }) };
  const nodes = seen.nodes.map((node) => repairs.marked(node));
  if (tracing.isOn) tally.countRecovered((txn) => tracing.hasCommitted(txn));
  return { ...named, ...seen, nodes, ...busy, traffic: tally.traffic, lives: tracing.lately };
}

/** Answers in the next turn of the event loop, because an application that polls would otherwise block what it waits for. */
async function later<Answer>(look: () => Answer): Promise<Awaited<Answer>> {
  await setImmediate();
  return await look();
}
