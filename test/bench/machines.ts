/** A put on two and three machines beside the same on one: how long it takes one client, and what it costs. Over loopback. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { open } from "../../runtime/client.js";
import { runAyes, startAyes } from "../cli/ayes.js";
import { freePorts } from "../contract/ports.js";
import type { Row } from "./applications.js";
import { median } from "./median.js";

const WARM_UP = 2000;
const PUTS = 1000;
const PARTICIPANTS = ["B", "C"];
const VALUE = "v".repeat(98);

export async function machineRows(rounds: number): Promise<Row[]> {
  const folder = mkdtempSync(join(tmpdir(), "ayes-machines-"));
  await runAyes(folder, ["cert", ...["A", ...PARTICIPANTS].map((id) => `${id}=127.0.0.1`)]);
  const rows: Row[] = [];
  for (const count of [1, 2]) {
    const near = await open({ temporary: true, hosts: "processes", replicas: count, aborts: "return" });
    rows.push(await rowOf(`one machine, ${count} of its processes with data`, near, rounds));
    await near.close();
    const ids = PARTICIPANTS.slice(0, count);
    const ports = await freePorts(count);
    const participants = Object.fromEntries(ids.map((id, index) => [id, `127.0.0.1:${ports[index]}`]));
    const servers = ids.map((id) => {
      const words = ["participant", "--id", id, "--listen", participants[id] ?? ""];
      return startAyes(folder, [...words, "--data", `${count}-${id}`, "--cert", `certs/${id}`]);
    });
    const running = await Promise.all(servers);
    const far = await open({
      data: join(folder, `${count}-A`),
      participants,
      cert: join(folder, "certs/A"),
      aborts: "return",
    });
    rows.push(await rowOf(`a coordinator and ${count} with data, each on a machine`, far, rounds));
    await far.close();
    await Promise.all(running.map(({ stop }) => stop()));
  }
  rmSync(folder, { recursive: true, force: true });
  return rows;
}

async function rowOf(name: string, cluster: ReturningCluster, rounds: number): Promise<Row> {
  let next = 0;
  const put = () => cluster.put(`key/${next++}`, VALUE);
  for (let count = 0; count < WARM_UP; count += 1) await put();
  const before = await costs(cluster);
  const medians: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    const took: number[] = [];
    for (let count = 0; count < PUTS; count += 1) {
      const start = performance.now();
      await put();
      took.push(performance.now() - start);
    }
    medians.push(median(took));
  }
  const after = await costs(cluster);
  const each = (what: "flushes" | "messages") => ((after[what] - before[what]) / (rounds * PUTS)).toFixed(1);
  const of = `ms (p50), ${each("flushes")} flushes, ${each("messages")} messages`;
  return { name, value: median(medians), bound: "", holds: true, of };
}

async function costs(cluster: ReturningCluster): Promise<{ flushes: number; messages: number }> {
  const { nodes } = await cluster.status();
  const sum = (what: "flushes" | "messages") => nodes.reduce((all, { details }) => all + (details?.[what] ?? 0), 0);
  return { flushes: sum("flushes"), messages: sum("messages") };
}
