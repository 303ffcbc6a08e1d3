/** Too much at once is refused at once: by the router as a whole, and when many bytes wait for one node. */

import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import { PATIENCE_MS } from "../../../../cli/terminal/polling.js";
import { asAyesError } from "../../../../runtime/api/errors.js";
import type { Cluster } from "../../../../runtime/client.js";
import { tryOr } from "../../../../runtime/support/thrown-values.js";
import { defaultDeadlines, GENEROUS, open } from "../../../fixture.js";
import { t } from "../../../tap.js";

const cluster = await defaultDeadlines.open({ temporary: true, replicas: 2, hosts: "processes", watchdogMs: 0 });
t.teardown(() => cluster.close());

const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => "answered",
    (error) => asAyesError(error).code,
  );

/** A file that bails out skips its teardowns, and a stopped process would then keep the file's output open. */
async function freeze(own: Pick<Cluster, "status">, node: string): Promise<() => void> {
  const pid = Number(nodeOf(await own.status(), node).pid);
  const thaw = () => void tryOr(false, () => process.kill(pid, "SIGCONT"));
  process.kill(pid, "SIGSTOP");
  process.once("exit", thaw);
  return thaw;
}

t.test("more questions than may be under way", async (t) => {
  await cluster.put("a", 1);
  const asked = Array.from({ length: 10_500 }, () => codeOf(cluster.get("a", { deadlineMs: 60_000 })));
  const written = await cluster.put("a", 2, { deadlineMs: 60_000 });
  t.match(written, { outcome: "aborted", why: { code: "overloaded" } }, "nothing of it will ever happen");
  const codes = await Promise.all(asked);
  const refused = codes.filter((code) => code === "overloaded").length;
  t.ok(refused >= 500 && refused < 510, `${refused}: the cluster itself may ask something too`);
  t.equal(codes.filter((code) => code === "answered").length, codes.length - refused);
  t.match(await cluster.get("a"), { value: 1 });
});

t.test("reads wait for a replica that stalls, and only those beyond the limit in bytes are refused", async (t) => {
  // Each read counts for about 1 MB. 32 MiB are sent, and 64 MiB can wait.
  const keys = Array.from({ length: 1000 }, (_, n) => String(n).padEnd(1000, "k"));
  const read = (times: number, deadlineMs: number) =>
    Promise.all(Array.from({ length: times }, () => codeOf(cluster.read(keys, { replica: "n1", deadlineMs }))));
  // n2 may have answered earlier reads that still fill the backlog of n1. n1 answers this read only after them.
  await cluster.get("a", { replica: "n1", ...GENEROUS });
  const thaw = await freeze(cluster, "n1");
  const hasty = await read(120, 1);
  t.same(new Set(hasty.slice(0, 80)), new Set(["timeout"]));
  t.same(new Set(hasty.slice(100)), new Set(["overloaded"]));
  const patient = read(70, PATIENCE_MS);
  await t.rejects(cluster.get("a", { replica: "n1" }), /n1 has not answered the earlier reads/);
  t.equal(await codeOf(cluster.get("a", GENEROUS)), "answered", "a read that names no replica asks another one");
  thaw();
  const codes = await patient;
  t.same(new Set(codes.slice(0, 60)), new Set(["answered"]), "the reads that have timed out have left nothing behind");
  t.equal(codes.at(-1), "overloaded");
});

t.test("a frozen coordinator stops no plain write, however many other writes have timed out", async (t) => {
  await using own = await open({ temporary: true, replicas: 2, hosts: "processes", watchdogMs: 0 });
  const thaw = await freeze(own, "c1");
  try {
    const led = Array.from({ length: 1100 }, (_, n) => own.put(`led/${n}`, n, { id: `led-${n}`, deadlineMs: 8000 }));
    t.equal((await Promise.all(led)).filter(({ outcome }) => outcome === "committed").length, 0);
    t.match(await own.put("plain", 1), { outcome: "committed" });
  } finally {
    thaw();
  }
});
