/** `ayes repl` opens a prompt on a running cluster. The prompt is a client, and is the same for nodes in threads and in processes. */

import { isStoreUrl } from "../../runtime/addons/databases/urls.js";
import type { Status } from "../../runtime/api/cluster/status.js";
import { asAyesError, explain, sentences } from "../../runtime/api/errors.js";
import type { UrlCluster } from "../../runtime/open-url.js";
import { redactUrls } from "../../runtime/support/redaction.js";
import { plural } from "../../runtime/support/text.js";
import type { Link } from "../statements/link.js";
import type { Command } from "../terminal/command.js";
import { isInteractive } from "../terminal/confirm.js";
import { remote, script } from "../terminal/options.js";
import { placeOf } from "../terminal/place.js";
import type { ScriptFlags } from "./scripts.js";

export function addRepl(program: Command): void {
  script(remote(program.command("repl")))
    .summary("open a prompt on a running cluster")
    .description(
      "Several prompts can be connected at the same time. If the cluster becomes unreachable, the prompt keeps " +
        "trying to reconnect.",
    )
    .argument("[url]", "URL of the cluster")
    .examples("ayes repl", "ayes repl http://127.0.0.1:7412")
    .runs(repl);
}

async function repl(url: string | undefined, flags: ScriptFlags): Promise<number> {
  const { prompt, runScript } = await import("./prompt.js");
  const place = placeOf(url ?? flags.url);
  const { withLink } = await import("./scripts.js");
  return withLink(place, async (link) => {
    if (isInteractive() && !flags.execute && !flags.file) return prompt(link, flags, await greet(link, place));
    await link.cluster(); // Nothing to run on is an error, also when there is nothing to run.
    return runScript(link, flags);
  });
}

/** A cluster that is not there yet is no reason to leave: the prompt says so and connects when it comes. */
async function greet(link: Link, place: string): Promise<string[]> {
  try {
    const cluster = await link.cluster();
    if (isStoreUrl(place))
      return await (cluster as UrlCluster).probe().then(() => [`connected to ${redactUrls(place)}`]);
    const status = await cluster.status();
    return [`connected to ${redactUrls(place)}: ${nodesIn(status)}`, ...firstCrash(status)];
  } catch (error) {
    const failure = asAyesError(error);
    link.failed(failure);
    return [sentences(explain(failure.why), `The prompt keeps trying to connect to ${redactUrls(place)}.`)];
  }
}

/** Suggests statements for a first crash, if the cluster allows it and is healthy. */
export function firstCrash({ chaos, nodes }: Status): string[] {
  if (!chaos || nodes.some(({ state }) => state !== "up")) return [];
  const [only, other] = nodes.filter(({ role }) => role === "coordinator");
  // With several coordinators, the write may go to one that does not crash.
  const [id, point] = only && !other ? [only.id, "after-decision"] : [nodes.at(-1)?.id, "after-vote"];
  return [`For a first crash, type \`crash ${id} at ${point} stay\`, then a write, \`status\` and \`restart ${id}\`.`];
}

/** Counts the nodes of a cluster, for the first line of a prompt. */
export function nodesIn({ nodes, hosts, chaos }: Status): string {
  const coordinators = nodes.filter(({ role }) => role !== "replica").length;
  const replicas = nodes.filter(({ role }) => role !== "coordinator").length;
  const extra = chaos ? ", chaos allowed" : "";
  return `${plural(coordinators, "coordinator")} and ${plural(replicas, "replica")} in ${hosts}${extra}`;
}
