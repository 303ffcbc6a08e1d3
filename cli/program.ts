/** The program `ayes`: all its commands, and how one of them runs. */

import { CommanderError } from "commander";
import { redactUrls } from "../runtime/support/redaction.js";
import { VERSION } from "../runtime/support/version.js";
import { addAyes } from "./commands/ayes.js";
import { addCert } from "./commands/cert/cert.js";
import { addCompletion } from "./commands/completion.js";
import { addCp } from "./commands/cp.js";
import { addDemo } from "./commands/demo/demo.js";
import { addDoctor } from "./commands/doctor/doctor.js";
import { addExec } from "./commands/exec.js";
import { addExport } from "./commands/export/export.js";
import { addFolder } from "./commands/folder.js";
import { addGrade } from "./commands/grade/grade.js";
import { addHelp } from "./commands/help.js";
import { addImport } from "./commands/import/import.js";
import { addJobs } from "./commands/jobs/jobs.js";
import { addLab } from "./commands/lab.js";
import { addBackup } from "./commands/maintenance/backup.js";
import { addCompact } from "./commands/maintenance/compact.js";
import { addMigrate } from "./commands/maintenance/migrate.js";
import { addRestore } from "./commands/maintenance/restore.js";
import { addVerify } from "./commands/maintenance/verify.js";
import { addBench } from "./commands/proofs/bench.js";
import { addCheck } from "./commands/proofs/check.js";
import { addCompareProtocols } from "./commands/proofs/compare-protocols.js";
import { addExplore } from "./commands/proofs/explore.js";
import { addSimulate } from "./commands/proofs/simulate.js";
import { addTorture } from "./commands/proofs/torture.js";
import { addDebug } from "./commands/recordings/debug.js";
import { addRecord } from "./commands/recordings/record.js";
import { addReplay } from "./commands/recordings/replay.js";
import { addRepl } from "./commands/repl.js";
import { addRoom } from "./commands/room/room.js";
import { addRun } from "./commands/run.js";
import { addConfig } from "./commands/server/config.js";
import { addCoordinator } from "./commands/server/coordinator.js";
import { addDashboard } from "./commands/server/dashboard.js";
import { addParticipant } from "./commands/server/participant.js";
import { addToken } from "./commands/server/token.js";
import { addUp } from "./commands/server/up.js";
import { addStatements } from "./commands/statements.js";
import { addStatus } from "./commands/status.js";
import { addTop } from "./commands/top.js";
import { addTrace } from "./commands/trace.js";
import { withUrlOption } from "./commands/url-synonyms.js";
import { addWatch } from "./commands/watch.js";
import { addCompat } from "./compat/compat.js";
import { Printer } from "./statements/printer.js";
import { Command, type Finish } from "./terminal/command.js";
import { EXIT, exitCodeOf, failureOf } from "./terminal/exit.js";
import { pathOf } from "./terminal/suggestions.js";
import { viewOf } from "./terminal/view.js";

/** `up` comes first: other commands take its options. */
const COMMANDS: readonly ((program: Command) => void)[] = [
  ...[addUp, addAyes, addRepl, addExec, addRun, addStatements],
  ...[addCoordinator, addParticipant],
  ...[addCp, addFolder],
  ...[addStatus, addJobs, addDashboard, addWatch, addTrace, addTop, addRecord, addReplay, addDebug],
  ...[addDoctor, addConfig, addToken, addCert, addMigrate],
  ...[addBackup, addRestore, addExport, addImport, addCompact, addVerify],
  ...[
    addRoom,
    addDemo,
    addLab,
    addSimulate,
    addExplore,
    addTorture,
    addCheck,
    addCompareProtocols,
    addBench,
    addGrade,
    addCompat,
  ],
  addCompletion,
  addHelp,
];

/** Help lists the commands in these groups, in this order. */
const GROUPS: Readonly<Record<string, string>> = {
  "Run a cluster": "up repl exec run config coordinator participant",
  Keys: "put get scan keys del add tx start outcome watch constraint",
  Files: "write read ls stat mv rm cp folder",
  Monitor: "status jobs dashboard top locks trace record replay debug",
  Administer: "doctor migrate token cert node restart log verify repair compact",
  "Back up and load": "backup restore export import",
  "Vote and resolve": "validator ballots vote doubt",
  "Inject faults": "crash pause resume cut mend delay step",
  "Learn and teach": "tour demo room grade compat",
  "Test and measure": "simulate explore torture check compare-protocols bench",
  Shell: "completion help",
};

const HEADINGS = new Map(
  Object.entries(GROUPS).flatMap(([heading, names]) => names.split(" ").map((name) => [name, `${heading}:`])),
);
const ORDER = [...HEADINGS.keys()];

/** The program. `finish` gets the exit code of the command that ran. */
export function createProgram(finish: Finish): Command {
  const program = new Command("ayes", finish)
    .description("Ayes commits changes to keys, files and databases together, or not at all.")
    .version(VERSION, "-V, --version", "show the version")
    .usage("[command] [options]")
    .helpOption("-h, --help", "show help")
    .enablePositionalOptions()
    .configureHelp({ subcommandTerm: (command) => command.name() })
    .configureOutput({ outputError: (text, write) => write(redactUrls(text)) })
    .exitOverride();
  for (const add of COMMANDS) add(program);
  groupCommands(program);
  for (const command of program.commands) showUsageAfterErrors(command);
  return program.showHelpAfterError("Run `ayes --help` to see the commands.");
}

function showUsageAfterErrors(command: Command): void {
  const path = pathOf(command);
  command.showHelpAfterError(`Usage: ${path} ${command.usage()}\nRun \`${path} --help\` to see its options.`);
  for (const part of command.commands) showUsageAfterErrors(part);
}

function groupCommands(program: Command): void {
  for (const command of program.commands) command.helpGroup(HEADINGS.get(command.name()) ?? "Others:");
  // Help lists groups in the order in which their first command was added.
  (program.commands as Command[]).sort((one, other) => ORDER.indexOf(one.name()) - ORDER.indexOf(other.name()));
}

/** Runs one command and resolves with its exit code: a failure is printed, never as a stack trace. */
export async function runCommand(words: readonly string[]): Promise<number> {
  let code: number = EXIT.done;
  let command = "";
  try {
    const program = createProgram((result) => {
      code = result;
    });
    program.hook("preAction", (_, acting) => {
      command = acting.name();
    });
    await program.parseAsync(withUrlOption(program, words), { from: "user" });
    return code;
  } catch (error) {
    // Its message has been printed. Asking for help or the version is no mistake.
    if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.done : EXIT.usage;
    if (process.env.AYES_DEBUG) throw error;
    const failure = failureOf(error);
    new Printer(viewOf(process.stderr, { json: words.includes("--json") }, "ayes ")).fail(failure);
    return exitCodeOf(failure, command);
  }
}
