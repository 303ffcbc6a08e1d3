/** Planted bugs in the rules about forgetting and about ids that have run before. Only the named test may find each. */

import type { Mutant } from "./mutants.js";

const RETENTION = "actors/outcomes/retention.js";
const SEARCH = "actors/outcomes/search.js";
const PROTOCOL = "actors/protocol.js";

function planted(conversation: string, file: string, find: string, put: string): Mutant {
  const only = `${conversation}.txt`;
  return {
    name: `forgetting: against ${only}`,
    test: "test/golden/golden.test.js",
    only,
    patches: [{ file, find, put }],
  };
}

function explored(name: string, only: string, file: string, find: string, put: string): Mutant {
  const test = "test/cli/prove/exploration/requests.long.test.js";
  return { name: `forgetting, explored: ${name}`, test, only, patches: [{ file, find, put }] };
}

const DEFAULT = "the default commit with a node that forgets";

export const FORGETTING_MUTANTS: readonly Mutant[] = [
  explored("a horizon passes a transaction in doubt", DEFAULT, RETENTION, "(ended, upTo, kept)", "(ended, upTo)"),
  explored("an expired id is logged as aborted", DEFAULT, PROTOCOL, 'why?.code === "expired" || ', ""),
  explored("a short history is taken for an abort", DEFAULT, SEARCH, "position > 0 || begin < from", "true"),
  explored(
    "a reused id is logged as aborted",
    "one id under both protocols",
    PROTOCOL,
    ' || why?.code === "id-reused"',
    "",
  ),
  explored(
    "three-phase commit does not search",
    "three-phase commit with nodes",
    SEARCH,
    'free.protocol === "2pc" && free.way',
    "free.way",
  ),
  planted(
    "id-a-coordinator-knows-it-under-both-protocols",
    "actors/outcomes/ledger.js",
    "if (env && isForgotten(txn, env))",
    "if (other && env && isForgotten(txn, env))",
  ),
  planted("forget-a-commit-in-doubt-outlasts-the-horizon", RETENTION, "(ended, upTo, kept)", "(ended, upTo)"),
  planted("forget-an-abort-in-doubt-is-kept", RETENTION, " && !kept.has(txn)", ""),
  planted("forget-a-late-prepare-is-refused", RETENTION, " || upTo > ledger.horizon.ordered", ""),
  planted("forget-3pc-only-the-coordinator-knows", RETENTION, "hasData && role", "role"),
  planted("forget-3pc-a-replica-finds-the-commit", SEARCH, 'free.protocol === "2pc" && free.way', "free.way"),
  planted("forget-the-history-has-the-commit", SEARCH, "change?.position ?? 0", "0"),
  planted("forget-a-key-shows-the-commit", SEARCH, "position > 0 || begin < from", "true"),
  planted("forget-a-key-shows-the-abort", SEARCH, "version === undefined && !isOpen", "!isOpen"),
  planted("id-an-expired-id-is-no-abort", PROTOCOL, 'why?.code === "expired" || ', ""),
  planted("id-a-reused-id-is-no-abort", PROTOCOL, ' || why?.code === "id-reused"', ""),
  planted("3pc-a-no-for-a-settled-id-is-on-disk", "actors/three-phase/participant.js", "why), rests }", "why) }"),
  planted("up-set-a-forgotten-first-view-has-aborted", "actors/membership/missed-outcomes.js", "!env.isUpSet", "true"),
  planted(
    "up-set-a-newcomer-discards-a-forgotten-admission",
    "actors/membership/missed-outcomes.js",
    "!ledger.isOpen(txn)",
    'state.duty.is !== "recovering"',
  ),
  planted("id-both-protocols-end", "actors/participation.js", 'body.kind === "consult" || ', ""),
];
