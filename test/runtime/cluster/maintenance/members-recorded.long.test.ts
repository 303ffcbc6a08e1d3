/** Members change in an up-set of processes, and under each protocol; a recording of it can be run again. */

import type { Status } from "../../../../runtime/api/cluster/status.js";
import { defaultDeadlines } from "../../../fixture.js";
import { t } from "../../../tap.js";
import { recorded, reportsOf } from "../history/recorded.js";
import { Writers } from "./members.js";

const names = ({ nodes }: Status) => nodes.map(({ id }) => id).join(" ");

t.test("an up-set loses its leader, a dead replica and a disk, and gets new ones", async (t) => {
  const { lines, record } = recorded();
  const cluster = await defaultDeadlines.open({
    temporary: true,
    hosts: "processes",
    membership: "up-set",
    chaos: true,
    record,
  });
  t.teardown(() => cluster.close());
  const writers = new Writers(cluster);
  t.match(await cluster.nodes.add(), { node: "n4" });
  const { leader = "" } = await cluster.status();
  t.match(await cluster.nodes.remove(leader), { node: leader });
  const [next = "", dead = ""] = names(await cluster.status()).split(" ");
  await cluster.nodes.replace(next);
  await cluster.crash(dead, { restart: false });
  t.match(await cluster.nodes.remove(dead), { node: dead });
  await writers.stop();
  const { nodes } = await cluster.status();
  t.equal(nodes.length, 2);
  for (const { id } of nodes) t.same(await writers.wrongAt(id), [], id);
  t.match(await cluster.verify(), { whole: true });
  await cluster.close();
  const left = reportsOf(lines).filter(({ node }) => nodes.some(({ id }) => id === node));
  t.equal(left.length, 2);
  t.equal(new Set(left.map(({ data }) => data)).size, 1, "run again, the members hold the same");
});

t.test("two-phase and three-phase commit go on over a change", async (t) => {
  const { lines, record } = recorded();
  const cluster = await defaultDeadlines.open({ temporary: true, replicas: 2, protocol: "3pc", record });
  t.teardown(() => cluster.close());
  const writers = new Writers(cluster);
  await cluster.put("a", 1, { protocol: "2pc" });
  await cluster.nodes.add();
  await cluster.nodes.replace("n1");
  await cluster.put("a", 2, { protocol: "2pc" });
  await cluster.nodes.remove("n2");
  await writers.stop();
  t.same([...writers.refused], []);
  for (const replica of ["n1", "n3"]) t.same(await writers.wrongAt(replica), [], replica);
  await cluster.close();
  const left = reportsOf(lines).filter(({ node }) => node === "n1" || node === "n3");
  t.equal(new Set(left.map(({ data }) => data)).size, 1);
});
