/** The folder in which compat processes keep what survives a restart, and how all of it is ended. */

import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { lockFolder, ownerOf } from "../../runtime/cluster/data-folder/lock-file.js";
import { newId } from "../../runtime/encoding/ids.js";
import { messageOf, tryOr } from "../../runtime/support/thrown-values.js";
import { linkOrCopy, removeFile, replaceFile } from "../../storage/system.js";
import { Problem } from "../terminal/problem.js";

/** Says that the folder is one of ours, and for how many processes. */
const SHAPE = "compat.json";
const PROCESS = /^process-\d+$/;

/** The folder of a process, and what is known before it starts. */
export type State = {
  /** The process's own folder. */
  folder: string;
  /** Whether no other process was ever started before this one. */
  isFounder: boolean;
  /** The name of these processes together: they talk to no others. */
  cluster: string;
};

type Shape = { compat: "cs5414"; n: number; founder: number; cluster: string };

/**
 * Takes the folder of one process of at most `n`, or says why not. It is let go when the process ends, however.
 *
 * Processes that share no folder need the name of their cluster. They cannot see which one started first: process 0 did.
 */
export function takeState(data: string, id: number, n: number, cluster?: string): State {
  const folder = join(resolve(data), `process-${id}`);
  const founder = cluster === undefined ? id : 0;
  let shape: Shape = { compat: "cs5414", n, founder, cluster: cluster ?? newId() };
  try {
    mkdirSync(resolve(data), { recursive: true, mode: 0o700 });
    shape = agree(resolve(data), shape, cluster);
    mkdirSync(folder, { recursive: true, mode: 0o700 });
  } catch (error) {
    if (error instanceof Problem) throw error;
    throw new Problem(`cannot write to the data folder ${data}: ${messageOf(error)}`);
  }
  lockFolder(folder);
  return { folder, isFounder: shape.founder === id, cluster: shape.cluster };
}

/** The first process writes down what holds for all. Written beside and linked, it is there whole or not at all. */
function agree(data: string, shape: Shape, cluster: string | undefined): Shape {
  const beside = join(data, `${SHAPE}.${process.pid}`);
  removeFile(beside);
  writeFileSync(beside, JSON.stringify(shape), { flag: "wx", mode: 0o600 });
  try {
    linkOrCopy(beside, join(data, SHAPE));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  } finally {
    removeFile(beside);
  }
  const known = shapeOf(data);
  const isOurs = cluster === undefined || known?.cluster === cluster;
  if (known?.n === shape.n && isOurs) return known;
  const other = isOurs ? `processes with n = ${known?.n}, not ${shape.n}` : `cluster ${known?.cluster}, not ${cluster}`;
  const made = known ? `belongs to ${other}` : `has a ${SHAPE} that \`ayes compat\` did not write`;
  throw new Problem(
    `${data} ${made}. ${known ? "Remove it with `ayes compat cs5414 clean`" : "Choose another folder with --data"}`,
  );
}

function shapeOf(data: string): Shape | undefined {
  const shape = tryOr(undefined, () => JSON.parse(readFileSync(join(data, SHAPE), "utf8")) as Shape | null);
  return shape?.compat === "cs5414" ? shape : undefined;
}

/**
 * Ends every process of this folder and removes what they knew. Nobody else is touched: a process is known by its number
 * and its start. The folder is moved away first, so that what is started meanwhile begins anew.
 */
export function cleanState(given: string): { stopped: number } {
  const data = resolve(given);
  const names = tryOr([], () => readdirSync(data));
  if (names.length === 0) return { stopped: 0 };
  if (!shapeOf(data)) throw new Problem(`${given} is not a data folder of \`ayes compat\`. Nothing was removed`);
  const away = `${data}.${process.pid}.removed`;
  const stopped = new Set<number>();
  const stopAll = (parent: string): void => {
    for (const name of names.filter((name) => PROCESS.test(name))) {
      const owner = ownerOf(join(parent, name));
      if (owner?.pid === undefined || !owner.isHere) continue;
      process.kill(owner.pid, "SIGKILL");
      stopped.add(owner.pid);
    }
  };
  // Windows moves no folder in which a process has a file open.
  if (process.platform === "win32") stopAll(data);
  replaceFile(data, away);
  stopAll(away);
  rmSync(away, { recursive: true, force: true, maxRetries: 5 });
  return { stopped: stopped.size };
}
