/** The faults of the workload. Each one begins, and resolves with the function that ends it. */

import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { Random } from "../../../cli/prove/simulation/random.js";
import type { FaultProxy, Rule } from "../../servers/fault-proxy.js";
import type { Backend, Heal } from "./backend.js";
import type { Fleet } from "./fleet.js";

type Scene = { fleet: Fleet; backend: Required<Backend>; slot: number; ms: number; random: Random };
/** The plan picks one of the `durations`, in seconds. The driver starts the missing processes after each fault. */
type Fault = { durations: number[]; begin(scene: Scene): Promise<Heal | undefined> };

/** These outlast a heartbeat, a lease, the deadline of a statement, and half a minute of retries. */
const STALLS = [2, 6, 14, 36];
/** The command finds its database drivers from this folder, which lacks better-sqlite3. So it uses `node:sqlite`, like the application. */
const DRIVERS = fileURLToPath(new URL("../../../../", import.meta.url));

const faults = {
  kill: { durations: [0], begin: ({ fleet, slot }) => fleet.kill(slot) },
  shutdown: { durations: [0], begin: ({ fleet, slot }) => fleet.close(slot) },
  freeze: {
    durations: [2, 2, 6, 12],
    async begin({ fleet, slot, random }) {
      await fleet.at(slot)?.awaitHandler();
      fleet.at(slot)?.signal("SIGSTOP");
      return async () => {
        if (fleet.slots.length > 1 && random.chance(0.7)) await fleet.at(slot)?.awaitTakeover();
        fleet.at(slot)?.signal("SIGCONT");
      };
    },
  },
  /** The server carries out a request, and the connection breaks in place of the response. */
  "lost-answers": {
    durations: [4, 8],
    async begin({ backend: { proxy }, random }) {
      let chance = random.pick([0.03, 0.15]);
      const heal = reconnectWith(proxy, ({ cut }) => ({
        response: (chunk, forward) => (random.chance(chance) ? cut() : forward(chunk)),
      }));
      return () => {
        chance = 0;
        heal();
      };
    },
  },
  /** The open connections stay silent for ever, as after a failover without a reset. New connections work. */
  silence: {
    durations: [1],
    begin: async ({ backend: { proxy }, random }) => void proxy.mute(random.pick(["responses", "both"] as const)),
  },
  /** The connections that are accepted during the fault are never answered, and the server's own timeout does not close them. */
  "unanswered-connects": {
    durations: [3],
    begin: async ({ backend: { proxy } }) =>
      reconnectWith(proxy, ({ server }) => {
        server.removeAllListeners("close").destroy();
        return { request: () => undefined };
      }),
  },
  outage: {
    durations: STALLS,
    begin: async ({ backend: { proxy } }) =>
      reconnectWith(proxy, ({ cut }) => {
        cut();
        return {};
      }),
  },
  restart: { durations: [0, 4], begin: ({ backend }) => backend.crash() },
  standby: { durations: STALLS, begin: ({ backend }) => backend.requireStandby() },
  "locked-table": { durations: STALLS, begin: ({ backend }) => backend.lockTable() },
  "full-pool": {
    durations: STALLS,
    begin: async ({ fleet, slot, ms }) => void fleet.at(slot)?.tell("fillPool", fleet.poolSize, ms),
  },
  /** As after a switch to a logical replica, the running processes reconnect to a database whose sequences are behind. */
  sequences: {
    durations: [1],
    async begin({ backend }) {
      backend.proxy.cut();
      await backend.setSequencesBack();
      return undefined;
    },
  },
  move: { durations: [1], begin: move },
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof faults;
export const FAULTS: Record<FaultName, Fault> = faults;

/** A rule applies only to new connections, so the open ones are cut. */
function reconnectWith(proxy: FaultProxy, rule: Rule): Heal {
  proxy.rule = rule;
  proxy.cut();
  return () => {
    proxy.rule = () => ({});
  };
}

/** Stops the application, and moves its jobs with `ayes export` and `ayes import`. One process is killed, so some jobs are running. */
async function move({ fleet, backend, slot }: Scene): Promise<undefined> {
  await fleet.kill(slot);
  await fleet.closeAll();
  await fleet.awaitSessionsEnded();
  await fleet.recordWitnesses();
  const { from, to } = await backend.relocate();
  const ayes = async (words: string[], input = ""): Promise<string> => {
    const running = promisify(execFile)(process.execPath, [fleet.build.cli, ...words], {
      cwd: DRIVERS,
      maxBuffer: 2 ** 28,
      timeout: 120_000,
    });
    running.child.stdin?.on("error", () => undefined).end(input);
    return (await running).stdout;
  };
  await ayes(["import", ...to], await ayes(["export", ...from]));
}
