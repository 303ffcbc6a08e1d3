/** Long outages of real processes, for each variant of the commit. The seed selects the setups, the faults and the kills. */

import { readFileSync } from "node:fs";
import { SETTINGS } from "../../../actors/waits/timeouts.js";
import { Random } from "../../../cli/prove/simulation/random.js";
import type { CrashPoint } from "../../../runtime/client.js";
import { skipOnWindows } from "../../requirements.js";
import { gateSample, sample, seed } from "../../sample.js";
import { EtcdServer, NO_ETCD } from "../../servers/etcd-server.js";
import { NO_POSTGRES } from "../../servers/postgres-server.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { type Fault, type Outage, Trial } from "./outage.js";
import { type Hosts, machines, oneServer } from "./sites.js";

type Setup = Pick<Outage, "options" | "isContested" | "order" | "valueBytes"> & {
  hosts?: Hosts;
  registerFault?: "crash" | "freeze";
  flags?: string[];
  faults?: Fault[];
  /** The groups of nodes, of which one fails. The first group has one replica. */
  victims?: string[][];
  /** The least retention with which a client counts the votes is 1,000. */
  retained?: number;
  isThreePhase?: boolean;
  hasRegister?: boolean;
  isRemote?: boolean;
};

const FAULTS: Fault[] = ["crash", "crash point", "freeze", "cut", "no disk"];
/** A crash point and a cut link would select the textbook's variant. */
const UNOBSERVED: Fault[] = ["crash", "freeze", "no disk"];
const VICTIMS = [["n1"], ["n3"], ["n1", "n2", "n3"], ["c1"]];

/** The names are the rows of "Which variant a write takes". */
const VARIANTS: Record<string, Setup> = {
  "a database that cannot prepare takes part": { order: { canPrepare: false, away: "application" } },
  "the protocol is `3pc`": { flags: ["--protocol", "3pc"], isThreePhase: true },
  "the cluster has `--register`": { hasRegister: true },
  'the write names `protocol: "2pc"`': { options: () => ({ protocol: "2pc" }) },
  "you step through transactions, or have set a crash point": { faults: ["crash point"] },
  "the cluster has one replica": { flags: ["--replicas", "1"], faults: ["crash", "freeze"], victims: [["n1"], ["c1"]] },
  "a fault is injected, or a recording is in progress": { faults: ["cut"] },
  "the write has your own `id`, or is sent again": { options: (id) => ({ id }) },
  "other transactions keep losing one of its keys": { isContested: true, faults: UNOBSERVED },
  "a replica is down, silent or on another machine": {
    isRemote: true,
    faults: UNOBSERVED,
    victims: [["B"], ["B", "C"]],
  },
  "the nodes retain fewer than 1,000 outcomes": { retained: 50 },
  "no other row applies": { faults: UNOBSERVED },
};

const SETUPS: Record<string, Setup> = {
  ...VARIANTS,
  "two coordinators": { flags: ["--coordinators", "2"], faults: UNOBSERVED },
  "in-sync replicas": { flags: ["--membership", "up-set"], isThreePhase: true, victims: [["n3"], ["n1"]] },
  "a prepared branch without its application": { order: { canPrepare: true, away: "application" } },
  "a prepared branch without its database": { order: { canPrepare: true, away: "database" } },
  "a deciding database that is down": { order: { canPrepare: false, away: "database" } },
};

const LARGE = { valueBytes: 50_000, faults: ["freeze"] satisfies Fault[] };
const THREADS = { ...LARGE, hosts: "threads" } as const;
const UNSAFE_3PC = { isRemote: true, flags: ["--protocol", "3pc", "--accept-unsafe-3pc"], victims: [["B"]] };

/** Something stops reading or answering, and nobody ends it. */
const STALLS: Record<string, Setup> = {
  "a replica's thread hangs": { ...THREADS, victims: [["n3"]] },
  "a replica's process hangs": { ...LARGE, victims: [["n1"]] },
  "the only replica hangs": { ...THREADS, flags: ["--replicas", "1"], victims: [["n1"]] },
  "the coordinator hangs": { ...THREADS, flags: ["--protocol", "3pc"], victims: [["c1"]] },
  "an in-sync replica hangs": { ...THREADS, flags: ["--membership", "up-set"], victims: [["n3"], ["n1"]] },
  "etcd is down": { ...LARGE, hasRegister: true, registerFault: "crash", victims: [[]] },
  "etcd is frozen": { ...LARGE, hasRegister: true, registerFault: "freeze", victims: [[]] },
  "etcd is down, and a replica hangs too": { ...THREADS, hasRegister: true, registerFault: "crash", victims: [["n2"]] },
  "a thread hangs in three-phase commit on several machines": { ...THREADS, ...UNSAFE_3PC },
  // A frozen machine counts as down although it runs again later, which is what makes three-phase commit unsafe there.
  "a machine crashes in three-phase commit": { ...LARGE, ...UNSAFE_3PC, faults: ["crash"] },
};

function drawOutage(random: Random, setup: Setup): Outage {
  const { faults = FAULTS, victims = VICTIMS, retained = 1000, isThreePhase } = setup;
  const fault = random.pick(faults);
  const points: CrashPoint[] = isThreePhase
    ? ["after-vote", "before-precommit-ack", "after-precommit-ack"]
    : ["after-vote", "before-ack"];
  return {
    ...setup,
    fault,
    victims: random.pick(fault === "crash point" || fault === "no disk" ? victims.slice(0, 1) : victims),
    point: random.pick(points),
    killed: setup.valueBytes ? "never" : random.pick(["before", "after", "after", "never"]),
    // The heaps take up to 8,000 large writes to reach their steady size, and the growth is measured in the second half.
    writes: setup.valueBytes ? 16_000 : Math.min(4 * retained, retained + 4000),
  };
}

function testOutage(name: string, setup: Setup): void {
  const outage = drawOutage(new Random(seed, name), setup);
  const skip = skipOnWindows("SIGSTOP") || (setup.order && NO_POSTGRES) || (setup.hasRegister && NO_ETCD) || false;
  const fault = outage.victims.length > 0 ? `${outage.fault} of ${outage.victims}` : "no node fails";
  t.test(`${name}: ${fault}, killed ${outage.killed}`, { skip }, async (t) => {
    const { retained = 1000 } = setup;
    const flags = ["--chaos", ...(setup.flags ?? [])];
    if (retained !== SETTINGS.retainedOutcomes)
      flags.push("--retain", `${retained}`, "--retain-changes", `${retained}`);
    if (setup.hasRegister) {
      const etcd = await EtcdServer.start();
      t.teardown(() => etcd.stop());
      flags.push("--register", etcd.url());
      const [member] = etcd.members;
      if (member && setup.registerFault) outage.register = { etcd: member, fault: setup.registerFault };
    }
    const site = await (setup.isRemote ? machines : oneServer)(temporaryFolder(t), flags, setup.hosts);
    await new Trial(site, outage).run(t);
  });
}

t.test("every row of the table of variants has a setup", async (t) => {
  const page = readFileSync(new URL("../../../../docs/architecture.md", import.meta.url), "utf8");
  const table = page.slice(page.indexOf("| Used when")).split("\n\n")[0] ?? "";
  t.same(
    table
      .split("\n")
      .slice(2)
      .map((row) => row.split("|")[1]?.trim()),
    Object.keys(VARIANTS),
  );
});

// Every seed has the default commit.
const chosen = new Set([
  "no other row applies",
  ...gateSample(sample(Object.keys(SETUPS), { stride: 6 }), { first: 1, outerStride: 6 }),
]);
for (const [name, setup] of Object.entries(SETUPS)) if (chosen.has(name)) testOutage(name, setup);
for (const [name, setup] of gateSample(sample(Object.entries(STALLS), { stride: 3 }), { stride: 3, outerStride: 3 }))
  testOutage(name, setup);
testOutage("the default retention", { retained: SETTINGS.retainedOutcomes, faults: ["no disk"] });
