/** `ayes doctor`: looks at all that a cluster in a folder rests on, and says what to do about what is wrong. */

import { resolve } from "node:path";
import { isPostgresUrl } from "../../../runtime/addons/databases/urls.js";
import { ERRORS } from "../../../runtime/api/error-codes.js";
import { plural } from "../../../runtime/support/text.js";
import { jsonLine } from "../../statements/json.js";
import type { Command } from "../../terminal/command.js";
import { EXIT, failureOf } from "../../terminal/exit.js";
import { configurable, takeOptions, upIn } from "../../terminal/option-sources.js";
import { isUrl } from "../../terminal/place.js";
import { Problem } from "../../terminal/problem.js";
import { clientSetting } from "../../terminal/settings-file.js";
import { harmless, paint, type View, viewOf } from "../../terminal/view.js";
import type { UpFlags } from "../server/up.js";
import type { Check, CheckResult, Deployment } from "./check.js";
import { databaseCheck } from "./database.js";

type DoctorFlags = UpFlags & { url?: string };

const ABOUT =
  "Checks the Node version, memory, process limits, the clock, whether the disk really flushes, free space, " +
  "permissions, stale locks, each node's storage, the port, certificates and tokens. " +
  "For each problem, it says how to fix it.\n\n" +
  "With the URL of a PostgreSQL database, it looks for unsafe functions of earlier releases there instead. " +
  "If AYES_URL or .ayesrc has such a URL, it checks both.\n\n" +
  "This command accepts the options of `ayes up` from flags, environment variables and configuration files. " +
  "It leaves no files behind.";

/** Comes after `up`, whose options it takes. */
export function addDoctor(program: Command): void {
  const up = upIn(program);
  const command = program
    .command("doctor")
    .summary("check this machine and a data folder for problems")
    .description(ABOUT)
    .argument("[dir]", "the data folder (default: ./ayes-data)")
    .option("-u, --url <url>", "check this PostgreSQL database instead of a data folder")
    .option("--json", "print one JSON object per line")
    .option("-q, --quiet", "print only problems")
    .examples("ayes doctor", "ayes doctor /var/lib/ayes --port 7500", "ayes doctor --config /etc/ayes.conf --quiet")
    .exitCodes("0 no problems found   1 at least one problem found   2 invalid usage")
    .runs(doctor);
  configurable(command, up);
  takeOptions(command, up);
}

/** 0 when nothing is to be done, 1 on a finding. Each check is shown as soon as it is done. */
async function doctor(folder: string | undefined, flags: DoctorFlags): Promise<number> {
  const view = viewOf(process.stdout, flags, "ayes ");
  const { CHECKS, deploymentIn } = await import("./checks.js");
  const deployment = deploymentIn(resolve(folder ?? flags.data ?? "ayes-data"), flags);
  let findings = 0;
  for (const check of checksFor(folder, flags, CHECKS)) {
    const hide = announce(check.name);
    const results = await look(check, deployment);
    hide();
    findings += results.filter(({ fix, isWarning }) => fix !== undefined && !isWarning).length;
    for (const result of results) {
      if (result.fix !== undefined || !view.quiet) process.stdout.write(`${lineOf(view, check.name, result)}\n`);
    }
  }
  const summary = findings === 0 ? "no problems found" : plural(findings, "finding");
  if (view.terminal && !view.json && !view.quiet) process.stdout.write(`${summary}\n`);
  return findings > 0 ? EXIT.refused : EXIT.done;
}

function checksFor(folder: string | undefined, flags: DoctorFlags, ofCluster: readonly Check[]): readonly Check[] {
  const named = flags.url ?? (isUrl(folder) ? folder : undefined);
  const url = named ?? clientSetting("url")?.value ?? "";
  if (isPostgresUrl(url)) return [...(named === undefined ? ofCluster : []), databaseCheck(url)];
  if (named === undefined) return ofCluster;
  throw new Problem("ayes doctor checks a data folder or a PostgreSQL database. Pass a folder, or a postgres:// URL");
}

/** Makes a check. One that cannot be made is a finding too. */
async function look(check: Check, deployment: Deployment): Promise<CheckResult[]> {
  try {
    return await check.look(deployment);
  } catch (error) {
    const failure = failureOf(error);
    return [{ says: failure.message, fix: failure instanceof Problem ? ERRORS["not-writable"].next : failure.next }];
  }
}

function lineOf(view: View, name: string, { says, fix, isWarning }: CheckResult): string {
  const state = fix === undefined ? "ok" : isWarning ? "warning" : "finding";
  if (view.json) return jsonLine({ check: name, state, says, ...(fix !== undefined && { fix }) });
  const parts = [name, says, ...(fix === undefined ? [] : [fix])].map(harmless);
  if (!view.terminal) return [state, ...parts].join("\t");
  const mark = fix === undefined ? paint(view, "green", "ok     ") : paint(view, isWarning ? "yellow" : "red", state);
  const line = `${mark}  ${name.padEnd(11)}  ${harmless(says)}`;
  return fix === undefined ? line : `${line}\n${" ".repeat(22)}${paint(view, "yellow", `fix: ${harmless(fix)}`)}`;
}

/** Names the check that is under way until the returned function is called: some take as long as the disk does. */
function announce(name: string): () => void {
  if (!process.stderr.isTTY) return () => undefined;
  process.stderr.write(`checking ${name} ...`);
  return () => process.stderr.write("\r\u001b[K");
}
