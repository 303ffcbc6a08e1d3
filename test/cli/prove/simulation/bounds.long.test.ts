/** Simulated outages under a steady load of large writes. What is open and what is queued must stop growing while the fault lasts. */

import { beginningAt } from "../../../../actors/outcomes/forgotten-ids.js";
import { COPIED } from "../../../../actors/reads/positions.js";
import { homeOf } from "../../../../actors/transaction.js";
import { REGISTER } from "../../../../actors/two-phase/variants/register.js";
import { SETTINGS } from "../../../../actors/waits/timeouts.js";
import { SimulatedCluster } from "../../../../cli/prove/simulation/cluster.js";
import { FAIR_WEATHER } from "../../../../cli/prove/simulation/network.js";
import { Random } from "../../../../cli/prove/simulation/random.js";
import { Backlogs } from "../../../../runtime/cluster/routing/backlogs.js";
import { gateSample, seed } from "../../../sample.js";
import { t } from "../../../tap.js";

const VALUE = "x".repeat(50_000);
const EVERY_MS = 10;
const REPLICAS = ["n1", "n2", "n3"];
const IGNORE = () => undefined;

type Plan = ConstructorParameters<typeof SimulatedCluster>[0];

/** A client that sends 100 writes a second, with the shipped flow control. */
class Load {
  readonly cluster: SimulatedCluster;
  /** What was sent to each address. */
  readonly traffic = new Map<string, { messages: number; bytes: number }>();
  readonly refusals = new Set<string | undefined>();
  committedAt = 0;
  readonly #backlogs = new Backlogs(
    (node, probe) => this.#send(node, probe),
    () => 0,
  );
  readonly #plan: Plan;
  #count = 0;

  constructor(mode: Partial<Plan>) {
    const usual = { coordinators: ["c1"], replicas: REPLICAS, protocol: "2pc", membership: "all" } as const;
    const times = { settings: SETTINGS, turnMs: 1, weather: FAIR_WEATHER, detector: { leastMs: 0, mostMs: 1 } };
    this.#plan = { ...usual, ...times, ...mode };
    const chances = { world: new Random(seed, "world"), losses: new Random(seed, "losses") };
    const watcher = { durable: IGNORE, line: IGNORE, started: IGNORE };
    this.cluster = new SimulatedCluster(this.#plan, chances, {
      ...watcher,
      sent: ({ target, bodies }) => this.#note(target, bodies),
      broken: (_node, error) => t.fail(String(error)),
    });
    this.cluster.join("client", ({ source, bodies }) => {
      for (const body of bodies) {
        if (body.kind === "values") this.#backlogs.onAnswer(body, source);
        if (body.kind !== "outcome") continue;
        if (body.standing.state === "committed") this.committedAt = this.cluster.agenda.now;
        if (body.refused) this.refusals.add(body.refused.detail?.replace(/\d+/, "N"));
      }
    });
    this.cluster.startAll();
    this.cluster.agenda.after(1000, () => this.#write());
  }

  pass(ms: number, isDone = () => false): void {
    const until = this.cluster.agenda.now + ms;
    while (!isDone() && this.cluster.agenda.step(until));
  }

  /** The open transactions of all nodes, and what the victims have been sent. */
  sample(victims: readonly string[]) {
    const { cluster } = this;
    const sent = victims.map((victim) => this.traffic.get(victim) ?? { messages: 0, bytes: 0 });
    return {
      open: Math.max(...cluster.nodes.map((node) => cluster.actor(node).core?.inDoubt().length ?? 0)),
      messages: Math.max(...sent.map(({ messages }) => messages)),
      bytes: Math.max(...sent.map(({ bytes }) => bytes)),
    };
  }

  set(victim: string, isHung: boolean): void {
    const { network, nodes } = this.cluster;
    if (victim !== REGISTER) this.cluster.actor(victim)[isHung ? "pause" : "resume"]();
    else for (const node of nodes) network[isHung ? "cut" : "mend"](node, REGISTER);
  }

  #write(): void {
    const { agenda, replicas, coordinators } = this.cluster;
    agenda.after(EVERY_MS, () => this.#write());
    this.#backlogs.tick(EVERY_MS);
    if (this.#backlogs.full.size > 0) return;
    const request = ++this.#count;
    const txn = beginningAt(agenda.now) + String(request).padStart(16, "0");
    const { protocol: mix, membership } = this.#plan;
    const protocol = mix === "mixed" ? (request % 2 ? "2pc" : "3pc") : mix;
    const operations = [{ op: "put" as const, key: `key/${request}`, value: VALUE }];
    const about = { request, txn, protocol, operations, checks: [], deadlineMs: 5000 };
    const begin = { kind: "begin", ...about, fresh: true, onePhase: true } as const;
    const leader = membership === "all" ? homeOf(txn, coordinators) : "n1";
    this.#send(leader, { ...begin, checks: [] });
    this.#backlogs.add([...new Set([leader, ...replicas])], { ...begin, checks: [] });
  }

  #send(target: string, body: Parameters<Load["cluster"]["network"]["send"]>[0]["bodies"][number]): void {
    this.#note(target, [body]);
    this.cluster.network.send({ source: "client", target, epoch: 1, seq: 1, bodies: [body] });
  }

  #note(target: string, bodies: readonly object[]): void {
    const { messages = 0, bytes = 0 } = this.traffic.get(target) ?? {};
    const writes = bodies.filter((body) => "operations" in body).length;
    this.traffic.set(target, { messages: messages + bodies.length, bytes: bytes + writes * VALUE.length });
  }
}

const MODES: Record<string, [mode: Partial<Plan>, ...outages: string[][]]> = {
  "two-phase commit": [{}, ["n2"], ["c1"], ["n1", "n3"]],
  "three-phase commit": [{ protocol: "3pc" }, ["n2"], ["c1"]],
  "both protocols": [{ protocol: "mixed" }, ["n3"], ["n1", "c1"]],
  "in-sync replicas": [{ protocol: "3pc", membership: "up-set", coordinators: REPLICAS }, ["n2"], ["n1"]],
  "one replica": [{ replicas: ["n1"] }, ["n1"]],
  "a register": [{ register: true }, [REGISTER], [REGISTER, "n2"]],
};

for (const [first, [name, [mode, ...outages]]] of Object.entries(MODES).entries()) {
  for (const victims of gateSample(outages, { stride: outages.length, first })) {
    t.test(`${name}, without ${victims.join(" and ")}`, async (t) => {
      const load = new Load(mode);
      load.pass(1200 + new Random(seed, name).whole(0, 100));
      t.ok(load.committedAt > 0, "the healthy cluster commits");
      const before = load.sample(victims);
      for (const victim of victims) {
        load.set(victim, true);
        load.pass(300);
      }
      load.pass(12_000);
      const early = load.sample(victims);
      load.pass(10_000);
      const late = load.sample(victims);
      t.ok(early.open <= 1024 && late.open <= early.open, `${early.open} and then ${late.open} transactions are open`);
      t.ok(early.bytes - before.bytes <= 2 ** 25, `${early.bytes - before.bytes} bytes are queued`);
      t.equal(late.bytes, early.bytes, "and then no more");
      // Four nodes and the client ask, each at most once a second.
      t.ok(late.messages - early.messages <= 5 * 10, `${late.messages - early.messages} further questions`);
      if (victims.length === 1 && victims[0] === REGISTER)
        t.match([...load.refusals], [/\(register\) in etcd has not/]);

      const healedAt = load.cluster.agenda.now;
      for (const victim of victims) load.set(victim, false);
      const hasRecovered = () => load.committedAt > healedAt && load.sample(victims).open < 5;
      // Listing a thousand open transactions after every event would take seconds.
      while (load.cluster.agenda.now - healedAt < 5000 && !hasRecovered()) load.pass(EVERY_MS);
      t.ok(load.cluster.agenda.now - healedAt < 4000, "within seconds, writes commit and the old ones have ended");
    });
  }
}

t.test("a slow register is not taken for one that is down", async (t) => {
  const load = new Load({ register: true });
  load.cluster.network.latenessOf = ({ target }) => (target === REGISTER ? 2500 : 0);
  load.pass(5000);
  t.same([load.committedAt > 4900, [...load.refusals]], [true, []]);
});

t.test("in-sync replicas stop copying to a replica that hangs, and take it in later", async (t) => {
  const load = new Load({ protocol: "3pc", membership: "up-set", coordinators: REPLICAS });
  const newcomer = load.cluster.actor("n3");
  load.pass(500);
  load.cluster.afterlife("n3", { downMs: 700, power: false, stumbles: 0 });
  newcomer.die("is killed");
  load.pass(710);
  const copied = () => Number(load.traffic.get("n3")?.messages);
  load.pass(1000, () => newcomer.core?.positions.begin === COPIED);
  t.equal(newcomer.serves, false, "it hangs in the middle of its copy");
  newcomer.pause();
  load.pass(10_000);
  const early = copied();
  load.pass(10_000);
  t.ok(copied() - early <= 5, `it gets only the client's ${copied() - early} probes`);
  newcomer.resume();
  load.pass(20_000, () => newcomer.serves);
  t.equal(newcomer.serves, true);
});
