/** The table of nodes, with all that is counted in them, and, with chaos, actions on them. */

import type { NodeStatus, Status } from "../../../runtime/api/cluster/status.js";
import { spanText } from "../../diagram/spans.js";
import { now } from "../live/cluster.js";
import { conditionOf } from "../live/states.js";
import { agoText, bytesText, countText } from "../parts/amounts.js";
import { Cell } from "../parts/cell.js";
import { Scroller } from "../parts/scroller.js";
import { Advice, Text } from "../parts/text.js";
import { NodeActions } from "./node-actions.js";

/** What each word means stands below it: nobody else uses them in this sense. */
const COLUMNS: readonly [name: string, says: string][] = [
  ["Epoch", "how often it started"],
  ["Restarts", "by itself"],
  ["Mailbox", "unread messages"],
  ["Locks", "keys locked"],
  ["Keys", "stored"],
  ["Log", "records"],
  ["Store", "on disk"],
  ["Flush", "time to disk"],
  ["Flushed", "last time"],
];

export function Processes({ status }: { status: Status }) {
  return (
    <Scroller class="wide stacked">
      <table class="facts">
        <thead>
          <tr>
            <th scope="col">Node</th>
            <th scope="col">State</th>
            {COLUMNS.map(([name, says]) => (
              <th key={name} scope="col" class="number">
                {name} <span class="means">{says}</span>
              </th>
            ))}
            {status.chaos && <th scope="col">Do</th>}
          </tr>
        </thead>
        <tbody>
          {status.nodes.map((node) => (
            <Row key={node.id} node={node} status={status} />
          ))}
        </tbody>
      </table>
    </Scroller>
  );
}

function Row({ node, status }: { node: NodeStatus; status: Status }) {
  const { id, role, host, pid, armed } = node;
  const { word, tone, why } = conditionOf(node, status);
  return (
    <tr data-node={id}>
      <th scope="row">
        <Text>{id}</Text> <span class="faint role">{role.replace("+", " + ")}</span>{" "}
        <span class="faint role">
          {host} {host === "thread" && pid !== undefined ? `of ${pid}` : pid}
        </span>
      </th>
      <Cell name="State">
        <span class={`mark ${tone}`} data-state={word}>
          {word}
        </span>
        {armed !== undefined && (
          <span class="why warn" data-armed={armed}>
            armed: <code>{armed}</code>
          </span>
        )}
        {why !== undefined && (
          <span class="why faint">
            <Advice>{why}</Advice>
          </span>
        )}
      </Cell>
      {COLUMNS.map(([name, says], index) => (
        <Cell key={name} name={name} says={says} number>
          {factsOf(node)[index]}
        </Cell>
      ))}
      {status.chaos && (
        <Cell name="Do">
          <NodeActions node={node} status={status} />
        </Cell>
      )}
    </tr>
  );
}

/** The cells of a node, in the order of the columns. */
function factsOf({ epoch, restarts, details }: NodeStatus): string[] {
  const counts = [epoch, restarts, details?.mailbox, details?.locks, details?.keys, details?.logRecords];
  return [
    ...counts.map((count) => (count === undefined ? "–" : countText(count))),
    details ? bytesText(details.bytes) : "–",
    details ? spanText(details.flushMs) : "–",
    details?.flushedAt === undefined ? "–" : agoText(details.flushedAt, now.value),
  ];
}
