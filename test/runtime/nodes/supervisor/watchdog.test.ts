/** The real watchdog and supervisor on a simulated clock, with one node whose host a test controls. A second replica always responds. */

import { setImmediate } from "node:timers/promises";
import { Agenda } from "../../../../cli/prove/simulation/agenda.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import type { Host, HostEvents } from "../../../../runtime/nodes/hosts/host.js";
import type { NodeSpec } from "../../../../runtime/nodes/node-spec.js";
import type { Activity } from "../../../../runtime/nodes/state/activity.js";
import { excuseOf } from "../../../../runtime/nodes/state/slow-disks.js";
import { Supervisor } from "../../../../runtime/nodes/supervisor/supervisor.js";
import { Watchdog } from "../../../../runtime/nodes/supervisor/watchdog.js";
import { timeLimit } from "../../../limits.js";
import { t } from "../../../tap.js";

const LIMIT_MS = 3000;
const LONG_MS = 60_000;

class Scene {
  readonly agenda = new Agenda();
  readonly supervisor: Supervisor;
  readonly watchdog: Watchdog;
  /** The states that the supervisor has reported since the first start. */
  readonly lives: string[] = [];
  flush = { beganAt: 0, endedAt: 0 };
  /** How long the node takes to respond, to replay its log, and to end after a kill. */
  takesMs = { response: 0, replay: 0, end: 0 };
  isPaused = false;
  isDispensable = true;
  activity = (): Activity => ({ state: "asleep", processorMs: 0 });
  patienceMs = 0;
  /** Until then, a write to the disk of the second replica blocks. */
  otherDiskPausedUntil = 0;
  launches = 0;
  kills = 0;

  constructor() {
    const { agenda } = this;
    const after = (ms: number, work: () => void): (() => void) => {
      let isSet = true;
      agenda.after(ms, () => isSet && work());
      return () => {
        isSet = false;
      };
    };
    const clock = { now: () => agenda.now + agenda.skippedMs, after };
    this.supervisor = new Supervisor({
      ...{ router: "router", clock, peer: () => undefined },
      start: (spec, events) => this.#host(spec, events),
      life: ({ state, reason }) => this.lives.push(state === "down" ? `down: ${reason}` : state),
    });
    this.watchdog = new Watchdog(this.supervisor, {
      clock,
      isPaused: () => this.isPaused,
      isDispensable: async () => this.isDispensable,
      calls: this,
      probeDisk: () =>
        new Promise<void>((resolve) => after(Math.max(0, this.otherDiskPausedUntil - agenda.now), resolve)),
    });
  }

  static async begin(spec: Partial<NodeSpec> = {}, replicas = ["n1", "n2"]): Promise<Scene> {
    const scene = new Scene();
    void scene.supervisor.start(replicas.map((self) => ({ self, replicas, ...spec }) as NodeSpec));
    scene.watchdog.begin(LIMIT_MS);
    await scene.pass(1000);
    scene.lives.length = 0;
    return scene;
  }

  freeze(): void {
    this.takesMs.response = Number.POSITIVE_INFINITY;
  }

  async pass(ms: number): Promise<void> {
    const until = this.agenda.now + ms;
    this.agenda.add(until, () => undefined);
    const inTime = timeLimit("the simulated time passes");
    while (this.agenda.step(until) && inTime()) await setImmediate();
  }

  #host({ self, machine }: NodeSpec, events: HostEvents): Host {
    if (self === "n2") {
      const respond = async () => undefined;
      this.agenda.after(0, () => events.ready(1));
      return {
        kind: "process",
        control: {
          call: (work: (node: object) => unknown) => Promise.resolve(work({ ping: respond, inspect: respond })),
          flushedAt: 0,
        },
      } as unknown as Host;
    }
    const [scene, { agenda }, ended] = [this, this, deferred<void>()];
    const epoch = ++this.launches;
    this.takesMs.response = 0;
    agenda.after(this.takesMs.replay, () => events.ready(epoch));
    const exit = () => events.exit({ code: undefined, reason: "it was killed" });
    const ping = () => new Promise<void>((resolve) => agenda.after(this.takesMs.response, resolve));
    const control = {
      call: (work: (node: object) => unknown) => Promise.resolve(work({ ping, inspect: ping })),
      get flushedAt() {
        return Math.max(scene.flush.beganAt, scene.flush.endedAt);
      },
      activity: () => this.activity(),
      get excuse() {
        return excuseOf(scene.flush, agenda.now + agenda.skippedMs);
      },
    };
    const kill = () => {
      this.kills += 1;
      agenda.after(this.takesMs.end, () => [exit(), ended.resolve()]);
    };
    const abandon = () => Promise.resolve(exit()).then(() => ended.promise);
    return {
      kind: machine ? "machine" : "process",
      control,
      kill,
      abandon,
    } as unknown as Host;
  }
}

t.test("a frozen node is ended at the limit, and restarts after the backoff", async (t) => {
  const scene = await Scene.begin();
  scene.freeze();
  await scene.pass(LIMIT_MS - 1);
  t.equal(scene.kills, 0);
  await scene.pass(2);
  t.same(scene.lives, ["down: the watchdog has ended it, because it has not responded for 3.0 s"]);
  await scene.pass(LONG_MS);
  t.same([scene.lives.slice(1), scene.watchdog.restarts.get("n1")], [["starting", "up"], 1]);
});

t.test(
  "a node that survives its kill is down only when it is abandoned, and starts only when it has ended",
  async (t) => {
    const scene = await Scene.begin();
    scene.takesMs.end = LONG_MS;
    scene.freeze();
    await scene.pass(LIMIT_MS + 2900);
    t.same([scene.kills, scene.supervisor.child("n1").state], [1, "up"]);
    await scene.pass(LONG_MS / 2);
    t.same([scene.launches, scene.supervisor.child("n1").state], [1, "down"]);
    await scene.pass(LONG_MS);
    t.same([scene.launches, scene.supervisor.child("n1").state, scene.watchdog.restarts.get("n1")], [2, "up", 1]);
  },
);

t.test("slow flushes are progress, but a flush that does not end is not", async (t) => {
  const scene = await Scene.begin();
  scene.freeze();
  for (let flushes = 0; flushes < 10; flushes += 1) {
    scene.flush = { beganAt: scene.agenda.now, endedAt: scene.agenda.now - 1 };
    await scene.pass(4900);
  }
  t.equal(scene.kills, 0);
  await scene.pass(400);
  t.match(scene.lives[0], /the watchdog has ended it, because it has been flushing to disk for 5\.\d s/);
});

t.test("a process that was stopped in a flush gets no extra time", async (t) => {
  const scene = await Scene.begin();
  scene.freeze();
  Object.assign(scene, { activity: () => ({ state: "stopped" }), flush: { beganAt: scene.agenda.now, endedAt: 0 } });
  await scene.pass(LIMIT_MS + 201);
  t.match(scene.lives, [/it has not responded for 3\.0 s/]);
});

/** A node that computes with this share of a processor. Without a share, the system shows no processor time. */
function compute(scene: Scene, share?: number): void {
  scene.freeze();
  scene.activity = () => ({ state: "running", ...(share !== undefined && { processorMs: share * scene.agenda.now }) });
}

for (const share of [1, undefined]) {
  t.test(
    `a node that spins is ended after ten times the limit, and later after twice as much (share ${share})`,
    async (t) => {
      const scene = await Scene.begin();
      for (const [kills, allowedMs] of [10 * LIMIT_MS, 20 * LIMIT_MS].entries()) {
        compute(scene, share);
        await scene.pass(allowedMs);
        t.equal(scene.kills, kills);
        await scene.pass(2000);
        t.equal(scene.kills, kills + 1);
      }
      t.match(scene.lives[0], /because it has been computing without a response for 3\d\.\d s/);
    },
  );
}

t.test("the allowance of a node that has been healthy for an hour is the first one again", async (t) => {
  const scene = await Scene.begin();
  for (const kills of [1, 2]) {
    compute(scene, 1);
    await scene.pass(10 * LIMIT_MS + 2000);
    t.equal(scene.kills, kills);
    await scene.pass(3_600_000);
  }
});

t.test(
  "a node may compute until the deadline of the calls that were waiting, but later calls add no time",
  async (t) => {
    const scene = await Scene.begin();
    scene.patienceMs = 2 * LONG_MS;
    compute(scene, 1);
    await scene.pass(LONG_MS);
    scene.patienceMs = 10 * LONG_MS;
    await scene.pass(LONG_MS);
    t.equal(scene.kills, 0);
    await scene.pass(2000);
    t.equal(scene.kills, 1);
  },
);

t.test("a node that has computed and then freezes is ended at the limit", async (t) => {
  const scene = await Scene.begin();
  compute(scene, 1);
  await scene.pass(5 * LIMIT_MS);
  scene.activity = () => ({ state: "stopped", processorMs: 0 });
  await scene.pass(LIMIT_MS - 400);
  t.equal(scene.kills, 0);
  await scene.pass(800);
  t.equal(scene.kills, 1);
});

t.test("a node that waits for its disk is ended only when the disk of another replica works", async (t) => {
  const scene = await Scene.begin();
  scene.freeze();
  scene.activity = () => ({ state: "disk", processorMs: 0 });
  scene.otherDiskPausedUntil = scene.agenda.now + LONG_MS;
  await scene.pass(LONG_MS + LIMIT_MS);
  t.equal(scene.kills, 0, "it has time to finish after the pause");
  await scene.pass(LIMIT_MS);
  t.equal(scene.kills, 1);
});

t.test("a node that writes need is never ended for its disk, and has time to respond afterwards", async (t) => {
  const scene = await Scene.begin();
  Object.assign(scene, { isDispensable: false, activity: () => ({ state: "disk", processorMs: 0 }) }).freeze();
  await scene.pass(LONG_MS);
  scene.activity = () => ({ state: "asleep", processorMs: 0 });
  await scene.pass(LIMIT_MS - 400);
  t.equal(scene.kills, 0);
  await scene.pass(800);
  t.equal(scene.kills, 1);
});

t.test("each restart for a slow disk doubles the time that the next flush gets", async (t) => {
  const scene = await Scene.begin();
  for (const [kills, allowedMs] of [5000, 10_000, 20_000].entries()) {
    scene.freeze();
    scene.flush = { beganAt: scene.agenda.now, endedAt: 0 };
    await scene.pass(allowedMs - 200);
    t.equal(scene.kills, kills);
    await scene.pass(2000);
    t.equal(scene.kills, kills + 1);
  }
});

t.test("no node is ended while all replicas are flushing", async (t) => {
  const scene = await Scene.begin({}, ["n1"]);
  scene.freeze();
  scene.flush = { beganAt: scene.agenda.now, endedAt: 0 };
  await scene.pass(LONG_MS);
  t.equal(scene.kills, 0);
});

const SPARED: Record<string, (scene: Scene) => unknown> = {
  "responds late": (scene) => Object.assign(scene.takesMs, { response: LIMIT_MS - 400 }),
  "waits for a processor": (scene) => compute(scene, 0),
  "gets a tenth of a processor": (scene) => compute(scene, 0.1),
  "reads pages from a slow disk": (scene) => {
    scene.freeze();
    scene.activity = () => ({ state: "disk", processorMs: 0, pageReads: scene.agenda.now });
  },
  "is paused": (scene) => Object.assign(scene, { isPaused: true }).freeze(),
  "is stepped": (scene) => {
    scene.freeze();
    return scene.supervisor.configure("n1", { step: {} } as Partial<NodeSpec>, async () => undefined);
  },
};
for (const [name, arrange] of Object.entries(SPARED)) {
  t.test(`a node that ${name} is spared`, async (t) => {
    const scene = await Scene.begin();
    await arrange(scene);
    await scene.pass(LONG_MS);
    t.equal(scene.kills, 0);
  });
}

t.test("a node is spared while it is compacted or copied, and while it replays its log afterwards", async (t) => {
  const scene = await Scene.begin();
  const keeping = scene.supervisor.keepDown("n1", "being compacted");
  await scene.pass(LONG_MS);
  scene.takesMs.replay = LONG_MS;
  void (await keeping)(true);
  await scene.pass(LONG_MS + 1000);
  t.same([scene.kills, scene.lives.slice(1), scene.watchdog.restarts.size], [1, ["starting", "up"], 0]);
});

t.test("a node on another machine is spared", async (t) => {
  const scene = await Scene.begin({ machine: "elsewhere:1" });
  scene.freeze();
  await scene.pass(LONG_MS);
  t.equal(scene.kills, 0);
});

t.test("the time for which the supervisor has stood still does not count", async (t) => {
  const scene = await Scene.begin();
  scene.takesMs.response = 2000;
  await scene.pass(500);
  scene.agenda.skippedMs += 8 * 3_600_000;
  await scene.pass(LONG_MS);
  t.equal(scene.kills, 0);
});
