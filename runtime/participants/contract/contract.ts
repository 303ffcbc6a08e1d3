/**
 * The contract of stores that take part in transactions, as tests for any runner. Its rules are in `rules.ts`, which is
 * loaded only when a test runs.
 */

import type { BranchId, CustomParticipant, Finding } from "../../api/participants.js";

/** The function that defines a test: `test` of `node:test` or tap, or `test` or `it` of Vitest, Jest or Mocha. */
export type TestFunction = (name: string, work: () => Promise<void>) => unknown;

/**
 * Tells `participantContract` how to use your participant. The tests read and write entries, each of which has a name and a text.
 * A name consists of at most 40 letters, digits and `-`. If you omit an optional function, the tests that need it are skipped.
 */
export type ParticipantSetup<Handle, Tested = CustomParticipant<Handle>> = {
  /** Opens the participant with new connections, as another process would. `about` has the scope and name that branches will use. */
  open(about: Omit<BranchId, "txn">): Promise<OpenedParticipant<Handle, Tested>>;
  /** Set it to `true` if only one process at a time can open the participant. */
  isExclusive?: boolean;
  /** Creates or replaces an entry inside a transaction. */
  write(handle: Handle, name: string, text: string): Promise<unknown>;
  /** Reads an entry inside a transaction. Resolves with `undefined` if the entry does not exist. */
  read(handle: Handle, name: string): Promise<string | undefined>;
  /** Reads and writes entries outside any transaction. An exclusive participant is open during these calls. */
  outside: {
    write(name: string, text: string): Promise<unknown>;
    read(name: string): Promise<string | undefined>;
  };
  /** Runs an operation that fails inside a transaction, such as an invalid statement. It must reject. */
  fail?(handle: Handle): Promise<unknown>;
  /** Kills the participant's server with SIGKILL and starts it again. An exclusive participant is closed during this call. */
  restart?(): Promise<unknown>;
  /**
   * Starts a process that opens the participant, begins this branch, writes the entry and prepares the branch. Resolves once the
   * branch is prepared. An exclusive participant is closed during this call.
   */
  start?(branch: BranchId, name: string, text: string): Promise<PreparedProcess>;
  /** Calls `check` on a misconfigured participant. Resolves with the findings, and the name of the setting that they must mention. */
  unfit?(): Promise<{ findings: readonly Finding[]; setting: string }>;
  /** The timeout of each test in milliseconds. Default: 60,000. Set your test runner's timeout higher than this. */
  patienceMs?: number;
};

/** What `open` of a `ParticipantSetup` resolves with. */
export type OpenedParticipant<Handle, Tested = CustomParticipant<Handle>> = {
  participant: Tested;
  /** Writes an entry outside any transaction, using the same connection pool as the participant. */
  write?(name: string, text: string): Promise<unknown>;
  /** Closes the participant's connections. */
  close(): Promise<unknown>;
};

/** A process that has prepared a branch and is waiting. `start` of a `ParticipantSetup` resolves with it. */
export type PreparedProcess = {
  /** Sends a signal to the process. */
  kill(signal: "SIGKILL" | "SIGSTOP" | "SIGCONT"): unknown;
  /** Tells the process to call `end("committed")` on its branch, and resolves once it has tried. The process may be paused by SIGSTOP. */
  commit(): Promise<unknown>;
};

type Need = "isShared" | "fail" | "restart" | "start" | "unfit" | "signals";

/** Each rule by its function, with what it says and what it needs. */
const RULES = {
  listsPromises: ["a prepared branch is listed, and its changes are not visible"],
  ownerEnds: ["the owner can commit or roll back a prepared branch"],
  anybodyEnds: ["another process can commit a branch while its owner is alive, and commits are idempotent", "isShared"],
  letsGo: ['a branch stays prepared after `end("unknown")`, and can be resolved later'],
  leavesNothing: ["a branch that was never prepared leaves no changes or locks"],
  neverHalf: ["after a failed statement, a branch votes no or prepares all other changes", "fail"],
  readsOnly: ["any process can resolve a read-only branch"],
  endsQuietly: ["ending a finished or unknown branch does nothing"],
  outlivesProgram: ["a prepared branch survives SIGKILL of its process", "start"],
  outlivesStore: ["a prepared branch survives SIGKILL of the participant's server", "restart"],
  ignoresStopped: [
    "a paused owner does not block a rollback, and cannot commit afterwards",
    "isShared",
    "start",
    "signals",
  ],
  agrees: ["concurrent recoveries reach the same outcome"],
  takesLongNames: ["a participant name of 64 characters works"],
  leavesOthers: ["branches of other scopes are not listed, and `end` affects only the given branch"],
  passesCheck: ["`check` accepts a correct configuration"],
  namesSetting: ["`check` names the setting to change", "unfit"],
  keepsConnection: ["a connection with a prepared branch never returns to the pool"],
  waitsNoLonger: ["a lock wait ends by the deadline"],
} as const satisfies Record<string, readonly [string, ...Need[]]>;

export type Rule = keyof typeof RULES;

/**
 * Defines one test for each rule that a custom participant must follow. Each test uses its own branches and entries, so the tests
 * can run concurrently and the participant may hold other data.
 *
 * @param test Your test runner's `test` or `it` function.
 * @param setup How to open the participant, and how to read and write an entry in it.
 */
export function participantContract<Handle>(test: TestFunction, setup: ParticipantSetup<Handle>): void {
  for (const [rule, [name, ...needs]] of Object.entries(RULES) as [Rule, readonly [string, ...Need[]]][]) {
    const reason = needs.map((need) => lackOf(need, setup)).find((lack) => lack !== undefined);
    if (reason !== undefined) skip(test, name, reason);
    else test(name, async () => (await import("./rules.js")).keep(rule, setup));
  }
}

/** Says why a test cannot have what it needs. */
function lackOf<Handle>(need: Need, setup: ParticipantSetup<Handle>): string | undefined {
  if (need === "isShared") return setup.isExclusive ? "only one process at a time can open the participant" : undefined;
  if (need === "signals") return process.platform === "win32" ? "Windows cannot pause a process; use WSL 2" : undefined;
  return setup[need] === undefined ? `the setup has no \`${need}\`` : undefined;
}

/** TestFunctions without a `skip` report it as passed, and the name tells. */
function skip(test: TestFunction & { skip?: unknown }, name: string, reason: string): void {
  const run = typeof test.skip === "function" ? (test.skip as TestFunction) : test;
  run(`${name} (skipped: ${reason})`, async () => undefined);
}
