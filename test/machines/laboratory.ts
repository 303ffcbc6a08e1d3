/** Machines of their own: network namespaces with an address each, and a cable between each two. Needs root and `ip`. */

import { spawnSync } from "node:child_process";
import type { Within } from "../cli/ayes.js";
import type { Test } from "../tap.js";

export type Machine = {
  name: string;
  address: string;
  /** The words before a program that runs there. */
  within: Within;
};

/** Why there can be none here, for `skip`. */
export const NO_MACHINES =
  process.getuid?.() !== 0 || !succeeds("ip", "netns", "list") ? "needs root and iproute2" : "";

const PREFIX = "ayes-test-";
/** Machines drop frames that are not for them, so what is sent there is lost without a word. */
const NOBODY = "02:00:00:00:00:ff";

/** Machines without any way to this one or out of it. All of it goes with the test that makes it. */
export class Laboratory {
  readonly machines: readonly Machine[];

  constructor(t: Pick<Test, "teardown">, names: readonly string[]) {
    removeOrphans();
    this.machines = names.map((name, index) => {
      const within = ["ip", "netns", "exec", `${PREFIX}${process.pid}-${name}`];
      return { name, address: `10.0.0.${index + 1}`, within };
    });
    t.teardown(() => this.#remove());
    batch(this.machines.map((machine) => `netns add ${spaceOf(machine)}`));
    batch(this.#pairs().map(([one, other]) => cableOf(one, other)));
    for (const machine of this.machines) {
      const others = this.machines.filter((other) => other !== machine);
      const routes = others.flatMap((other) => [
        `link set ${other.name} up`,
        `route add ${other.address}/32 dev ${other.name} src ${machine.address}`,
        neighbour(other, hardwareOf(other)),
      ]);
      batch([`link set lo up`, `addr add ${machine.address}/32 dev lo`, ...routes], machine);
    }
  }

  machine(name: string): Machine {
    const found = this.machines.find((machine) => machine.name === name);
    if (!found) throw new Error(`there is no machine ${name}`);
    return found;
  }

  /** Loses all that `source` sends to `target` from now on. The way back stays. */
  cut(source: string, target: string): void {
    batch([neighbour(this.machine(target), NOBODY)], this.machine(source));
  }

  /** Makes all that `source` sends to `target` late: so many bits a second pass. */
  slow(source: string, target: string, kilobits: number): void {
    const rate = `rate ${kilobits}kbit burst 1600 latency 60s`;
    run("tc", ["-n", spaceOf(this.machine(source)), ...`qdisc replace dev ${target} root tbf ${rate}`.split(" ")]);
  }

  /** Lets all programs of a machine stand still, as when it is suspended. */
  freeze(name: string): void {
    signalAll(spaceOf(this.machine(name)), "SIGSTOP");
  }

  thaw(name: string): void {
    signalAll(spaceOf(this.machine(name)), "SIGCONT");
  }

  /** Makes all cables good again. */
  heal(): void {
    for (const [one, other] of [...this.#pairs(), ...this.#pairs().map(([one, other]) => [other, one] as const)]) {
      batch([neighbour(other, hardwareOf(other))], one);
      run("tc", ["-n", spaceOf(one), "qdisc", "replace", "dev", other.name, "root", "pfifo"]);
    }
  }

  #pairs(): (readonly [Machine, Machine])[] {
    return this.machines.flatMap((one, index) => this.machines.slice(index + 1).map((other) => [one, other] as const));
  }

  #remove(): void {
    for (const machine of this.machines) removeSpace(spaceOf(machine));
  }
}

function spaceOf({ within }: Machine): string {
  return within.at(-1) ?? "";
}

/** The last digits of its address. */
function hardwareOf({ address }: Machine): string {
  return `02:00:00:00:00:${Number(address.split(".").at(-1)).toString(16).padStart(2, "0")}`;
}

/** Each end is called like the machine at the other one. */
function cableOf(one: Machine, other: Machine): string {
  const end = (name: string, machine: Machine) => `${name} netns ${spaceOf(machine)} address ${hardwareOf(machine)}`;
  return `link add ${end(other.name, one)} type veth peer name ${end(one.name, other)}`;
}

function neighbour({ name, address }: Machine, hardware: string): string {
  return `neigh replace ${address} lladdr ${hardware} dev ${name} nud permanent`;
}

function signalAll(space: string, signal: NodeJS.Signals): void {
  const pids = spawnSync("ip", ["netns", "pids", space], { encoding: "utf8" }).stdout.split("\n").filter(Boolean);
  for (const pid of pids) {
    try {
      process.kill(Number(pid), signal);
    } catch {
      // It has ended meanwhile.
    }
  }
}

/** Ends all that still runs in a namespace, and removes it with its cables. */
function removeSpace(space: string): void {
  signalAll(space, "SIGKILL");
  spawnSync("ip", ["netns", "delete", space]);
}

/** Removes what tests have left that were killed themselves. */
function removeOrphans(): void {
  const spaces = spawnSync("ip", ["netns", "list"], { encoding: "utf8" }).stdout.matchAll(/^ayes-test-(\d+)-\S+/gm);
  for (const [space, pid] of spaces) if (!succeeds("kill", "-0", pid ?? "")) removeSpace(space);
}

function batch(lines: readonly string[], machine?: Machine): void {
  run("ip", [...(machine ? ["-n", spaceOf(machine)] : []), "-batch", "-"], lines.join("\n"));
}

function run(program: string, words: readonly string[], input = ""): void {
  const { status, stderr } = spawnSync(program, words, { input, encoding: "utf8" });
  if (status !== 0) throw new Error(`${program} ${words.join(" ")}: ${stderr}\n${input}`);
}

function succeeds(program: string, ...words: string[]): boolean {
  return spawnSync(program, words).status === 0;
}
