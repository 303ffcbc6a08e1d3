/** All views, in the order of the navigation. A new one is a row here. */

import type { ComponentType } from "preact";
import type { Feature } from "../../../runtime/engines/calls/features.js";
import type { Call } from "../../../runtime/engines/calls/table.js";
import { cluster } from "../live/cluster.js";
import { has, mayWithChaos, session } from "../live/session.js";
import { ClusterView } from "./cluster.js";
import { FilesView } from "./data/files.js";
import { KeysView } from "./data/keys.js";
import { DoubtView, stuckDoubts } from "./doubt.js";
import { JobsView } from "./jobs/jobs.js";
import { LabView } from "./lab.js";
import { LoadView } from "./load.js";
import { OverviewView } from "./overview/overview.js";
import { PastView } from "./past.js";
import { PlaygroundView } from "./playground.js";
import { TransactionsView } from "./transactions.js";
import { openBallots, VoteView } from "./voting/vote.js";

/** A part of the dashboard with an address of its own: `#/NAME` or `#/NAME/SUBJECT`. */
export type View = {
  name: string;
  title: string;
  View: ComponentType<{ subject: string | undefined }>;
  /** Shown beside its title when there are any. */
  count?: () => number;
  /** Whether it is about a cluster that runs (unless it says otherwise), about one that does not, or both. */
  about?: "past" | "both";
  /** Call that the session must have the right to; otherwise the view is hidden. */
  needs?: Call;
  /** The view is shown only if the server has this feature. */
  with?: Feature;
  /** The view stands in for another one if the server lacks this feature. */
  without?: Feature;
};

const VIEWS: readonly View[] = [
  { name: "history", title: "History", View: PastView, about: "past" },
  { name: "cluster", title: "Cluster", View: ClusterView, count: nodesAway, with: "nodes" },
  { name: "overview", title: "Overview", View: OverviewView, without: "nodes", needs: "metrics" },
  { name: "transactions", title: "Transactions", View: TransactionsView, about: "both", needs: "traces" },
  { name: "doubt", title: "In doubt", View: DoubtView, count: stuckDoubts },
  { name: "vote", title: "Vote", View: VoteView, count: openBallots, needs: "ballots" },
  { name: "playground", title: "Playground", View: PlaygroundView, needs: "record" },
  { name: "data", title: "Keys", View: KeysView },
  { name: "files", title: "Files", View: FilesView },
  { name: "jobs", title: "Jobs", View: JobsView, needs: "metrics" },
  { name: "load", title: "Load", View: LoadView, needs: "metrics", with: "server" },
  { name: "tours", title: "Tours", View: LabView, needs: "record" },
];

/** The views that fit this cluster and the rights of this session. */
export function views(): readonly View[] {
  const kind = cluster.value?.over === undefined ? undefined : "past";
  const fitting = VIEWS.filter(({ about, needs }) => {
    return (about === kind || about === "both") && (needs === undefined || mayWithChaos(needs));
  });
  return session.value ? fitting.filter(isOffered) : [];
}

function isOffered(view: View): boolean {
  // Without nodes, the list of in-doubt transactions is all that this view has, and a token with prefixes cannot read it.
  if (view.name === "doubt" && !has("nodes")) return mayWithChaos("listDoubt");
  return (view.with === undefined || has(view.with)) && (view.without === undefined || !has(view.without));
}

function nodesAway(): number {
  return cluster.value?.nodes.filter(({ state }) => state !== "up").length ?? 0;
}
