/** What programs have last seen in their stores, for the list of doubts. */

import { StoreReports } from "../../../../runtime/participants/recovery/reports.js";
import { t } from "../../../tap.js";

t.test(
  "promises to others are shown for as long as a program looks, those to the cluster until one has looked",
  (t) => {
    let now = 0;
    t.intercept(performance, "now", { value: () => now });
    const reports = new StoreReports();
    const branch = { scope: "other", txn: "01JYYYYYYYYYYYYYYYYYYYYYYY", store: "stock", since: 0 };
    const recovered = { committed: 0, aborted: 0 };
    reports.take([{ store: "stock", promised: [branch], strange: [branch], recovered }]);
    now = 59_000;
    t.match(reports.all, [{ promised: [branch], strange: [branch], isGone: false }]);
    now = 61_000;
    t.same(reports.all, [{ store: "stock", promised: [branch], recovered, isGone: true, awaited: 0 }]);
    reports.take([{ store: "warehouse", promised: [], renamed: [branch], recovered }]);
    t.match(reports.all, [{ store: "stock", promised: [] }, { store: "warehouse" }], "it has another name");
    t.end();
  },
);
