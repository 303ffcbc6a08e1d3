/** A whole run: sets up a cluster in a folder of its own, plays rounds until the time is over, keeps or removes it all. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ProtocolName } from "../../../actors/transaction.js";
import type { Operation } from "../../../runtime/api/operations.js";
import { connect, type ReturningCluster } from "../../../runtime/client.js";
import { Random } from "../simulation/random.js";
import { names } from "../simulation/workload.js";
import type { Board } from "./board.js";
import { SmallDisk } from "./disk.js";
import { FaultDeck, GATEWAY } from "./faults.js";
import { GUEST } from "./members.js";
import { Detour } from "./proxy.js";
import { type Arena, historyFile, playRound } from "./round.js";
import { Server } from "./server.js";
import { readStores } from "./stores.js";
import { BANK, bankOpening } from "./traffic/bank.js";
import { Accounts } from "./traffic/transfers.js";
import { Witness } from "./witness.js";

type TortureOptions = {
  seed: number;
  replicas: number;
  coordinators: number;
  protocols: readonly ProtocolName[];
  board: Board;
};

/** The result of a run. */
export type Verdict = { violations: string[]; rounds: number; kept: string | null };

/** Work for the end, the last first; `keep` is true after a failure. */
type Closing = ((keep: boolean) => unknown)[];

const ROUND_MS = 60_000;
/** A round is not begun when less time than this is left. */
const SHORTEST_MS = 5000;
const LOOK_EVERY_MS = 1000;

export async function torture(options: TortureOptions): Promise<Verdict> {
  const { board } = options;
  const root = mkdtempSync(join(tmpdir(), "ayes-torture-"));
  const closing: Closing = [];
  const violations: string[] = [];
  let rounds = 0;
  const inHaste = () => leaveNothing(root, closing);
  process.once("exit", inHaste);
  try {
    const arena = await setUp(root, options, closing);
    board.begin();
    do {
      if (rounds > 0) await reopen(arena, rounds);
      const endAt = Math.min(board.endAt, performance.now() + ROUND_MS);
      violations.push(...(await playRound(arena, rounds, endAt)));
      if (violations.length === 0) rmSync(historyFile(root, rounds));
      rounds += 1;
    } while (violations.length === 0 && !board.over && board.endAt - performance.now() > SHORTEST_MS);
  } catch (error) {
    violations.push(`the run failed: ${error instanceof Error ? error.stack : String(error)}`);
  }
  process.off("exit", inHaste);
  for (const work of closing.toReversed()) await work(violations.length > 0);
  if (violations.length > 0) return { violations, rounds, kept: root };
  rmSync(root, { recursive: true, force: true });
  return { violations, rounds, kept: null };
}

async function setUp(root: string, options: TortureOptions, closing: Closing): Promise<Arena> {
  const { seed, replicas: replicaCount, coordinators: coordinatorCount, protocols, board } = options;
  const data = join(root, "data");
  const coordinators = names("c", coordinatorCount);
  const replicas = names("n", replicaCount);
  const dice = new Random(seed);
  const detour = await openDetour(root, data, [...coordinators, ...replicas, GUEST, GATEWAY], board);
  closing.push(() => detour?.close());
  const server = new Server({
    data,
    replicas: replicaCount,
    coordinators: coordinatorCount,
    detour: detour && join(root, "links"),
    log: join(root, "up.log"),
  });
  let disk: SmallDisk | undefined;
  closing.push((keep) => {
    server.abandon();
    if (keep) keepLogs(root, data);
    disk?.remove({ keep });
  });
  await server.start();
  await server.stop();
  const small = dice.pick([...coordinators, ...replicas]);
  disk = smallDisk(join(data, "nodes", small), board);
  await server.start();
  const { cluster, clients, witness } = await connectAll(server.url, options, closing);
  const accounts = new Accounts();
  await commit(cluster, [...accounts.opening(), ...bankOpening()]);
  await cluster.constrain(BANK, { min: 0 }, { deadlineMs: 10_000 });
  const links = detour?.links ?? [];
  const deck = new FaultDeck(dice, { coordinators, replicas, protocols, links, disk: disk && small });
  const world = { server, cluster, data, replicas, detour, disk, rest: (ms: number) => board.rest(ms) };
  return {
    root,
    data,
    world,
    clients,
    witness,
    replicas,
    deck,
    dice: new Random(seed + 1),
    accounts,
    board,
    protocols,
  };
}

/** The health check, the clients and the witness have a connection each. */
async function connectAll(url: string, { board, seed }: TortureOptions, closing: Closing) {
  const [cluster, clients, own] = await Promise.all([
    connect(url, { aborts: "return" }),
    connect(url, { aborts: "return" }),
    connect(url, { aborts: "return" }),
  ]);
  const witness = new Witness(own, new Random(seed, "witness"));
  const watch = setInterval(() => void look(cluster, board), LOOK_EVERY_MS);
  closing.push(() => {
    clearInterval(watch);
    return Promise.all([cluster.close(), clients.close(), witness.close()]);
  });
  return { cluster, clients, witness };
}

async function openDetour(
  root: string,
  data: string,
  addresses: readonly string[],
  board: Board,
): Promise<Detour | undefined> {
  const folder = join(root, "links");
  const sockets = join(data, "links");
  if (!Detour.fits(folder, sockets)) {
    board.skipped.push(`links: ${root} is too long for a Unix socket path, or this system has no Unix sockets`);
    return undefined;
  }
  const detour = new Detour(folder, sockets, addresses);
  await detour.listen();
  return detour;
}

/** The folder of one node, chosen by the seed, moves to a disk that can be filled. */
function smallDisk(folder: string, board: Board): SmallDisk | undefined {
  const disk = SmallDisk.under(folder);
  if (typeof disk !== "string") return disk;
  board.skipped.push(`full-disk: ${disk}`);
  return undefined;
}

/** Every round begins with a start of the whole cluster on its old folder. */
async function reopen({ world, board }: Arena, round: number): Promise<void> {
  board.phase = "starting again";
  await world.server.start();
  // The connection is made again by itself, and this call waits for it.
  await world.cluster.status();
  for (const kind of ["receipt", "list", "register", "skew"]) await sweep(world.cluster, `${kind}/${round - 1}/`);
}

/** Counts the transactions in doubt for the screen. */
async function look(cluster: ReturningCluster, board: Board): Promise<void> {
  const status = await cluster.status().catch(() => undefined);
  if (status) board.inDoubt = status.inDoubt.length;
}

/** Cleans up when a second signal ends the program at once. */
function leaveNothing(root: string, closing: Closing): void {
  for (const work of closing.toReversed()) void work(false);
  rmSync(root, { recursive: true, force: true });
}

/** The log of every node as JSON lines, beside the data folder; of those that can be read. */
function keepLogs(root: string, data: string): void {
  try {
    for (const { node, log } of readStores(data)) {
      writeFileSync(join(root, `log-${node}.jsonl`), log.map((record) => `${JSON.stringify(record)}\n`).join(""));
    }
  } catch (error) {
    writeFileSync(join(root, "log-unreadable.txt"), String(error));
  }
}

const LISTED = 10_000;
const AT_ONCE = 500;

/** Deletes every key that starts with `prefix`. Throws if that does not succeed on a healthy cluster. */
export async function sweep(cluster: ReturningCluster, prefix: string): Promise<void> {
  for (;;) {
    const keys = await cluster.keys(prefix, LISTED);
    if (keys.length === 0) return;
    for (let start = 0; start < keys.length; start += AT_ONCE) {
      const operations = keys.slice(start, start + AT_ONCE).map((key): Operation => ({ op: "del", key }));
      await commit(cluster, operations);
    }
  }
}

/** Runs a transaction that nothing stands against. */
export async function commit(cluster: ReturningCluster, operations: readonly Operation[]): Promise<void> {
  const result = await cluster.transact(operations, { deadlineMs: 10_000 });
  if (result.outcome !== "committed")
    throw new Error(`a transaction ended as ${result.outcome}: ${JSON.stringify(result)}`);
}
