/** Actions on a node: restart, repair or remove it, and with chaos crash or pause it. */

import { useState } from "preact/hooks";
import { type CrashPlan, POINTS, type Point, VOTE_NO } from "../../../runtime/api/cluster/crash-points.js";
import type { NodeStatus, Status } from "../../../runtime/api/cluster/status.js";
import { pointsOf, takesTargets } from "../../../runtime/validation/crash-points.js";
import { part, tell } from "../live/ask.js";
import { hurry } from "../live/cluster.js";
import { may } from "../live/session.js";
import { conditionOf } from "../live/states.js";
import { confirm } from "../parts/confirm.js";
import { Text } from "../parts/text.js";
import type { Remedy } from "./remedies.js";

export function NodeActions({ node, status }: { node: NodeStatus; status: Status }) {
  const { nodes } = status;
  const { id, host } = node;
  const { word } = conditionOf(node, { nodes, inDoubt: [] });
  const runs = node.state === "up" || node.state === "silent" || node.state === "catching-up";
  if (!runs) {
    return (
      <button type="button" onClick={() => askToRestart(id)}>
        Restart
      </button>
    );
  }
  return (
    <div class="buttons">
      <button type="button" onClick={() => askToKill(node)}>
        Kill
      </button>
      <button type="button" disabled={node.state !== "up"} onClick={() => askForCrash(node, status)}>
        Crash at…
      </button>
      {host === "process" &&
        (word === "paused" ? (
          <button type="button" onClick={() => askToResume(id)}>
            Resume
          </button>
        ) : (
          <button type="button" disabled={node.state !== "up"} onClick={() => askToPause(id)}>
            Pause
          </button>
        ))}
    </div>
  );
}

export async function actOnNode(id: string, what: string, body: object = {}): Promise<void> {
  hurry();
  try {
    await tell(`v1/nodes/${part(id)}/${what}`, "chaos", body);
  } finally {
    hurry();
  }
}

/** Asks before a node is killed. The first page offers it too. */
export function askToKill({ id, host }: NodeStatus): void {
  let stay = false;
  const how = host === "process" ? "Its process gets SIGKILL" : "It stops at once";
  confirm({
    title: `Kill ${id}?`,
    body: (
      <>
        <p>{how}. Whatever was not yet on disk is lost, as in a real crash. It starts again by itself.</p>
        <p>
          <label>
            <input
              type="checkbox"
              onChange={({ currentTarget }) => {
                stay = currentTarget.checked;
              }}
            />
            It stays down until it is restarted by hand
          </label>
        </p>
      </>
    ),
    yes: "Kill",
    act: () => actOnNode(id, "crash", stay ? { restart: false } : {}),
  });
}

function askToPause(id: string): void {
  confirm({
    title: `Pause ${id}?`,
    body: <p>Its process gets SIGSTOP: it neither answers nor dies, and the others take it for slow.</p>,
    yes: "Pause",
    act: () => actOnNode(id, "pause"),
  });
}

function askToResume(id: string): void {
  confirm({
    title: `Resume ${id}?`,
    body: <p>Its process gets SIGCONT and reads what has come for it meanwhile.</p>,
    yes: "Resume",
    act: () => actOnNode(id, "resume"),
  });
}

/** Asks before a restart. The view of transactions in doubt offers it too. */
export function askToRestart(id: string): void {
  confirm({
    title: `Restart ${id}?`,
    body: <p>It reads its write-ahead log, takes its locks again, and resolves its in-doubt transactions.</p>,
    yes: "Restart",
    act: () => actOnNode(id, "restart"),
  });
}

const REMEDIES = {
  restart: { label: "Restart", ask: askToRestart },
  resume: { label: "Resume", ask: askToResume },
  repair: { label: "Repair", ask: askToRepair },
  remove: { label: "Remove", ask: askToRemove },
} as const;

export function mayApply({ action }: Remedy, chaos: boolean): boolean {
  return action === "resume" ? chaos : may(action === "remove" ? "removeNode" : action);
}

export function RemedyButton({ action, node, force }: Remedy) {
  const { label, ask } = REMEDIES[action];
  return (
    <button type="button" onClick={() => ask(node, force)}>
      {label} {node}
    </button>
  );
}

function askToRepair(id: string, force: boolean): void {
  confirm({
    title: `Repair ${id}?`,
    body: <p>Its data is rebuilt from the healthy nodes, and writes wait meanwhile. Its old data folder is kept.</p>,
    yes: "Repair",
    act: () => tell(`v1/nodes/${part(id)}/repair`, "repair", { force }).finally(hurry),
  });
}

function askToRemove(id: string): void {
  confirm({
    title: `Remove ${id}?`,
    body: <p>The cluster continues with one copy fewer. The node cannot return, but its data folder is kept.</p>,
    yes: "Remove",
    act: () => tell(`v1/nodes/${part(id)}/remove`, "nodes").finally(hurry),
  });
}

/** Asks for a point of the protocol. The node crashes there, or votes no once. */
function askForCrash(node: NodeStatus, { nodes, protocol }: Status): void {
  let plan: CrashPlan = {};
  const choose = (chosen: CrashPlan) => {
    plan = chosen;
  };
  confirm({
    title: `Crash ${node.id} at which point?`,
    body: <Menu points={pointsFor(node, protocol)} others={nodes.filter(({ id }) => id !== node.id)} choose={choose} />,
    yes: "Arm",
    act: () => actOnNode(node.id, "crash", plan),
  });
}

function pointsFor({ role }: NodeStatus, protocol: Status["protocol"]): Point[] {
  const replicates = role !== "coordinator";
  const points: Point[] = pointsOf({ coordinates: role !== "replica", replicates }, [protocol]);
  return replicates ? [...points, VOTE_NO] : points;
}

type MenuProps = { points: Point[]; others: readonly NodeStatus[]; choose(plan: CrashPlan): void };

function Menu({ points, others, choose }: MenuProps) {
  const [at, setAt] = useState<Point | undefined>(undefined);
  const [targets, setTargets] = useState<string[]>([]);
  const [stay, setStay] = useState(false);
  const partial = at !== undefined && at !== VOTE_NO && takesTargets(at);
  if (at === VOTE_NO) choose({ at });
  else if (at) choose({ at, ...(partial && { targets }), ...(stay && { restart: false }) });
  const toggle = (id: string) => setTargets(targets.includes(id) ? targets.filter((t) => t !== id) : [...targets, id]);
  return (
    <>
      <div class="menu" role="radiogroup" aria-label="Points">
        {points.map((point) => (
          <label key={point}>
            <input type="radio" name="point" required checked={at === point} onChange={() => setAt(point)} />
            <span>
              <code>{point}</code> <span class="faint">{POINTS[point].says}</span>
            </span>
          </label>
        ))}
      </div>
      {partial && (
        <p class="filters">
          Told:
          {others.map(({ id }) => (
            <label key={id}>
              <input type="checkbox" checked={targets.includes(id)} onChange={() => toggle(id)} />
              <Text>{id}</Text>
            </label>
          ))}
        </p>
      )}
      {at !== VOTE_NO && (
        <p>
          <label>
            <input type="checkbox" checked={stay} onChange={() => setStay(!stay)} />
            It stays down until it is restarted by hand
          </label>
        </p>
      )}
    </>
  );
}
