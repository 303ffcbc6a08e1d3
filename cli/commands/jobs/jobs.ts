/** `ayes jobs`: its subcommands, and the cluster, etcd or database that they act on. */

import { isStoreUrl } from "../../../runtime/addons/databases/urls.js";
import { AyesError } from "../../../runtime/api/errors.js";
import { didYouMean } from "../../../runtime/encoding/text/nearest.js";
import type { Command } from "../../terminal/command.js";
import { withCluster, withStore } from "../../terminal/engine.js";
import { EXIT_CODES, remote } from "../../terminal/options.js";
import { isUrl, placeOf } from "../../terminal/place.js";
import { Problem } from "../../terminal/problem.js";
import { type Actions, act } from "../actions.js";
import { CHANGES } from "./changes.js";
import { QUERIES } from "./queries.js";
import { withQueueHint } from "./queue-names.js";
import type { JobFlags, Queues, Subcommand } from "./subcommand.js";

const SUBCOMMANDS: Readonly<Record<string, Subcommand>> = { ...QUERIES, ...CHANGES };

const ABOUT =
  "Applications send jobs to queues, and workers in any process run them. A job is waiting, running, done, cancelled or " +
  "failed. A failed job is dead-lettered: it stays until it is retried, cancelled or removed. Without a command, " +
  "`ayes jobs` lists the queues that have unfinished jobs or a schedule.";

const WITHOUT_URL =
  "if your application uses join(), pass its database with --url postgres://... (or mysql://, sqlite:). " +
  "Otherwise pass the URL of etcd or of the cluster, or start a cluster with `ayes up`";

export function addJobs(program: Command): void {
  const jobs = remote(program.command("jobs"))
    .summary("send, inspect, cancel, retry or schedule jobs")
    .description(ABOUT)
    .usage("[command] [options]")
    .argument("[words...]")
    .examples(
      "ayes jobs",
      "ayes jobs list mails --state failed --url postgres://localhost/shop",
      `ayes jobs send mails '{"order": 7}'`,
      "ayes jobs retry mails",
    )
    .exitCodes(EXIT_CODES)
    .hook("preSubcommand", (parent, subcommand) => {
      // Options may also stand before the name of the subcommand.
      for (const [name, value] of Object.entries(parent.opts())) subcommand.setOptionValue(name, value);
    })
    .runs(([name = "list", ...words]: string[], flags: JobFlags) => run(name, words, flags));
  for (const [name, { summary, about, words, options, examples, exitCodes }] of Object.entries(SUBCOMMANDS)) {
    const command = jobs.command(name).summary(summary).description(about);
    options?.(command);
    remote(command)
      .usage(`${words.join(" ")} [options]`)
      .argument("[words...]")
      .examples(...examples)
      .exitCodes(exitCodes ?? EXIT_CODES)
      .runs((given: string[], flags: JobFlags) => run(name, given, flags));
  }
}

async function run(name: string, given: readonly string[], flags: JobFlags): Promise<number> {
  const url = placeOf(flags.url);
  if (given.length === 0 && !Object.hasOwn(SUBCOMMANDS, name) && !isUrl(name)) throw notAnAction(name);
  const actions: Actions<Queues> = Object.fromEntries(
    Object.entries(SUBCOMMANDS).map(([key, { words, run }]) => [
      key,
      { words, run: (store, typed, view) => withQueueHint(store, typed[0], run(store, typed, flags, view)) },
    ]),
  );
  return act(["jobs", name, ...given], actions, flags, (use) =>
    isStoreUrl(url) ? withStore(url, use, SUBCOMMANDS[name]?.creates ? "on-write" : "never") : withCluster(url, use),
  ).catch((error: unknown) => {
    const isPlain = error instanceof AyesError && error.code === "no-cluster" && error.why.next === undefined;
    throw isPlain && flags.url === undefined
      ? new AyesError(error.code, error.why.detail, { next: WITHOUT_URL })
      : error;
  });
}

/** A single unknown word is more often the name of a queue than a mistyped action. */
function notAnAction(name: string): Problem {
  const unknown = `unknown action ${JSON.stringify(name)}${didYouMean(name, Object.keys(SUBCOMMANDS)) || "."}`;
  return new Problem(`${unknown} To list the jobs in a queue of that name, run \`ayes jobs list ${name}\``);
}
