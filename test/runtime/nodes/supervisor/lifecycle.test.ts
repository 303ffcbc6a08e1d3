/** Every pair of a state and an event in a node's life, and the rules that hold along every path. */

import { readFileSync } from "node:fs";
import {
  type Event,
  type Lifecycle,
  NEW,
  type Placement,
  type State,
  shownAs,
  transition,
} from "../../../../runtime/nodes/supervisor/lifecycle.js";
import { t } from "../../../tap.js";

const LOCAL: Placement = { isRemote: false, isOptional: false, sinceEpoch: 1 };
const REMOTE: Placement = { isRemote: true, isOptional: true, sinceEpoch: 1 };
const failure = { reason: "it was killed" };
const verdict = { reason: "it is outdated", code: "stale-store" } as const;
const fence = { keeper: "being repaired", parked: undefined };

const EVENTS: { [Kind in Event["kind"]]: Event & { kind: Kind } } = {
  start: { kind: "start", scrubbed: false },
  retry: { kind: "retry", scrubbed: false },
  ready: { kind: "ready", epoch: 2 },
  unreachable: { kind: "unreachable", failure },
  exit: { kind: "exit", failure, at: 0 },
  timeout: { kind: "timeout" },
  "plan-crash": { kind: "plan-crash", staysDown: true },
  condemn: { kind: "condemn", verdict },
  silent: { kind: "silent", reason: failure.reason },
  fence: { kind: "fence", keeper: fence.keeper },
  release: { kind: "release", start: false, scrubbed: false },
  unstuck: { kind: "unstuck" },
  remove: { kind: "remove" },
  stop: { kind: "stop" },
};
const VARIANTS: Event[] = [
  { ...EVENTS.exit, failure: verdict },
  { ...EVENTS["plan-crash"], staysDown: false },
  { ...EVENTS.release, start: true },
];

type Legal = Partial<Record<Event["kind"], State["is"]>>;
const HOSTED: Legal = { condemn: "condemned", fence: "fencing", stop: "stopping" };
const UNHOSTED: Legal = { condemn: "gave-up", fence: "fenced", stop: "stopped" };
const LAUNCHING: Legal = { ...HOSTED, ready: "up", unreachable: "dialling", exit: "backoff" };
const staying = (is: State["is"], ...kinds: Event["kind"][]): Legal =>
  Object.fromEntries(kinds.map((kind) => [kind, is]));
const IGNORED_AT_STOP = ["start", "condemn", "fence", "release", "stop"] as const;

/** Each state, with the state after each legal event. All other events are refused. */
const TABLE: { [Is in State["is"]]: [State & { is: Is }, Legal] } = {
  new: [{ is: "new" }, { ...UNHOSTED, start: "starting" }],
  starting: [
    { is: "starting", failure },
    { ...LAUNCHING, start: "starting", timeout: "starting" },
  ],
  dialling: [
    { is: "dialling", failure },
    { ...LAUNCHING, start: "dialling" },
  ],
  up: [{ is: "up" }, { ...HOSTED, start: "up", exit: "backoff", "plan-crash": "crashing", silent: "restarting" }],
  crashing: [
    { is: "crashing" },
    { ...HOSTED, ...staying("crashing", "start", "plan-crash"), exit: "held", silent: "restarting" },
  ],
  condemned: [
    { is: "condemned", phase: "up", verdict },
    { ...HOSTED, ...staying("condemned", "start", "plan-crash", "silent"), exit: "gave-up" },
  ],
  restarting: [
    { is: "restarting", phase: "up", ...failure },
    { ...HOSTED, ...staying("restarting", "start", "plan-crash", "silent", "timeout"), exit: "backoff" },
  ],
  fencing: [
    { is: "fencing", phase: "starting", ...fence },
    { ...staying("fencing", "ready", "unreachable", "condemn", "timeout"), exit: "fenced", stop: "stopping" },
  ],
  stopping: [
    { is: "stopping", phase: "up", abandons: false },
    { ...staying("stopping", ...IGNORED_AT_STOP, "plan-crash", "silent", "timeout"), exit: "stopped" },
  ],
  backoff: [
    { is: "backoff", failure },
    { ...UNHOSTED, start: "starting", retry: "starting" },
  ],
  held: [
    { is: "held", failure },
    { ...UNHOSTED, start: "starting" },
  ],
  "gave-up": [
    { is: "gave-up", failure },
    { ...UNHOSTED, start: "starting", unstuck: "gave-up" },
  ],
  fenced: [
    { is: "fenced", failure, ...fence },
    { ...staying("fenced", "condemn", "unstuck"), release: "starting", remove: "stopped", stop: "stopped" },
  ],
  stuck: [
    { is: "stuck", failure },
    { ...UNHOSTED, unstuck: "starting" },
  ],
  stopped: [{ is: "stopped", failure }, staying("stopped", ...IGNORED_AT_STOP, "unstuck", "remove")],
};

function attempt(life: Lifecycle, event: Event, placement: Placement): ReturnType<typeof transition> | undefined {
  try {
    return transition(life, event, placement);
  } catch (error) {
    if (/is illegal for a node/.test(String(error))) return undefined;
    throw error;
  }
}

t.test("each event leads to its state, or is refused", async (t) => {
  for (const [state, legal] of Object.values(TABLE)) {
    const found = Object.values(EVENTS).flatMap((event) => {
      const [next] =
        attempt(
          { ...NEW, state, epoch: 1, isAbandoned: event.kind === "unstuck" && "unstuck" in legal },
          event,
          LOCAL,
        ) ?? [];
      return next ? [[event.kind, next.state.is]] : [];
    });
    t.same(Object.fromEntries(found), legal, state.is);
  }
});

/** A node, with the hosts and the connections that its effects have left. */
type World = { life: Lifecycle; hosts: number; isConnected: boolean };

function after({ life, hosts, isConnected }: World, event: Event, placement: Placement): World | undefined {
  const [next, effects = []] = attempt(life, event, placement) ?? [];
  const does = (name: string): boolean => effects.some((effect) => effect.do === name);
  return (
    next && {
      life: { ...next, restarts: 0, deaths: [] },
      hosts: hosts + Number(does("launch")) - Number(event.kind === "exit"),
      isConnected: does("connect") || (isConnected && !does("disconnect")),
    }
  );
}

function isSound({ life, hosts, isConnected }: World): boolean {
  const mayExit = attempt(life, EVENTS.exit, LOCAL) !== undefined;
  return (
    hosts === Number(mayExit) &&
    isConnected === life.isConnected &&
    (life.state.is === "stopping" || isConnected === (shownAs(life.state) === "up"))
  );
}

function explore(placement: Placement): { worlds: World[]; arrows: string[] } {
  const worlds = new Map<string, World>([["", { life: NEW, hosts: 0, isConnected: false }]]);
  const arrows: string[] = [];
  for (const world of worlds.values()) {
    for (const event of isSound(world) ? [...Object.values(EVENTS), ...VARIANTS] : []) {
      const next = after(world, event, placement);
      if (!next) continue;
      worlds.set(JSON.stringify(next), next);
      arrows.push(`${world.life.state.is} --> ${next.life.state.is}: ${event.kind}`.replaceAll("gave-up", "gave_up"));
    }
  }
  return { worlds: [...worlds.values()], arrows };
}

const explored = [LOCAL, REMOTE].map(explore);

t.test("on every path, a node has at most one host, and is connected exactly while it is up", async (t) => {
  for (const { worlds } of explored) {
    t.same(
      worlds.filter((world) => !isSound(world)),
      [],
    );
    t.same(new Set(worlds.map(({ life }) => life.state.is)).size, Object.keys(TABLE).length, "all states are reached");
  }
});

t.test("a start that has timed out gets more time, so the check of a large store ends", async (t) => {
  const minutes: number[] = [];
  for (let life = NEW, at = 0, event: Event = EVENTS.start; minutes.length < 8; event = EVENTS.retry) {
    const [starting, effects] = transition(life, event, LOCAL);
    const afterMs = effects.find((effect) => effect.do === "schedule")?.afterMs ?? 0;
    minutes.push(afterMs / 60_000);
    at += afterMs;
    [life] = transition(starting, { ...EVENTS.exit, at }, LOCAL);
  }
  t.same(minutes, [10, 10, 20, 60, 180, 540, 1440, 1440]);
});

t.test("the diagram has every state, and only real transitions", async (t) => {
  const readme = readFileSync(new URL("../../../../../runtime/nodes/README.md", import.meta.url), "utf8");
  const drawn: string[] = readme.match(/\w+ --> \w+: [\w-]+/g) ?? [];
  const real = new Set(explored.flatMap(({ arrows }) => arrows));
  t.same(
    drawn.filter((arrow) => !real.has(arrow)),
    [],
  );
  t.equal(new Set(drawn.flatMap((arrow) => arrow.split(/ --> |: /, 2))).size, Object.keys(TABLE).length);
});
