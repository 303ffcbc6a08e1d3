/** UP6: what a replica may report to watches after it has discarded a transaction. */

import { Ledger } from "../../actors/ledger.js";
import { discard } from "../../actors/membership/missed-outcomes.js";
import { Participation } from "../../actors/participation.js";
import { Positions } from "../../actors/positions.js";
import type { Env } from "../../actors/protocol.js";
import { member } from "../../actors/three-phase/member.js";
import { participant } from "../../actors/two-phase/ways.js";
import { t } from "../tap.js";

t.test("the history begins after a later commit that the replica had applied before its crash", async (t) => {
  const ledger = new Ledger("participant", new Participation({ "2pc": participant, "3pc": member }));
  const group = ["n1", "n2"];
  const about = { coordinator: "n1", attempt: 1, participants: group, membership: { group, fingerprint: 1 }, at: 0 };
  ledger.replay({ kind: "prepared", txn: "early", writes: [], reads: [], position: 4, ...about });
  const positions = new Positions({ clock: 5, begin: 0, known: { after: 0, upTo: 5 } });
  positions.leave();
  const obsolete = { number: 1, members: ["n1"], leader: "n1" };
  const env = { now: 0, read: () => undefined } as unknown as Env;
  discard({ kind: "undecided", txn: "early", obsolete }, ledger, positions, env);

  // The sponsor sends only the changes after position 5, which do not include the discarded one.
  positions.interrupt();
  positions.learn({ since: 5, upTo: 9, changes: [] });
  positions.close(9);
  positions.resume(10);
  t.equal(positions.begin, 5);
});
