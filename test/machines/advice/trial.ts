/** Plays one story on real processes, lets the operator follow the advice, and checks that no acknowledged write is lost. */

import { join } from "node:path";
import { until } from "../../../cli/terminal/polling.js";
import type { Status } from "../../../runtime/api/cluster/status.js";
import { messageOf } from "../../../runtime/support/thrown-values.js";
import { freePorts } from "../../contract/ports.js";
import { connect, open } from "../../fixture.js";
import { Application, missingIn } from "./application.js";
import { Operator, type Salvage } from "./operator.js";
import { Processes } from "./processes.js";
import { COORDINATOR, type Failure, leavesNoData, lostDisks, mayBeLost, type Story } from "./stories.js";

/** The operator's commands, and what went wrong. */
export type Verdict = { commands: string[]; violation?: string };

export async function play(story: Story, folder: string): Promise<Verdict> {
  const processes = new Processes(folder, story.participants, await freePorts(4));
  const machines = [COORDINATOR, ...story.participants];
  let application: Application | undefined;
  let commands: string[] = [];
  try {
    await Promise.all(machines.map((name) => processes.start(name)));
    const cluster = await connect(processes.url);
    application = new Application(cluster, (await cluster.changes()).position);
    await application.commit();
    const beforeSnapshots = [...application.acknowledged];
    if (leavesNoData(story)) await processes.run("backup latest.ayes");
    await prepare(story, processes, application);
    await application.rush();
    await strike(story, processes);
    const operator = new Operator(processes, application, story.removes === true);
    commands = operator.commands;
    const salvage = await operator.recover();
    const hasWholeReplica = processes.members.some((name) => !lostDisks(story).includes(name));
    const kept = hasWholeReplica ? application.acknowledged : beforeSnapshots;
    if (salvage && !mayBeLost(story, processes.members)) throw new Error("the advice has given up too early");
    await (salvage ? checkSalvage(salvage, processes, kept) : checkReplicas(processes, application));
    if (!salvage) await checkRestart(processes, application);
    return { commands };
  } catch (error) {
    const logs = machines.map((name) => `the log of ${name} ends with: ${processes.log(name).slice(-1200)}`);
    return { commands, violation: [messageOf(error), ...logs].join("\n") };
  } finally {
    await processes.close();
    await application?.close();
  }
}

/** Each snapshot lacks a commit that all other machines have on disk, so the restored disk is within the stated limits. */
async function prepare(story: Story, processes: Processes, application: Application): Promise<void> {
  const struck = (wanted: Failure["kind"]): string[] =>
    story.failures.filter(({ kind }) => kind === wanted).map(({ machine }) => machine);
  for (const name of struck("restored from an earlier run")) {
    await processes.stop(name, "SIGTERM");
    await processes.snapshot(name);
    await processes.start(name);
    await application.commit();
  }
  await relive(story, processes, application);
  for (const name of struck("restored from this run")) await processes.snapshot(name);
  await application.commit();
}

async function relive({ past }: Story, processes: Processes, application: Application): Promise<void> {
  if (!past) return;
  const { kind, machine } = past;
  if (kind === "removed" || kind === "added again") await application.cluster.nodes.remove(machine);
  await processes.loseDisk(machine);
  if (kind === "removed") processes.members = processes.members.filter((name) => name !== machine);
  else await processes.start(machine, ...(kind === "rebuilt" ? ["--rebuild"] : []));
  if (kind === "added again") await application.cluster.nodes.add(machine, { at: processes.address(machine) });
  await new Operator(processes, application, false).recover();
}

/** A machine with another disk boots, and its service starts by itself. A killed process stays down. */
async function strike(story: Story, processes: Processes): Promise<void> {
  const { restarted, failures, isCoordinatorLate } = story;
  if (restarted) await restartTwice(restarted, processes);
  const fail = ({ machine, kind }: Failure): Promise<void> => {
    if (kind === "hung") return processes.hang(machine);
    return kind === "killed" ? processes.stop(machine) : processes.loseDisk(machine, kind !== "emptied");
  };
  await Promise.all(failures.map(fail));
  const booting = lostDisks(story);
  const isDelayed = isCoordinatorLate && processes.state(COORDINATOR) === "running";
  if (isDelayed) await processes.hang(COORDINATOR);
  await Promise.all(booting.filter((name) => name !== COORDINATOR).map((name) => processes.start(name)));
  if (isDelayed) {
    // One restored disk of the current members is certain to be found by the other participants.
    const [{ machine = "", kind = "" } = {}, second] = failures;
    if (kind === "restored from this run" && !second)
      await until(`${machine} is found stale`, () => processes.log(machine).includes("stale-store"));
    processes.resume(COORDINATOR);
  }
  if (booting.includes(COORDINATOR)) await processes.start(COORDINATOR);
}

async function restartTwice(name: string, processes: Processes): Promise<void> {
  await processes.stop(COORDINATOR, "SIGTERM");
  for (let restarts = 0; restarts < 2; restarts += 1) {
    await processes.start(name);
    const isReady = async (): Promise<boolean> => (await fetch(`http://${processes.address(name)}/readyz`)).ok;
    await until(`${name} has reached the other participants`, isReady);
  }
}

async function checkReplicas(processes: Processes, application: Application): Promise<void> {
  // A repaired participant can vote before its neighbours have connected, and stop voting afterwards.
  for (const name of processes.members) {
    const url = `http://${processes.address(name)}/v1/status`;
    const seesAll = async (): Promise<boolean> =>
      ((await (await fetch(url)).json()) as Status).nodes.every(({ state }) => state === "up");
    await until(`${name} serves, and is connected to all nodes`, seesAll);
  }
  await application.commit();
  await application.finish();
  for (const name of processes.members) {
    const missing = await missingIn(application.cluster, application.acknowledged, name);
    if (missing.length > 0) throw new Error(`${name} has lost the acknowledged writes ${missing}`);
  }
}

/** A repair must leave folders that start with the usual commands, perhaps weeks later. */
async function checkRestart(processes: Processes, application: Application): Promise<void> {
  const machines = [COORDINATOR, ...processes.members];
  await Promise.all(machines.map((name) => processes.stop(name, "SIGTERM")));
  await Promise.all(machines.map((name) => processes.start(name)));
  const refused = machines.filter((name) => processes.state(name) !== "running");
  if (refused.length > 0) throw new Error(`${refused} does not start again`);
  await until("a write commits after the restart", () => application.write());
  const missing = await missingIn(application.cluster, application.acknowledged);
  if (missing.length > 0) throw new Error(`the restart has lost the acknowledged writes ${missing}`);
}

/** Of the writes that a disk has `kept`, the saved data may lack only as many as the command has reported as undecided. */
async function checkSalvage(salvage: Salvage, processes: Processes, kept: readonly number[]): Promise<void> {
  await processes.close();
  await processes.run(`restore ${salvage.file} saved`);
  const saved = await open({ data: join(processes.folder, "saved") });
  const lost = await missingIn(saved, kept).finally(() => saved.close());
  if (lost.length > salvage.undecided) throw new Error(`the saved data lacks the acknowledged writes ${lost}`);
}
