/** The real supervisor on a simulated clock, with hosts that misbehave and an operator who gives every command. */

import { setImmediate } from "node:timers/promises";
import { Agenda } from "../../../../cli/prove/simulation/agenda.js";
import { Random } from "../../../../cli/prove/simulation/random.js";
import { AyesError } from "../../../../runtime/api/errors.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import type { Exit, Host, HostEvents } from "../../../../runtime/nodes/hosts/host.js";
import type { NodeSpec } from "../../../../runtime/nodes/node-spec.js";
import { type Release, Supervisor } from "../../../../runtime/nodes/supervisor/supervisor.js";

const NODES = ["a", "b", "c"];
const FAULTS_END_MS = 60_000;
/** Longer than the limit for a start, after which the supervisor kills a host that has hung. */
const CALM_MS = 20 * 60_000;
const KILLED: Exit = { code: undefined, reason: "it was killed" };
const EXITS: Exit[] = [KILLED, { code: "overloaded", reason: "EAGAIN" }, { code: "damaged-store", reason: "damaged" }];

/** `hung` does nothing until it is killed. `stuck` survives a kill until the faults end. */
type Temper = "healthy" | "hung" | "stuck" | "exits-inside-kill";

class SimulatedHost {
  readonly kind: Host["kind"];
  readonly pid = undefined;
  readonly control = { call: (work: (node: object) => unknown) => this.#call(work), link: async () => undefined };
  /** Whether the supervisor has been told of the exit. A stuck host ends only later. */
  isReported = false;
  hasEnded = false;
  readonly #world: World;
  readonly #events: HostEvents;
  readonly #temper: Temper;
  readonly #ended = deferred<void>();
  readonly #pending = new Set<(error: unknown) => void>();

  constructor(world: World, spec: NodeSpec, events: HostEvents) {
    [this.#world, this.#events] = [world, events];
    const { random } = world;
    this.kind = spec.machine ? "machine" : "process";
    const odd: Temper[] = spec.machine ? ["exits-inside-kill"] : ["hung", "stuck", "exits-inside-kill"];
    this.#temper = world.isFaulty(0.4) ? random.pick(odd) : "healthy";
    if (world.isFaulty(0.05)) this.end(random.pick(EXITS));
    if (world.isFaulty(0.4)) world.soon(() => this.end(random.pick(EXITS)), 5000);
    if (spec.machine && world.isFaulty(0.5)) world.soon(() => this.#isReady || events.away?.("no route"), 50);
    if (this.#temper !== "hung" || random.chance(0.5)) world.soon(() => this.#ready(spec), 4000);
  }

  #isReady = false;

  #ready({ self }: NodeSpec): void {
    // The message of a process can arrive after its exit.
    this.#isReady = true;
    this.#events.ready(this.#world.nextEpoch(self));
  }

  kill(): void {
    if (this.#temper === "exits-inside-kill") this.end(KILLED);
    else if (this.#temper === "stuck") this.#world.agenda.add(FAULTS_END_MS, () => this.end(KILLED));
    else this.#world.soon(() => this.end(KILLED));
  }

  abandon(): Promise<void> {
    this.#report(KILLED);
    return this.#ended.promise;
  }

  end(exit: Exit): void {
    this.hasEnded = true;
    this.#ended.resolve();
    this.#report(exit);
  }

  #report(exit: Exit): void {
    if (this.isReported) return;
    this.isReported = true;
    for (const reject of this.#pending) reject(new AyesError("unavailable"));
    this.#events.exit(exit);
  }

  /** Like the real control plane, a call fails when its host ends or after two seconds. */
  #call(work: (node: object) => unknown): Promise<unknown> {
    const { promise, resolve, reject } = deferred<unknown>();
    const act = (name: string | symbol) => () => (name === "stop" || name === "crash" ? this.kill() : undefined);
    const isDeaf = !this.#isReady || (this.#temper === "hung" && this.#world.isFaulty(1));
    this.#pending.add(reject);
    if (this.isReported) reject(new AyesError("unavailable"));
    else if (isDeaf) this.#world.agenda.after(2000, () => reject(new AyesError("unavailable")));
    else this.#world.soon(() => resolve(work(new Proxy({}, { get: (_, name) => act(name) }))), 20);
    return promise;
  }
}

class World {
  readonly agenda = new Agenda();
  readonly random: Random;
  readonly violations: string[] = [];
  /** The public states and the commands, for the report of a violation. */
  readonly story: string[] = [];
  readonly #supervisor: Supervisor;
  readonly #hosts: [node: string, host: SimulatedHost][] = [];
  readonly #epochs = new Map<string, number>();
  readonly #connected = new Set<string>();
  readonly #calls = new Set<{ name: string }>();
  readonly #releases = new Map<string, Release>();
  readonly #adding = new Set<string>();
  #timers = 0;

  constructor(seed: number) {
    this.random = new Random(seed, "supervisor");
    this.#supervisor = new Supervisor({
      router: "router",
      clock: { now: () => this.agenda.now, after: (ms, work) => this.#timer(ms, work) },
      start: (spec, events) => this.#start(spec, events),
      peer: (node, isUp) => {
        this.#require(isUp !== this.#connected.has(node), `${node} is reported ${isUp ? "up" : "down"} out of order`);
        if (!this.#connected.delete(node)) this.#connected.add(node);
      },
      life: ({ node, state }) => this.story.push(`${node} ${state}`),
      report: (report) => this.#require(false, JSON.stringify(report)),
    });
  }

  isFaulty(probability: number): boolean {
    return this.agenda.now < FAULTS_END_MS && this.random.chance(probability);
  }

  soon(work: () => void, mostMs = 200): void {
    this.agenda.after(this.random.skewed(1, mostMs), work);
  }

  nextEpoch(node: string): number {
    this.#epochs.set(node, (this.#epochs.get(node) ?? 0) + 1);
    return this.#epochs.get(node) ?? 0;
  }

  async run(): Promise<void> {
    const supervisor = this.#supervisor;
    this.#track("start", () =>
      supervisor.start(
        NODES.map((node) => this.#specOf(node)),
        () => this.random.chance(0.9),
      ),
    );
    for (let at = 0, left = 14; left > 0; left -= 1) {
      at += this.random.skewed(1, 8000);
      this.agenda.add(Math.min(at, FAULTS_END_MS), () => this.#command(this.random.pick(NODES)));
    }
    await this.#pass(FAULTS_END_MS + CALM_MS);
    for (const node of this.#releases.keys()) this.#release(node);
    await this.#pass(FAULTS_END_MS + 2 * CALM_MS);
    for (const { spec, state } of supervisor.children())
      this.#require(!["starting", "down"].includes(state), `${spec.self} is still ${state}`);
    this.#require(this.#calls.size === 0, `calls have not settled: ${[...this.#calls].map(({ name }) => name)}`);
    this.#track("stop", () => supervisor.stop());
    await this.#pass(this.agenda.now + 4000);
    const isOver = this.#hosts.every(([, host]) => host.hasEnded) && this.#timers + this.#calls.size === 0;
    this.#require(isOver && this.#connected.size === 0, "a host, a timer or a call has outlived the stop");
  }

  async #pass(until: number): Promise<void> {
    do {
      await setImmediate();
      this.#checkHosts();
    } while (this.violations.length === 0 && this.agenda.step(until));
  }

  #checkHosts(): void {
    for (const { spec, state, host } of this.#supervisor.children()) {
      const own = this.#hosts.flatMap(([node, host]) => (node === spec.self && !host.isReported ? [host] : []));
      const wanted = { starting: 1, up: 1, down: spec.machine ? own.length : 0, held: 0, "gave-up": 0, stopped: 0 };
      const isRight = own.length === wanted[state as keyof typeof wanted] && own[0] === (host as unknown);
      this.#require(isRight, `${spec.self} is ${state} with ${own.length} hosts`);
    }
  }

  #start(spec: NodeSpec, events: HostEvents): Host {
    const isTaken = this.#hosts.some(([node, host]) => node === spec.self && !host.hasEnded);
    this.#require(!isTaken, `two hosts use the folder of ${spec.self}`);
    if (this.isFaulty(0.15)) throw new Error(this.random.pick(["EMFILE: too many open files", "access is denied"]));
    const host = new SimulatedHost(this, spec, events);
    this.#hosts.push([spec.self, host]);
    return host as unknown as Host;
  }

  #command(node: string): void {
    const [supervisor, random] = [this.#supervisor, this.random];
    const hold = (release: Release) => void this.#releases.set(node, release);
    const commands: Record<string, () => unknown> = {
      crash: () => supervisor.crash(node, { restart: random.chance(0.5) }),
      arm: () => supervisor.crash(node, { at: "after-vote", restart: random.chance(0.5) }),
      restart: () => supervisor.restart(node),
      endSilent: () => supervisor.host(node)?.kind === "process" && supervisor.endSilent(node, "it is silent"),
      configure: () => supervisor.configure(node, {}, (control) => control.time()),
      keepDown: () => supervisor.keepDown(node, "being repaired").then(hold),
      fence: () => supervisor.fence(node, "being removed").then(hold),
      giveUp: () => supervisor.giveUp(node, { code: "stale-store", reason: "it is outdated" }),
      release: () => this.#release(node),
      remove: () => this.#releases.delete(node) && supervisor.remove(node),
      add: () => this.#add(node),
      stop: () => random.chance(0.3) && supervisor.stop(),
    };
    const isRemoved = supervisor.children().every(({ spec }) => spec.self !== node);
    const isHeld = this.#releases.has(node) && random.chance(0.7);
    const name = isRemoved ? "add" : random.pick(isHeld ? ["release", "release", "remove"] : Object.keys(commands));
    this.#track(`${name} ${node}`, commands[name] as () => unknown);
  }

  #release(node: string): void {
    const release = this.#releases.get(node);
    this.#releases.delete(node);
    if (release) this.#track(`release ${node}`, () => release(this.random.chance(0.5)));
  }

  /** A change of members runs alone, and first makes sure that the folder is free. */
  async #add(node: string): Promise<void> {
    if (this.#adding.has(node) || this.#supervisor.children().some(({ spec }) => spec.self === node)) return;
    this.#adding.add(node);
    await this.#supervisor.requireEnded(node).finally(() => this.#adding.delete(node));
    await this.#supervisor.add(this.#specOf(node));
  }

  /** A command may be refused, but never with an internal error. */
  #track(name: string, call: () => unknown): void {
    const entry = { name };
    this.story.push(`> ${name}`);
    this.#calls.add(entry);
    void (async () => call())()
      .catch((error) => this.#require(error instanceof AyesError && error.code !== "assertion", `${name}: ${error}`))
      .finally(() => this.#calls.delete(entry));
  }

  #specOf(self: string): NodeSpec {
    const place = self === "c" && { machine: "elsewhere" };
    return { self, create: this.random.chance(0.5), ...place } as NodeSpec;
  }

  #timer(ms: number, work: () => void): () => void {
    let isSet = true;
    const cancel = () => {
      if (isSet) this.#timers -= 1;
      isSet = false;
    };
    this.#timers += 1;
    this.agenda.after(ms, () => {
      if (!isSet) return;
      cancel();
      work();
    });
    return cancel;
  }

  #require(holds: boolean, violation: string): void {
    if (!holds) this.violations.push(`at ${this.agenda.now} ms: ${violation}`);
  }
}

/** Resolves with the first violation, if any, and with the story of the run. */
export async function simulateSupervisor(seed: number): Promise<{ violation: string | undefined; story: string[] }> {
  const world = new World(seed);
  await world.run().catch((error: unknown) => world.violations.push(`an exception was not caught: ${error}`));
  return { violation: world.violations[0], story: world.story };
}
