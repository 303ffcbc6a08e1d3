/** The first page: how the cluster is, a live picture of its nodes, and where to begin. */

import type { Status } from "../../../runtime/api/cluster/status.js";
import type { Life } from "../../../runtime/api/cluster/tracing.js";
import { cluster, heardAt, now, reachable } from "../live/cluster.js";
import { has } from "../live/session.js";
import { wordFor } from "../live/states.js";
import { many } from "../parts/amounts.js";
import { Text } from "../parts/text.js";
import { Begin } from "./begin.js";
import { headlinesOf, silentFor } from "./headline.js";
import { Links } from "./links.js";
import { LivingCluster } from "./living/living.js";
import { Headlines } from "./overview/headlines.js";
import { JobProblems, jobHeadlines, useJobHealth } from "./overview/job-health.js";
import { Processes } from "./processes.js";

export function ClusterView() {
  const status = cluster.value;
  const jobs = useJobHealth();
  if (!status) return <p class="faint">Asking the cluster…</p>;
  const headlines = reachable.value ? headlinesOf(status, jobHeadlines(jobs)) : [silentFor(now.value - heardAt.value)];
  return (
    <section>
      <Headlines headlines={headlines} chaos={status.chaos} />
      <LivingCluster key={status.cluster} status={status} />
      {has("server") && <Begin />}
      <h2>Nodes</h2>
      <p class="faint under-head">{summaryOf(status)}</p>
      <Processes status={status} />
      <JobProblems health={jobs} />
      <div class="pair">
        <Links status={status} />
        <Lately lives={status.lives} />
      </div>
    </section>
  );
}

function summaryOf({ nodes, hosts, protocol, membership, leader, chaos }: Status): string {
  const voters = membership === "all" ? "all replicas vote" : "the up-set votes";
  const place = nodes.some(({ host }) => host === "machine") ? "on several machines" : `in ${hosts}`;
  const facts = [`${many(nodes.length, "node")} ${place}`, NAMES[protocol], voters];
  if (leader !== undefined) facts.push(`${leader} leads`);
  if (chaos) facts.push("chaos allowed");
  return facts.join(" · ");
}

const NAMES = { "2pc": "two-phase commit", "3pc": "three-phase commit" };

const SHOWN = 12;

function Lately({ lives }: { lives: readonly Life[] }) {
  return (
    <section>
      <h2>Recent events</h2>
      <ol class="lately">
        {lives
          .slice(-SHOWN)
          .toReversed()
          .map((life) => (
            <Line key={`${life.node} ${life.at} ${life.state}`} life={life} />
          ))}
      </ol>
    </section>
  );
}

function Line({ life: { node, at, state, epoch, reason } }: { life: Life }) {
  const { word, tone } = wordFor(state);
  return (
    <li data-life={`${node} ${word}`}>
      <span class="faint">{new Date(at).toLocaleTimeString("en-GB")}</span> <Text>{node}</Text>{" "}
      <span class={tone}>{word}</span>{" "}
      <span class="faint">
        {state === "up" ? `epoch ${epoch}` : state !== "starting" && reason !== undefined && <Text>{reason}</Text>}
      </span>
    </li>
  );
}
