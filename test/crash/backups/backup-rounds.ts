/** Backups under load, with nodes that are killed meanwhile; each is restored and looked at. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { OpenOptions, Status } from "../../../runtime/client.js";
import { writeBackup } from "../../../runtime/cluster/maintenance/backup/backup-file.js";
import { restore } from "../../../runtime/cluster/maintenance/backup/restore.js";
import { defaultDeadlines } from "../../fixture.js";
import { BackupLoad, flawsIn } from "./backup-load.js";

export type Round = { kills: number; acknowledged: number; flaws: string[] };

const KILL_EVERY_MS = 1000;
/** A cluster that is always killed has nothing to say. */
const KILLS_MOST = 3;
const LEAST = 20;

/** One cluster, so many backups. */
export async function* backupRounds(rounds: number, options: OpenOptions): AsyncGenerator<Round> {
  const folder = mkdtempSync(join(tmpdir(), "ayes-backups-"));
  const cluster = await defaultDeadlines.open({ ...options, data: join(folder, "data"), chaos: true });
  const load = new BackupLoad(cluster);
  try {
    await load.begin();
    for (let round = 1; round <= rounds; round += 1) {
      await until("there is something to lose", () => load.acknowledged.length >= LEAST * round);
      yield await backedUp(join(folder, `round-${round}`), cluster, load);
    }
  } finally {
    await load.end().finally(() => cluster.close());
    rmSync(folder, { recursive: true, force: true });
  }
}

async function backedUp(place: string, cluster: ReturningCluster, load: BackupLoad): Promise<Round> {
  const { acknowledged } = load;
  const killer = new Killer(cluster, await cluster.status());
  try {
    await writeBackup(cluster.backup(), `${place}.ayes`);
  } finally {
    await killer.end();
  }
  await restore(`${place}.ayes`, place, { replicas: 2 }, { what: "restore", done: 0, of: 0 });
  const restored = await defaultDeadlines.open({ data: place });
  try {
    const flaws = await flawsIn(restored, acknowledged);
    const { whole } = await restored.verify();
    const all = whole ? flaws : [...flaws, "what was restored is not whole"];
    return { kills: killer.kills, acknowledged: acknowledged.length, flaws: all };
  } finally {
    await restored.close();
  }
}

/** Kills one node after the other until it is told to stop. */
class Killer {
  kills = 0;
  #goesOn = true;
  readonly #done: Promise<void>;

  constructor(cluster: ReturningCluster, status: Status) {
    this.#done = this.#kill(cluster, status);
  }

  end(): Promise<void> {
    this.#goesOn = false;
    return this.#done;
  }

  async #kill(cluster: ReturningCluster, { nodes }: Status): Promise<void> {
    while (this.#goesOn && this.kills < KILLS_MOST) {
      const node = nodes[this.kills % nodes.length]?.id ?? "";
      // It may be down still.
      const killed = await cluster.crash(node).then(
        () => true,
        () => false,
      );
      this.kills += Number(killed);
      // A backup is refused while all replicas are down, so the next kill waits for the restart.
      do await sleep(KILL_EVERY_MS);
      while (this.#goesOn && (await cluster.status()).nodes.some(({ state }) => state !== "up"));
    }
  }
}
