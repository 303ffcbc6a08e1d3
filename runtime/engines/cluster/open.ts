/** Opens a cluster: finds or makes its folder, locks it, and cleans up when that fails. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { isAbsolute, join, resolve as resolvePath } from "node:path";
import type { OpenOptions } from "../../api/cluster/open-options.js";
import { AyesError } from "../../api/errors.js";
import { makeSocketFolder } from "../../nodes/transport/socket.js";
import { hasWorkingFolder } from "../../support/child-programs.js";
import { onExit } from "../../support/on-exit.js";
import {
  checkRegister,
  checkShapeOptions,
  makeFolder,
  readShape,
  requireCurrent,
  withVersion,
} from "./data-folder/cluster-file.js";
import { warnOf } from "./data-folder/folder-warnings.js";
import { lockFolder, trustCopy } from "./data-folder/lock-file.js";
import { requireRoomForUpgrade } from "./data-folder/room-for-upgrade.js";
import { storedSpecsOf } from "./data-folder/specs.js";
import { EmbeddedEngine } from "./engine.js";
import { checkParticipants, distanceOf, followCertificates, requireSafe } from "./machines/options.js";
import { prepareRegister, registerPlace } from "./machines/register-setup.js";
import { requireMounted, requireOneMoment } from "./maintenance/folder-checks.js";

export async function openCluster(options: OpenOptions): Promise<EmbeddedEngine> {
  if (options.detour !== undefined && !(options.chaos && options.hosts === "processes")) {
    throw new AyesError("invalid", 'the option `detour` requires `chaos: true` and `hosts: "processes"`');
  }
  checkShapeOptions(options);
  const register = registerPlace(options);
  const { id, certificates } = checkParticipants(options);
  const folder = options.temporary ? mkdtempSync(join(tmpdir(), "ayes-")) : dataFolder(options.data);
  if (options.mustExist) requireMounted(folder);
  const cleanUp: (() => void)[] = [];
  if (options.temporary) cleanUp.push(removalOf(folder));
  try {
    makeFolder(folder);
    cleanUp.unshift(lockFolder(folder));
    await requireOneMoment(folder);
    warnOf(folder, options.log);
    const shape = readShape(folder, { ...options, id });
    requireCurrent(shape);
    checkRegister(folder, shape, options);
    requireRoomForUpgrade(storedSpecsOf(folder, shape).map((spec) => spec.folder));
    if (register) await prepareRegister(register, shape);
    const distance = distanceOf(shape, certificates?.current, options);
    if (certificates) cleanUp.push(...followCertificates(certificates, options.log));
    requireSafe(shape.protocol, distance);
    const sockets = options.hosts === "processes" ? await makeSocketFolder(folder) : "";
    if (sockets) cleanUp.unshift(() => rmSync(sockets, { recursive: true, force: true }));
    const cluster = new EmbeddedEngine({ folder, shape, sockets, distance, options, cleanUp });
    await cluster.start();
    trustCopy(folder);
    return cluster;
  } catch (error) {
    const named = withVersion(error, folder);
    for (const work of cleanUp) work();
    throw named;
  }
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
