/** Machines with a register: the coordinator is killed after the votes, and the participants finish without it. */

import { until } from "../../cli/terminal/polling.js";
import type { Status } from "../../runtime/api/cluster/status.js";
import { connectLink } from "../../runtime/connect-link.js";
import { startParticipant } from "../../runtime/server/replica-server.js";
import { startAyes } from "../cli/ayes.js";
import { defaultDeadlines } from "../fixture.js";
import { EtcdServer, NO_ETCD } from "../servers/etcd-server.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";

/** Longer than this test: the votes never come. */
const NEVER_MS = 600_000;

t.test("its participants agree with it in the end", { skip: NO_ETCD }, async (t) => {
  const folder = temporaryFolder(t);
  const etcd = await EtcdServer.start(1);
  t.teardown(() => etcd.stop());
  const started = ["B", "C"].map((id) => startParticipant({ id, listen: "127.0.0.1:0", data: `${folder}/${id}` }));
  const participants = await Promise.all(started);
  t.teardown(() => Promise.all(participants.map((participant) => participant.close())));
  const places = participants.map(({ url }, index) => `${"BC"[index]}=${new URL(url).host}`).join();

  async function coordinated(...words: string[]) {
    const about = ["--participants", places, "--data", "a", "--port", "0", "--chaos", ...words];
    const server = await startAyes(folder, ["coordinator", "--register", etcd.url("lab"), ...about]);
    const cluster = await defaultDeadlines.connect(server.ready.trim().slice("ready ".length));
    const kill = async () => {
      await server.kill();
      await cluster.close();
    };
    return { cluster, kill };
  }

  async function phases(txn: string): Promise<(string | undefined)[]> {
    const seen = participants.map(async ({ url }, index) => {
      const link = await connectLink(url);
      const { inDoubt }: Status = await link.status().finally(() => link.close());
      return inDoubt.find((doubt) => doubt.txn === txn)?.phases["BC"[index] ?? ""];
    });
    return Promise.all(seen);
  }

  const first = await coordinated("--delay-ms", String(NEVER_MS));
  first.cluster.put("balance", 1, { id: "given-up" }).catch(() => undefined);
  await until("both have promised", async () => (await phases("given-up")).join() === "prepared,prepared");
  await first.kill();
  await until("both have given up", async () => (await phases("given-up")).join() === ",");

  const second = await coordinated();
  t.match(await second.cluster.outcome("given-up"), { outcome: "aborted" }, "it asks the register");
  await second.cluster.crash("c1", { at: "after-decision", txn: "decided", restart: false });
  second.cluster.put("balance", 2, { id: "decided" }).catch(() => undefined);
  await until("c1 is dead", async () => (await second.cluster.status()).nodes[0]?.state !== "up");
  await second.kill();
  await until("both have finished", async () => (await phases("decided")).join() === ",");

  const third = await coordinated();
  t.match(await third.cluster.outcome("decided"), { outcome: "committed" });
  for (const replica of ["B", "C"]) t.match(await third.cluster.get("balance", { replica }), { value: 2 }, replica);
  await third.kill();
});
