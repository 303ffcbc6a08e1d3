/** A small flood of each kind: what is answered to whom, that others are served meanwhile, and that nothing is left. */

import { until } from "../../../../cli/terminal/polling.js";
import { serve } from "../../../fixture.js";
import { t } from "../../../tap.js";
import { linked } from "../../engines/remote/link-session.js";
import { Flood, KINDS, type Kind } from "./flood.js";
import { HttpSession } from "./http-session.js";

const http = await HttpSession.start();
const serving = await serve(http.cluster, { port: 0, chaos: false, patienceMs: 3000, limits: { connections: 350 } });
t.teardown(() => serving.close());
/** More than there is room for, of those that cost little. */
const CONNECTIONS: Record<Kind, number> = {
  "idle connections": 400,
  "slow heads": 200,
  "endless bodies": 200,
  "large bodies": 4,
};
/** What each of them is told in the end. */
const TOLD: Partial<Record<Kind, string>> = { "slow heads": "408", "endless bodies": "408", "large bodies": "408" };

for (const kind of KINDS) {
  t.test(kind, async (t) => {
    const link = await linked(t, serving.url);
    const flood = new Flood(kind, serving.port);
    await flood.begin(CONNECTIONS[kind]);
    for (let index = 0; index < 20; index += 1) {
      t.match(await link.put("others", index), { outcome: "committed" });
      t.match(await link.get("others"), { value: index });
    }
    const { answers } = flood.account();
    const told = TOLD[kind];
    if (told === undefined) {
      t.equal(answers["200"], 349, "as many as there is room for beside the link");
      t.equal(answers["503"], 51, "the others are told so");
    } else {
      await until("all are told", () => answers[told] === CONNECTIONS[kind]);
      t.same(Object.keys(answers), [told]);
    }
    flood.end();
    const headers = { connection: "close" };
    await until("there is room again", async () => (await http.send("/", { headers }, serving.port)).status === 200);
    t.equal(flood.account().open, 0, "nothing is left");
    await link.close();
    t.equal((await http.cluster.get("flood")).value, undefined);
  });
}
