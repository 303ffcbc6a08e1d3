/** The state that all clients of one round share: the cluster, random numbers, the history, and whether to go on. */

import type { Millis, ProtocolName } from "../../../../actors/transaction.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { ReadResult } from "../../../../runtime/api/reads.js";
import type { HistoryRecorder } from "../../history/history.js";
import type { Random } from "../../simulation/random.js";
import { Clerk, pause, type Tally } from "../clerk.js";
import { Numbers, Scribe } from "../scribe.js";

const READ_DEADLINE_MS = 2000;

type TrafficOptions = {
  cluster: ReturningCluster;
  dice: Random;
  tally: Tally;
  recorder: HistoryRecorder;
  /** Names the keys of this round. */
  round: number;
  protocols: readonly ProtocolName[];
};

export class Traffic {
  readonly round: number;
  readonly dice: Random;
  readonly clerk: Clerk;
  readonly #cluster: ReturningCluster;
  readonly #tally: Tally;
  readonly #recorder: HistoryRecorder;
  readonly #numbers = new Numbers();
  #over = false;

  constructor({ cluster, dice, tally, recorder, round, protocols }: TrafficOptions) {
    this.round = round;
    this.dice = dice;
    this.clerk = new Clerk(cluster, tally, () => dice.pick(protocols));
    this.#cluster = cluster;
    this.#tally = tally;
    this.#recorder = recorder;
  }

  over(): boolean {
    return this.#over;
  }

  /** One client, until the traffic is over. */
  async client(paceMs: Millis, request: (scribe: Scribe) => Promise<void>): Promise<void> {
    const scribe = this.scribe();
    for (; !this.#over; await pause(paceMs)) await request(scribe);
  }

  stop(): void {
    this.#over = true;
  }

  scribe(): Scribe {
    return new Scribe(this.#recorder, this.clerk, this.#numbers);
  }

  async read(key: string, replica?: string): Promise<ReadResult> {
    const named = replica === undefined ? {} : { replica };
    const result = await this.#cluster.get(key, { deadlineMs: READ_DEADLINE_MS, ...named });
    this.#tally.reads += 1;
    return result;
  }

  /** Operations with an unknown outcome stay open in the history. */
  close(): void {
    for (const process of this.#numbers.open) this.#recorder.info(process);
    this.#recorder.close();
  }
}
