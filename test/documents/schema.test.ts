/** The SQL on the page about the schema runs, and the page names the tables and columns that exist. */

import { startDatabases } from "../runtime/addons/databases/postgres/layout/databases.js";
import { NO_POSTGRES } from "../servers/postgres-server.js";
import { t } from "../tap.js";
import { textOf } from "./pages.js";

const PAGE = textOf("docs/operations/schema.md");

t.test("the page about the schema", { skip: NO_POSTGRES }, async (t) => {
  const db = await (await startDatabases(t))(t);
  const mails = (await db.join("ayes")).queue("mails");
  const [reading = "", sending = ""] = [...PAGE.matchAll(/^```sql\n(.*?)^```/gms)].map(([, text]) => text);
  await db.query(sending);
  t.match(await mails.get("order-8"), { data: { order: 8 }, priority: 1, group: "customer-3", state: "waiting" });
  t.capture(process, "emitWarning");
  await mails.drain((job) => job.fail("bad address"));
  t.match(await db.query(reading), [{ attempt: 1, data: { order: 7 }, error: /bad address/, failed_at: Date }]);

  await mails.send("a\0b");
  await mails.drain((job) => job.fail("a\0b"));
  t.match(await db.query(reading), [{ data: "a\0b" }, { data: { order: 7 } }], "a job with a NUL");

  const unnamed = (await db.tablesIn("ayes")).filter((table) => !PAGE.includes(`\`${table}\``));
  t.same(unnamed, []);
  const section = PAGE.slice(PAGE.indexOf("## Read jobs with SQL"), PAGE.indexOf("## Send a job from SQL"));
  const columns = [...section.matchAll(/^\| (`.*?`) \|/gm)].map(([, names = ""]) => names.replaceAll("`", ""));
  await t.resolves(db.query(`select ${columns.join(", ")} from ayes.ayes_jobs`));
});
