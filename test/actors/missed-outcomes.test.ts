/** UP2 and UP6: a replica catches up while outcomes are forgotten. */

import { discard } from "../../actors/membership/missed-outcomes.js";
import { type LocalTransactions, Sponsor } from "../../actors/membership/state-transfer.js";
import { Ledger } from "../../actors/outcomes/ledger.js";
import { Participation } from "../../actors/participation.js";
import type { Env } from "../../actors/protocol.js";
import { Positions } from "../../actors/reads/positions.js";
import { answerAsBystander } from "../../actors/three-phase/conclusion.js";
import { member } from "../../actors/three-phase/member.js";
import { participant } from "../../actors/two-phase/variants/ways.js";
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

t.test("a bystander that has prepared one attempt does not rule out another one", async (t) => {
  const group = ["n1", "n2"];
  const about = { coordinator: "n1", attempt: 1, participants: group, membership: { group, fingerprint: 1 }, at: 0 };
  const record = { kind: "prepared" as const, txn: "order-1", writes: [], reads: [], position: 1, ...about };
  const prepared = member.apply(member.blank("order-1", "unseen"), record);
  const [, { messages }] = answerAsBystander(prepared, "n3", 2, { self: "n2", replicas: group } as unknown as Env);
  t.match(messages, [{ target: "n3", body: { kind: "undecided" } }]);
});

t.test("an outcome that the sponsor forgets during its last round still reaches the newcomer", async (t) => {
  const ledger = new Ledger("participant", new Participation({ "2pc": participant, "3pc": member }));
  ledger.replay({ kind: "concluded", txn: "order-1", attempt: 1, outcome: "committed", position: 1 });
  const local = { isQuiet: () => true, ends: () => ledger.ends(), horizon: () => ledger.horizon } as LocalTransactions;
  const env = { scan: () => [], frontier: 1 } as unknown as Env;
  const sponsor = new Sponsor({ node: "n2", since: 1 }, 0);
  sponsor.begin(local, env);
  t.match(sponsor.goOn(local, env), [{ body: { kind: "offer", exact: true } }]);
  ledger.forgetNow(["order-1"], 0);
  const [{ body = {} } = {}] = sponsor.goOn(local, env);
  t.match(body, { kind: "ends", records: [{ txn: "order-1" }], horizon: { other: true } });
});
