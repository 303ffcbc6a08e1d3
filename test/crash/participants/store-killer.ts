/**
 * Kills and stops programs in commits over several stores, restarts their databases meanwhile, and has the next program compare
 * all stores.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createConnection } from "mysql2/promise";
import { Client } from "pg";
import { nextRandom } from "../../random.js";
import { EtcdServer } from "../../servers/etcd-server.js";
import { MariadbServer } from "../../servers/mariadb-server.js";
import { PostgresServer } from "../../servers/postgres-server.js";
import { type Decider, type Fate, SERVERLESS, StoreLane } from "./store-lane.js";
import type { Places } from "./store-load.js";

export type Plan = {
  lives: number;
  /** A lane for each: name one twice for two lanes. */
  deciders: readonly Decider[];
  /** Restarts a database, or the cluster behind a connection, after so many lives. */
  restartEvery: number;
  /** Of so many stopped programs one is left to recovery, which waits for longer than anybody else. */
  waitEvery: number;
  /** Programs that run at the same time in each lane whose decider is shared (default 1). */
  crowd?: number;
  onLife?: (tally: Tally) => void;
};

export type Tally = {
  lives: number;
  /** Programs that were killed or stopped, and promises of stopped ones that were ended by others. */
  fates: StoreLane["fates"];
  restarts: number;
  /** Transactions whose outcome the program was told; of the others, how many had committed and how many had not. */
  told: number;
  untold: { committed: number; aborted: number };
  flaws: string[];
};

/** Programs of a crowd that end before all is compared. */
const JUDGED_EVERY = 100;

/** What happens to a program while others run, who end what it has promised. */
function fateAmong(): Fate {
  const chance = nextRandom();
  if (chance < 0.1) return "stopped for a while";
  return chance < 0.4 ? "killed at any moment" : "killed at a step";
}

export async function killStores(plan: Plan): Promise<Tally> {
  const killer = new StoreKiller(plan);
  let tally: Tally;
  try {
    tally = await killer.run();
  } catch (error) {
    // What fails while all is in disorder must not hide why.
    await killer.close().catch(() => undefined);
    throw error;
  }
  await killer.close();
  return tally;
}

class StoreKiller {
  readonly #plan: Plan;
  readonly #home = mkdtempSync(join(tmpdir(), "ayes-store-kills-"));
  readonly #lanes: StoreLane[] = [];
  #orders: PostgresServer | undefined;
  #stock: MariadbServer | undefined;
  #etcd: EtcdServer | undefined;
  #begun = 0;
  #ended = 0;
  #stopped = 0;
  #restarts = 0;
  #restarting: Promise<void> = Promise.resolve();

  constructor(plan: Plan) {
    this.#plan = plan;
  }

  async run(): Promise<Tally> {
    const { deciders } = this.#plan;
    if (deciders.some((decider) => !SERVERLESS.includes(decider))) {
      [this.#orders, this.#stock] = await Promise.all([PostgresServer.start(), MariadbServer.start()]);
    }
    if (deciders.includes("etcd")) this.#etcd = await EtcdServer.start(3);
    for (const [index, decider] of deciders.entries()) {
      const name = `lane_${index}`;
      const etcd = decider === "etcd" && this.#etcd && { etcd: this.#etcd.url(name) };
      const databases = SERVERLESS.includes(decider) ? {} : { ...(await this.#databasesFor(name)), ...etcd };
      this.#lanes.push(new StoreLane(join(this.#home, String(index)), decider, databases));
    }
    await Promise.all(this.#lanes.map((lane) => this.#play(lane)));
    await this.#restarting;
    const left = await this.#leftovers();
    const tally = this.#tally();
    return { ...tally, flaws: [...tally.flaws, ...left] };
  }

  async close(): Promise<void> {
    await this.#restarting;
    await Promise.all([
      ...this.#lanes.map((lane) => lane.close()),
      this.#orders?.stop(),
      this.#stock?.stop(),
      this.#etcd?.stop(),
    ]);
    rmSync(this.#home, { recursive: true, force: true });
  }

  async #play(lane: StoreLane): Promise<void> {
    await lane.begin();
    const { lives, crowd = 1 } = this.#plan;
    // A folder is open in one program at a time.
    if (crowd === 1 || !lane.isShared) {
      await this.#follow(lane, lives, () => lane.live(this.#fateFor(lane)));
      return lane.live("judged");
    }
    await lane.live("judged");
    while (this.#begun < lives) {
      const most = Math.min(lives, this.#begun + JUDGED_EVERY);
      const seats = Array.from({ length: crowd }, (_, seat) => seat);
      await Promise.all(seats.map((seat) => this.#follow(lane, most, () => lane.liveAmong(seat, fateAmong()))));
      await lane.live("judged");
    }
  }

  /** Runs one program after the other. */
  async #follow(lane: StoreLane, lives: number, live: () => Promise<void>): Promise<void> {
    const { restartEvery, onLife } = this.#plan;
    while (this.#begun < lives) {
      this.#begun += 1;
      if (this.#begun % restartEvery === 0) this.#restart(lane);
      await live();
      this.#ended += 1;
      onLife?.(this.#tally());
    }
  }

  #fateFor({ isShared }: StoreLane): Fate {
    const chance = nextRandom();
    if (chance < 0.2) return "killed at any moment";
    if (chance < 0.6 || !isShared) return "killed at a step";
    this.#stopped += 1;
    return this.#stopped % this.#plan.waitEvery === 0 ? "stopped for long" : "stopped and overruled";
  }

  /** Kills a server while programs use it, and starts it again: one after the other. */
  #restart(lane: StoreLane): void {
    this.#restarts += 1;
    const member = this.#etcd?.members[this.#restarts % 3];
    const serve = () => (lane.isInEtcd ? member?.restart() : lane.serve());
    const work = [() => this.#orders?.restart(), () => this.#stock?.restart(), serve];
    const next = work[this.#restarts % work.length];
    this.#restarting = this.#restarting.then(next);
  }

  /** A database in each server, since a group keeps its decisions in one. */
  async #databasesFor(database: string): Promise<Pick<Places, "orders" | "stock">> {
    const [orders, stock] = [this.#orders?.options, this.#stock?.options];
    if (!orders || !stock) return {};
    const client = new Client(orders);
    await client.connect();
    await client.query(`create database ${database}`);
    await client.end();
    const connection = await createConnection(stock);
    await connection.query(`create database ${database}`);
    await connection.end();
    return { orders: { ...orders, database }, stock: { ...stock, database } };
  }

  /** Promises that nobody has ended. */
  async #leftovers(): Promise<string[]> {
    if (!this.#orders || !this.#stock) return [];
    const client = new Client(this.#orders.options);
    await client.connect();
    const { rows } = await client.query<{ gid: string }>("select gid from pg_prepared_xacts");
    await client.end();
    const connection = await createConnection(this.#stock.options);
    const [branches] = await connection.query("xa recover");
    await connection.end();
    const left = [...rows.map(({ gid }) => gid), ...(branches as { data: string }[]).map(({ data }) => data)];
    return left.map((name) => `${name} is still promised`);
  }

  #tally(): Tally {
    const sum = (count: (lane: StoreLane) => number) => this.#lanes.reduce((all, lane) => all + count(lane), 0);
    return {
      lives: this.#ended,
      fates: {
        killed: sum(({ fates }) => fates.killed),
        stopped: sum(({ fates }) => fates.stopped),
        overruled: sum(({ fates }) => fates.overruled),
      },
      restarts: this.#restarts,
      told: sum(({ judge }) => judge.told),
      untold: {
        committed: sum(({ judge }) => judge.untold.committed),
        aborted: sum(({ judge }) => judge.untold.aborted),
      },
      flaws: this.#lanes.flatMap(({ judge }) => judge.flaws),
    };
  }
}
