/** Opens a cluster: finds or makes its folder, locks it, and cleans up when that fails. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { isAbsolute, join, resolve as resolvePath } from "node:path";
import type { OpenOptions } from "../api/cluster/open-options.js";
import type { Shape } from "../api/cluster/shape.js";
import { AyesError, asAyesError } from "../api/errors.js";
import { ANSWER_MS } from "../nodes/control.js";
import type { RegisterPlace } from "../nodes/node-spec.js";
import { makeSocketFolder, removeSocketFolder } from "../nodes/transport/socket.js";
import { hasWorkingFolder } from "../support/child-programs.js";
import { onExit } from "../support/on-exit.js";
import { TEMPORARY_VARIABLE } from "../support/system-advice.js";
import { messageOf } from "../support/thrown-values.js";
import { checkMs } from "../validation/numbers.js";
import type { Addons } from "./addons.js";
import {
  checkRegister,
  checkShapeOptions,
  makeFolder,
  readShape,
  requireCurrent,
  withVersion,
} from "./data-folder/cluster-file.js";
import { requireLocalDisk, warnOf } from "./data-folder/folder-warnings.js";
import { lockFolder, trustCopy } from "./data-folder/lock-file.js";
import { migrateFolder } from "./data-folder/migrations.js";
import { orDiskFull } from "./data-folder/room-for-copy.js";
import { requireRoomForUpgrade } from "./data-folder/room-for-upgrade.js";
import { storedSpecsOf } from "./data-folder/specs.js";
import { EmbeddedEngine } from "./engine.js";
import { checkParticipants, distanceOf, followCertificates, requireSafe } from "./machines/options.js";
import { adoptCluster, isCoordinatorLost, usedShape, withRebuildAdvice } from "./machines/rebuild.js";
import { prepareRegister, registerPlace } from "./machines/register-setup.js";
import { requireMounted, requireOneMoment } from "./maintenance/folder-checks.js";
import { requireOwnStorage } from "./maintenance/location.js";

export async function openCluster(options: OpenOptions, addons: Addons): Promise<EmbeddedEngine> {
  if (options.temporary) return openFolder(options, addons, options.rebuild === true);
  const folder = dataFolder(options.data);
  if (!options.rebuild) {
    return openFolder(options, addons).catch((error: unknown) => {
      throw isCoordinatorLost(error, folder, options) ? withRebuildAdvice(error) : error;
    });
  }
  if (!usedShape(folder)?.machines) return openFolder(options, addons, true);
  try {
    const cluster = await openFolder(options, addons);
    const says = `nothing was rebuilt, because ${folder} is intact and no participant has found it outdated. Remove --rebuild, so that an unmounted disk is never rebuilt by mistake`;
    options.log?.({ level: "warn", event: "rebuild-unneeded", says });
    return cluster;
  } catch (error) {
    // An outdated folder may list other members than the options, and only the participants know which list is right.
    if (asAyesError(error).code !== "wrong-cluster" && !isCoordinatorLost(error, folder, options)) throw error;
    return openFolder(options, addons, true);
  }
}

async function openFolder(options: OpenOptions, addons: Addons, isRebuilt = false): Promise<EmbeddedEngine> {
  const register = checkSettings(options);
  const { id, certificates } = checkParticipants(options);
  const folder = options.temporary ? temporaryFolder() : dataFolder(options.data);
  if (options.mustExist && !isRebuilt) requireMounted(folder);
  const cleanUp: (() => void)[] = [];
  if (options.temporary) cleanUp.push(removalOf(folder));
  try {
    makeFolder(folder);
    requireLocalDisk(folder);
    cleanUp.unshift(lockFolder(folder));
    migrateFolder(folder);
    if (isRebuilt) await adoptCluster(folder, { ...options, id }, certificates?.current);
    else await requireOneMoment(folder);
    warnOf(folder, options.log);
    const shape = readShape(folder, { ...options, id });
    requireStartable(folder, shape, options);
    if (register) await prepareRegister(register, shape);
    const distance = distanceOf(folder, shape, certificates?.current, options);
    if (certificates) cleanUp.push(...followCertificates(certificates, options.log));
    requireSafe(shape.protocol, distance);
    const sockets = options.hosts === "processes" ? await makeSocketFolder(folder) : "";
    if (sockets) cleanUp.unshift(() => removeSocketFolder(sockets));
    const cluster = new EmbeddedEngine({ folder, shape, sockets, distance, isRebuilt, options, addons, cleanUp });
    await cluster.start();
    trustCopy(folder);
    return cluster;
  } catch (error) {
    const named = withVersion(orDiskFull(error, folder, "The cluster was not opened"), folder);
    for (const work of cleanUp) work();
    throw named;
  }
}

/** `ayes doctor` calls this too, so it must write nothing. */
export function requireStartable(folder: string, shape: Shape, options: OpenOptions): void {
  requireCurrent(shape);
  if (shape.machines) refuseAutoRepair(options);
  requireOwnStorage(folder, shape);
  checkRegister(folder, shape, options);
  requireRoomForUpgrade(storedSpecsOf(folder, shape).map((spec) => spec.folder));
}

/** `ayes doctor` calls this too. It returns the place of the external decision log. */
export function checkSettings(options: OpenOptions): RegisterPlace | undefined {
  checkDetour(options);
  if (options.watchdogMs !== undefined && options.watchdogMs !== 0)
    checkMs(options.watchdogMs, "watchdogMs", ANSWER_MS, 86_400_000);
  if (options.participants) refuseAutoRepair(options);
  checkShapeOptions(options);
  return registerPlace(options);
}

function refuseAutoRepair({ autoRepair }: OpenOptions): void {
  if (autoRepair !== true) return;
  throw new AyesError("invalid", "`autoRepair` (--auto-repair) works only if the replicas run on this machine", {
    next: "remove the option, and run `ayes repair NODE` when a participant is damaged",
  });
}

function checkDetour({ detour, chaos, hosts }: OpenOptions): void {
  if (detour !== undefined && !(chaos && hosts === "processes"))
    throw new AyesError("invalid", 'the option `detour` requires `chaos: true` and `hosts: "processes"`');
}

function dataFolder(data = "ayes-data"): string {
  if (isAbsolute(data) || hasWorkingFolder()) return resolvePath(data);
  const detail = `the data folder ${JSON.stringify(data)} is relative to the working folder, which was removed`;
  throw new AyesError("invalid", detail, { next: "give an absolute path, or change to a folder that exists" });
}

/** Removes a temporary folder, also when the program ends without closing its cluster. */
function removalOf(folder: string): () => void {
  const remove = () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  const forget = onExit(() => {
    try {
      remove();
    } catch {
      // Nodes in processes may still write there. The program keeps its own exit code.
    }
  });
  return () => {
    forget();
    remove();
  };
}

function temporaryFolder(): string {
  try {
    return mkdtempSync(join(tmpdir(), "ayes-"));
  } catch (error) {
    throw new AyesError("not-writable", `cannot create a temporary cluster in ${tmpdir()}: ${messageOf(error)}`, {
      next: `set the environment variable ${TEMPORARY_VARIABLE} to a folder that is writable and has free space`,
    });
  }
}
