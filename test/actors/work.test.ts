/** Which kinds of maintenance work exclude each other (MEM7), and which draft a restart puts in place. */

import { isPlacedAtRestart, obstacleTo, type Work } from "../../actors/changes/work.js";
import { t } from "../tap.js";

const CHANGES: Work[] = (["add", "remove", "replace"] as const).map((kind) => ({ kind, node: "n1" }));
const STOPPING: Work[] = (["repair", "compact"] as const).map((kind) => ({ kind, node: "n2" }));

t.test("a change of members runs alongside no work that stops a node", async (t) => {
  for (const change of CHANGES) {
    for (const other of [...CHANGES, ...STOPPING]) {
      t.equal(obstacleTo(change, [other]), other);
      t.equal(obstacleTo(other, [change]), change);
    }
    t.equal(obstacleTo(change, [{ kind: "backup" }, { kind: "verify" }]), undefined);
  }
  t.equal(obstacleTo({ kind: "repair", node: "n1" }, STOPPING), undefined);
});

t.test("a restart places only the complete draft of a member whose storage has been moved aside", async (t) => {
  const draft = { isComplete: true, isMember: true, hasStorage: false };
  t.ok(isPlacedAtRestart(draft));
  for (const other of [{ isComplete: false }, { isMember: false }, { hasStorage: true }])
    t.notOk(isPlacedAtRestart({ ...draft, ...other }), JSON.stringify(other));
});
