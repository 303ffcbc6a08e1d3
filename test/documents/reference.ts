/** The parts of the documents that are made from the program: tables of commands, routes and error codes. */

import { serve } from "../../cli/commands/serving.js";
import { createProgram } from "../../cli/program.js";
import { open } from "../../cli/terminal/engine.js";
import { ERRORS } from "../../runtime/api/error-codes.js";

/** A table of the commands in each group that help shows. */
export function commandTable(): string {
  const groups = new Map<string, string[]>();
  for (const command of createProgram(() => undefined).commands) {
    const group = command.helpGroup().replace(/:$/, "");
    groups.set(group, [...(groups.get(group) ?? []), `\`${command.name()}\``]);
  }
  const rows = [...groups].map(([group, names]) => `| ${group} | ${names.join(", ")} |`);
  return ["| Purpose | Commands |", "|---|---|", ...rows].join("\n");
}

/** The flags that the help of `ayes up` shows. */
export function flagsOfUp(): string[] {
  const up = createProgram(() => undefined).commands.find((command) => command.name() === "up");
  return up?.options.flatMap(({ hidden, long }) => (hidden || !long ? [] : [long])) ?? [];
}

/** The codes that an application on `join` does not get. */
const CLUSTER_CODES: readonly string[] = [
  "constraint",
  "vetoed",
  "path-taken",
  "not-leader",
  "too-many-tries",
  "changing",
  "no-cluster",
  "in-use",
  "live-copy",
  "port-taken",
  "gateway-lost",
  "no-content",
  "no-such-node",
  "not-waiting",
  "unauthenticated",
  "no-chaos",
  "not-writable",
  "wrong-cluster",
  "corrupt-log",
  "corrupt-data",
  "storage-failed",
  "fenced",
  "no-store",
  "empty-store",
  "stale-store",
  "foreign-store",
  "damaged-store",
  "damaged-backup",
] satisfies (keyof typeof ERRORS)[];

/** The error codes of every engine, and then those of clusters. */
export function codeTable(): string {
  return ["### Every engine", codesOf(false), "### Clusters, servers and etcd", codesOf(true)].join("\n\n");
}

function codesOf(isCluster: boolean): string {
  const kinds = ["conflict", "rule", "unavailable", "unknown", "request", "broken"];
  const rows = Object.entries(ERRORS)
    .filter(([code]) => CLUSTER_CODES.includes(code) === isCluster)
    .sort(([, one], [, other]) => kinds.indexOf(one.kind) - kinds.indexOf(other.kind))
    .map(([code, { kind, says }]) => `| \`${code}\` | ${kind} | ${says} |`);
  return ["| Code | Kind | Meaning |", "|---|---|---|", ...rows].join("\n");
}

/** The paths of a server, as it describes itself. */
export async function servedPaths(): Promise<string[]> {
  const cluster = await open({ temporary: true, replicas: 1, chaos: true });
  const serving = await serve(cluster, { port: 0, chaos: true });
  try {
    const { paths } = (await (await fetch(`${serving.url}/v1/openapi.json`)).json()) as { paths: object };
    return Object.keys(paths);
  } finally {
    await serving.close();
    await cluster.close();
  }
}

/** A page with a table between its marks replaced. */
export function withTable(page: string, name: string, table: string): string {
  const marked = new RegExp(`(<!-- ${name} -->\\n).*?(<!-- end -->)`, "s");
  if (!marked.test(page)) throw new Error(`there is no place for ${name}`);
  return page.replace(marked, (_all, begin: string, end: string) => `${begin}\n${table}\n\n${end}`);
}
