/** Each failure of a replica in each kind of host, under load: it is named everywhere, and the advised command ends it. */

import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, renameSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { nodeOf } from "../../../cli/prove/torture/nodes.js";
import { until } from "../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { readShape } from "../../../runtime/cluster/data-folder/cluster-file.js";
import { runAyes, startAyes } from "../../cli/ayes.js";
import { pageAfter } from "../../cli/diagram/first-page.js";
import { silentUrl } from "../../contract/ports.js";
import { connect } from "../../fixture.js";
import { afflict, compileFaultyDisk } from "../../runtime/nodes/faulty-disk.js";
import { gateSample, sample } from "../../sample.js";
import { fillUp, noDisk, smallDisk } from "../../small-disk.js";
import { temporaryFolder } from "../../storage/folder.js";
import { contains, type Test, t } from "../../tap.js";
import { Ledger, violationsOf } from "./ledger.js";

const HOSTS = ["thread", "process", "link", "machine"] as const;
type Host = (typeof HOSTS)[number];
const FOR_EVER_MS = 2_000_000;

const root = temporaryFolder(t);
const faulty = compileFaultyDisk(root);
const skip = typeof faulty === "string" ? faulty : noDisk(smallDisk(t, 1));
const environment = typeof faulty === "string" ? {} : { LD_PRELOAD: faulty.library };

/** A server with three replicas. The replica n2 has a small disk of its own, unless it can do without. */
async function deploy(t: Test, host: Host, needsDisk: boolean) {
  const folder = temporaryFolder(t);
  const data = join(folder, "data");
  const disk = smallDisk(t, 100) ?? "";
  const start = async (...words: string[]) => {
    const server = await startAyes(folder, words, environment);
    t.teardown(server.kill);
    return { ...server, url: server.ready.trim().replace("ready ", "") };
  };
  const participant = async (id: string, own: string, url?: string) =>
    start("participant", "--id", id, "--listen", new URL(url ?? (await silentUrl())).host, "--data", own);
  const common = ["--data", data, "--port", "0", "--chaos", "--log-format", "json"];
  const site = { host, folder, data, disk, participant };
  if (host === "machine") {
    const all = await Promise.all(
      ["n1", "n2", "n3"].map((id) => participant(id, join(id === "n2" ? disk : folder, id))),
    );
    const list = all.map(({ url }, index) => `n${index + 1}=${url}`).join();
    return { ...site, machine: all[1], server: await start("coordinator", "--participants", list, ...common) };
  }
  mkdirSync(data);
  readShape(data, {});
  const own = join(data, "nodes", "n2");
  for (const path of [join(data, "nodes"), join(disk, "n2")]) mkdirSync(path);
  if (host === "link") symlinkSync(join(disk, "n2"), own);
  else if (needsDisk) {
    mkdirSync(own);
    execFileSync("mount", ["--bind", join(disk, "n2"), own]);
    t.teardown(() => spawnSync("umount", ["-l", own]));
  }
  const server = await start(
    "up",
    "--hosts",
    host === "process" ? "processes" : "threads",
    "--watchdog-ms=0",
    ...common,
  );
  return { ...site, machine: undefined, server };
}

type Site = Awaited<ReturnType<typeof deploy>>;
type Failure = { name: string; reason: RegExp; strike(site: Site, cluster: ReturningCluster): Promise<unknown> };

const FAILURES: Failure[] = [
  {
    name: "hung",
    reason: /has not answered|flushing to disk|sent nothing|timed out/,
    strike: async ({ host, data, machine }, cluster) => {
      if (host === "thread" || host === "link") return afflict(data, "n2", FOR_EVER_MS);
      return process.kill(machine?.pid ?? Number(nodeOf(await cluster.status(), "n2").pid), "SIGSTOP");
    },
  },
  {
    name: "without its disk",
    reason: /does not contain the storage|is a link to .* missing|has lost its data/,
    strike: async ({ host, folder, data, disk, machine, participant }, cluster) => {
      await (machine ? machine.kill() : cluster.crash("n2", { restart: false }));
      if (machine) return participant("n2", join(folder, "empty"), machine.url);
      const own = host === "link" ? join(disk, "n2") : join(data, "nodes", "n2");
      renameSync(own, `${own}.lost`);
      return cluster.restart("n2").catch(() => undefined);
    },
  },
  { name: "full", reason: /its disk is (almost )?full/, strike: async ({ disk }) => fillUp(disk) },
  {
    name: "dead",
    reason: /EIO|Input\/output|cannot be reached/i,
    strike: async ({ data, machine }) => (machine ? machine.kill() : afflict(data, "n2", "refuse")),
  },
];

/** The advice of the status. Its first command is the one to run. */
async function diagnosisAt(cluster: ReturningCluster, reason: RegExp): Promise<string> {
  let command: string | undefined;
  await until("the status names the cause", async () => {
    const node = nodeOf(await cluster.status(), "n2");
    command = /`ayes ([^`]+)`/.exec(node.next ?? "")?.[1];
    return command !== undefined && reason.test(node.reason ?? "");
  });
  return command ?? "";
}

// The cases mostly wait. Outside the gate, each seed has every host and every failure once.
t.jobs = 2;
for (const [first, host] of gateSample([...HOSTS.entries()], { stride: 3 })) {
  for (const { name, reason, strike } of sample(FAILURES, { stride: FAILURES.length, first })) {
    t.test(`${host}: ${name}`, { skip }, async (t) => {
      const site = await deploy(t, host, name === "full");
      const ayes = (line: string) => runAyes(site.folder, line.split(" "), { AYES_URL: site.server.url });
      const cluster = await connect(site.server.url);
      t.teardown(() => cluster.close());
      const ledger = new Ledger(cluster);
      await until("the clients write", () => ledger.committed >= 20);
      await strike(site, cluster);
      const command = await diagnosisAt(cluster, reason);
      const large = "x".repeat(1_000_000);
      t.not((await cluster.put("large", large, { deadlineMs: 500, retry: false })).outcome, "committed");

      const names = (text: string) =>
        text.split("\n").some((line) => reason.test(line) && line.includes(`ayes ${command}`));
      await until("the log names it", () => names(site.server.log()));
      await until("the status in a pipe names it", async () => names((await ayes("status")).out));
      await until("the first page names it", async () => {
        const status = await cluster.status();
        return (await pageAfter(status, status, (txn) => cluster.tracing.trace(txn))).headlines.some(names);
      });
      await until("the doctor names it", async () => names((await ayes(`doctor ${site.data} --port 0`)).out));

      const beganAt = performance.now();
      t.match(await ayes(command), { code: 0, out: contains("n2") });
      t.match(await cluster.put("large", large), { outcome: "committed" });
      t.comment(
        `${host}, ${name}: ${((performance.now() - beganAt) / 1000).toFixed(1)} s from "${command}" to a commit`,
      );
      const { committed } = ledger;
      await until("the clients write again", () => ledger.committed >= committed + 20);
      await ledger.stop();
      t.same([...ledger.staleReads, ...(await violationsOf(cluster, ledger.told))], []);
    });
  }
}
