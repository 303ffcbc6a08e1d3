/** The function that chooses a variant agrees with the table in the manual, for every combination of facts. */

import { existsSync, readFileSync } from "node:fs";
import { type ClusterFacts, type TransactionFacts, variantOf } from "../../../../runtime/cluster/commit/variant.js";
import { t } from "../../../tap.js";

type Facts = TransactionFacts & ClusterFacts;

const ROOT = new URL("../../../../../", import.meta.url);
const PLAIN: Facts = {
  ...{ protocol: "2pc", namesProtocol: false, hasDecidingDatabase: false, hasNewId: true, isContested: false },
  ...{ replicas: 3, hasDecisionLog: false, isStepped: false, isObserved: false },
  ...{ areReplicasReady: true, retainsOutcomes: true },
};
/** What each condition of the table changes of a plain write on a plain cluster. */
const CONDITIONS: Record<string, Partial<Facts>> = {
  "a database that cannot prepare takes part": { hasDecidingDatabase: true },
  "the protocol is `3pc`": { protocol: "3pc" },
  "the cluster has `--register`": { hasDecisionLog: true },
  'the write names `protocol: "2pc"`': { namesProtocol: true },
  "you step through transactions, or have set a crash point": { isStepped: true },
  "the cluster has one replica": { replicas: 1 },
  "a fault is injected, or a recording is in progress": { isObserved: true },
  "the write has your own `id`, or is sent again": { hasNewId: false },
  "other transactions keep losing one of its keys": { isContested: true },
  "a replica is down, silent or on another machine": { areReplicasReady: false },
  "the nodes retain fewer than 1,000 outcomes": { retainsOutcomes: false },
  "no other row applies": {},
};

const manual = readFileSync(new URL("docs/architecture.md", ROOT), "utf8");
const table = manual.slice(manual.indexOf("| Used when"));
const rows = [...table.matchAll(/^\| (.+?) \|.+\| `([a-z-]+)\.ts` \|$/gm)].map(([, when = "", variant = ""]) => ({
  when,
  variant,
}));

t.test("the table has a row for every fact, and names files that exist", async (t) => {
  t.same(
    rows.map(({ when }) => when),
    Object.keys(CONDITIONS),
  );
  t.same(Object.values(CONDITIONS).flatMap(Object.keys).sort(), Object.keys(PLAIN).sort());
  const missing = rows.filter(({ variant }) => !existsSync(new URL(`runtime/cluster/commit/${variant}.ts`, ROOT)));
  t.same(missing, []);
});

for (const [place, { when, variant }] of rows.entries()) {
  t.test(`${when}: ${variant}, whichever later rows apply too`, async (t) => {
    let cases: Facts[] = [{ ...PLAIN, ...CONDITIONS[when] }];
    for (const later of rows.slice(place + 1))
      cases = cases.flatMap((facts) => [facts, { ...facts, ...CONDITIONS[later.when] }]);
    t.same([...new Set(cases.map((facts) => variantOf(facts, facts)))], [variant]);
  });
}
