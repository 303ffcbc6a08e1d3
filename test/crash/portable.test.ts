/** The folder lock, a kill and the replay of the journal, with nothing that only Linux has. `npm run test:portable` runs this file. */

import { join } from "node:path";
import { until } from "../../cli/terminal/polling.js";
import { open } from "../fixture.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { Child } from "./kill-loop.js";

const PROGRAM = new URL("./portable-program.js", import.meta.url);

t.test("a process holds its folder until it is killed, and the kill loses no commit", async (t) => {
  const data = join(temporaryFolder(t), "data");
  const child = new Child<number>(PROGRAM, [data]);
  t.teardown(() => child.kill());
  await until("the process has committed", () => child.lines.length >= 20);
  await t.rejects(open({ data }), { code: "in-use" }, "another process is refused");
  const { lines, signal } = await child.kill();
  t.equal(signal, "SIGKILL", "the process was still writing");

  await using cluster = await open({ data });
  await t.rejects(open({ data }), { code: "in-use" }, "this process is refused a second time");
  const { value: count } = await cluster.get<number>("left");
  t.ok(count === lines.length || count === lines.length + 1, `${count} commits of ${lines.length} acknowledged ones`);
  for (const replica of ["n1", "n2"]) {
    t.match(await cluster.read(["left", "right"], { replica }), [{ value: count }, { value: count }], replica);
  }
  t.match(await cluster.put("left", 0), { outcome: "committed" }, "no key has stayed locked");
  t.match(await cluster.verify(), { whole: true });
});
