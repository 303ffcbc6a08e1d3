/** Certificates and their authority are replaced in running processes, and an expired certificate is named as the cause. */

import { appendFileSync, copyFileSync, cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { certifyAll, renewAll } from "../../cli/commands/cert/certificate-folder.js";
import { machinesIn } from "../../cli/commands/cert/machine.js";
import { nodeOf } from "../../cli/prove/torture/nodes.js";
import { credentialsFor } from "../../cli/terminal/credentials.js";
import { until } from "../../cli/terminal/polling.js";
import type { LogEntry } from "../../runtime/api/log.js";
import { connectLink } from "../../runtime/connect-link.js";
import { startParticipant } from "../../runtime/server/replica-server.js";
import { open, serve } from "../fixture.js";
import { FaultProxy } from "../servers/fault-proxy.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";

const NAMES = ["A", "B", "C"];
const machines = (...names: string[]) => machinesIn(names.map((name) => `${name}=127.0.0.1`));
const issued = join(temporaryFolder(t), "certs");
certifyAll(issued, machines(...NAMES));

/** All connections lead through proxies, so that the test can make every machine shake hands again. */
async function clusterIn(t: Test, prepare?: (certs: string) => void) {
  const folder = temporaryFolder(t);
  const certs = join(folder, "certs");
  cpSync(issued, certs, { recursive: true });
  const logs: Record<string, LogEntry[]> = { A: [], B: [], C: [] };
  const optionsOf = (id: string) => ({
    data: join(folder, id),
    cert: join(certs, id),
    log: (entry: LogEntry) => void logs[id]?.push(entry),
  });
  const start = async (id: string) => {
    const participant = await startParticipant({ id, listen: "127.0.0.1:0", ...optionsOf(id) });
    t.teardown(participant.close);
    return { ...participant, port: Number(new URL(participant.url).port) };
  };
  const [b, c] = await Promise.all([start("B"), start("C")]);
  const [toB, toC] = await Promise.all([FaultProxy.to(b.port), FaultProxy.to(c.port)]);
  t.teardown(() => Promise.all([toB.close(), toC.close()]));
  prepare?.(certs);
  const cluster = await open({
    participants: { B: new URL(toB.url).host, C: new URL(toC.url).host },
    ...optionsOf("A"),
  });
  t.teardown(() => cluster.close());
  const count = (id: string, event: string) => logs[id]?.filter((entry) => entry.event === event).length ?? 0;
  /** Changes files, and waits until each of these machines has logged the event once more. */
  const logged = async (event: string, ids: string[], change: (id: string) => void) => {
    const before = ids.map((id) => count(id, event));
    for (const id of ids) change(id);
    await until(event, () => ids.every((id, index) => count(id, event) > (before[index] ?? 0)));
  };
  const cut = () => void [toB.cut(), toC.cut()];
  const commits = () => until("a write commits", async () => (await cluster.put("a", 1)).outcome === "committed");
  const reconnect = async () => {
    await logged("coordinator-connected", ["B", "C"], (id) => id === "B" && cut());
    await commits();
  };
  const restartC = async () => {
    await c.close();
    toC.target = (await start("C")).port;
  };
  return { folder, certs, cluster, logs, toC, count, logged, cut, commits, reconnect, restartC };
}

t.test("a lost authority is replaced, and new connections work after each file on each machine", async (t) => {
  const { folder, certs, logs, toC, logged, reconnect } = await clusterIn(t);
  process.env.AYES_CERT = join(certs, "A");
  const url = toC.url.replace("http:", "https:");
  const command = await connectLink(url, credentialsFor(url));
  t.teardown(() => command.close());
  rmSync(join(certs, "authority"), { recursive: true });
  const fresh = join(folder, "new");
  certifyAll(fresh, machines(...NAMES));
  const copy = (id: string, file: string) => copyFileSync(join(fresh, id, file), join(certs, id, file));
  const authority = readFileSync(join(fresh, "A", "ca.pem"), "utf8");
  const steps: [event: string, ids: string[], change: (id: string) => void][] = [
    ["certificate-unusable", NAMES, (id) => appendFileSync(join(certs, id, "ca.pem"), authority.slice(0, 500))],
    ["certificate-replaced", NAMES, (id) => appendFileSync(join(certs, id, "ca.pem"), authority.slice(500))],
    ["certificate-unusable", NAMES, (id) => copy(id, "cert.pem")],
    ["certificate-replaced", ["B"], (id) => copy(id, "key.pem")],
    ["certificate-replaced", ["A", "C"], (id) => copy(id, "key.pem")],
    ["certificate-unusable", NAMES, (id) => writeFileSync(join(certs, id, "ca.pem"), "")],
    ["certificate-replaced", NAMES, (id) => copy(id, "ca.pem")],
  ];
  for (const step of steps) {
    await logged(...step);
    await reconnect();
  }
  await until("the command has reconnected", async () => {
    const status = await command.status().catch(() => undefined);
    return status !== undefined && nodeOf(status, "B").state === "up";
  });
  const complaints = Object.values(logs).flatMap((log) => log.filter(({ says }) => /authority of every/.test(says)));
  t.same(complaints, []);
});

t.test("a coordinator warns, names its own expired certificate, and recovers when it is renewed", async (t) => {
  const { certs, cluster, logs, count, cut, commits } = await clusterIn(t, (certs) =>
    renewAll(certs, machines("A"), 600_000),
  );
  const warnings = logs.A?.filter(({ event }) => event === "certificate-expires");
  t.match(warnings, [{ level: "warn", name: "A", says: /ayes cert --renew/ }]);
  t.match(await cluster.metrics(), /^ayes_expiry_timestamp_seconds\{is="certificate",name="A"\} \d+$/m);
  // After a stall, the certificate may have expired before the coordinator could load it.
  await until("a short-lived certificate is in use", async () => {
    renewAll(certs, machines("A"), 3000);
    await sleep(1200);
    return count("A", "certificate-replaced") > 0;
  });
  await sleep(3000);
  cut();
  await until("it is named", async () => /expired/.test(nodeOf(await cluster.status(), "C").reason ?? ""));
  const named = { reason: /the certificate of A has expired$/, next: /^renew the certificate of A/ };
  t.match(nodeOf(await cluster.status(), "C"), named);
  renewAll(certs, machines("A"));
  await commits();
  t.match(nodeOf(await cluster.status(), "C"), { state: "up", next: undefined });
});

t.test("an expired renewal is ignored, and a participant that restarts with it is named", async (t) => {
  const { certs, cluster, count, logged, reconnect, restartC, commits } = await clusterIn(t);
  await logged("certificate-unusable", ["C"], (id) => renewAll(certs, machines(id), -5000));
  await reconnect();
  await restartC();
  await until("it is named", async () => /expired/.test(nodeOf(await cluster.status(), "C").reason ?? ""));
  const named = { reason: /the certificate of C has expired$/, next: /^renew the certificate of C/ };
  t.match(nodeOf(await cluster.status(), "C"), named);
  await until("the others log it", () => count("C", "certificate-expired") * count("B", "neighbour-refuses") > 0);
  renewAll(certs, machines("C"));
  await commits();

  const server = await serve(cluster);
  t.teardown(() => server.close());
  const metrics = await (await fetch(`${server.url}/metrics`)).text();
  t.match(metrics.match(/^.*ayes_expiry_timestamp_seconds.*$/gm), [/HELP/, /TYPE/, /"certificate"/, /"authority"/]);
});
