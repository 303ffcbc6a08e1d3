/** Planted bugs in the rules about forgetting and about ids that have run before. Only the named conversation may find each. */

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

export const FORGETTING_MUTANTS: readonly Mutant[] = [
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
  planted("id-both-protocols-end", "actors/participation.js", 'body.kind === "consult" || ', ""),
];
