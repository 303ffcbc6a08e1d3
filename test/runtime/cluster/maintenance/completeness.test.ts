/** Which replicas of an up-set are behind, told from what their stores say. */

import { behindIn, type UpSet } from "../../../../runtime/cluster/maintenance/completeness.js";
import type { Damage } from "../../../../storage/maintenance/scrub.js";
import { t } from "../../../tap.js";

const NODES = ["n1", "n2", "n3"];
const STOPPED: UpSet = { founders: NODES, running: [], serving: [] };
const WHEN_IT_STARTS = "it will catch up when it starts";

/** `2:n1+n3` is what a store says: the number of its view, and who of it had not failed. */
function looked(said: string, index: number) {
  const node = NODES[index] ?? "";
  if (said === "gone") return { node, found: undefined };
  const [text = "", damaged] = said.split(" ");
  const [number, up = ""] = text.split(":");
  const damages: Damage[] = damaged === undefined ? [] : [{ code: damaged as Damage["code"], message: "" }];
  const upSet = text === "none" ? {} : { upSet: { number: Number(number), up: up.split("+") } };
  return { node, found: { keys: 0, records: 0, digest: [], promised: [], damages, ...upSet } };
}

const behind = (stores: string[], upSet = STOPPED) => Object.fromEntries(behindIn(stores.map(looked), upSet));

t.test("of stores alone", async (t) => {
  t.same(behind(["1:n1+n2+n3", "1:n1+n2+n3", "1:n1+n2+n3"]), {}, "all ended together");
  t.same(behind(["1:n1+n2+n3", "1:n2+n3", "1:n3"]), { n1: WHEN_IT_STARTS, n2: WHEN_IT_STARTS });
  t.same(behind(["1:n1+n2", "2:n2+n3", "2:n2+n3"]), { n1: WHEN_IT_STARTS }, "it was away when the others agreed anew");
  t.same(behind(["none", "none", "none"]), {}, "no up-set was ever agreed on");
  t.same(behind(["none", "2:n2+n3", "2:n2+n3"]), { n1: WHEN_IT_STARTS }, "one that never was a member");
});

t.test("nobody is complete for certain while one that may have failed last cannot be read", async (t) => {
  const waits = "it is waiting for n3";
  t.same(behind(["1:n1+n2+n3", "1:n2+n3", "gone"]), { n1: waits, n2: waits });
  t.same(behind(["1:n1+n2+n3", "1:n2+n3", "1:n2+n3 corrupt-log"]), { n1: waits, n2: waits }, "nor its log");
  t.same(behind(["1:n1+n2+n3", "1:n2+n3", "1:n3 corrupt-data"]), { n1: waits, n2: waits }, "nor all of its data");
  t.same(behind(["1:n1+n2", "1:n2", "gone"]), { n1: WHEN_IT_STARTS }, "it had failed before n2");
});

t.test("of a cluster that runs", async (t) => {
  const stores = ["1:n1+n2+n3", "1:n1+n2+n3", "1:n3"];
  t.same(
    behind(stores, { founders: NODES, running: ["n1", "n3"], serving: ["n3"] }),
    { n1: "it is catching up", n2: WHEN_IT_STARTS },
    "while one serves",
  );
  t.same(behind(stores, { founders: NODES, running: ["n1"], serving: [] }), {
    n1: "it is waiting for n3",
    n2: WHEN_IT_STARTS,
  });
  const late = ["2:n1+n3", "1:n1+n2+n3", "1:n3"];
  t.same(behind(late, { founders: NODES, running: ["n1", "n3"], serving: ["n1", "n3"] }), { n2: WHEN_IT_STARTS });
});
