/** The shape of a cluster, as its data folder remembers it. */

import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Members } from "../../../actors/changes/steps.js";
import type { NodeId, ProtocolName } from "../../../actors/transaction.js";
import { isFile, readText, writeDurably } from "../../../storage/guard.js";
import { flushFolder, isOutOfSpace } from "../../../storage/system.js";
import type { MachineAddress, Membership, Role, Shape } from "../../api/cluster/shape.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import { compact } from "../../support/defined-properties.js";
import { messageOf, tryOr } from "../../support/thrown-values.js";
import { VERSION } from "../../support/version.js";

export type ShapeOptions = {
  /** Where replicas on machines of their own are, by name, and the name of the coordinator here. */
  participants?: Readonly<Record<NodeId, MachineAddress>> | undefined;
  id?: NodeId | undefined;
  replicas?: number | undefined;
  coordinators?: number | undefined;
  protocol?: ProtocolName | undefined;
  membership?: Membership | undefined;
  /** The address of a register. */
  register?: string | undefined;
};

const PROTOCOLS: readonly string[] = ["2pc", "3pc"] satisfies readonly ProtocolName[];
const MEMBERSHIPS: readonly string[] = ["all", "up-set"] satisfies readonly Membership[];

/** Two-phase commit cannot end a transaction without its dead coordinator, so no replica could join again. */
export const ONLY_3PC =
  'membership "up-set" requires three-phase commit (3pc), because two-phase commit blocks while a coordinator is down';

export const SHAPE_FILE = "cluster.json";
/** Takes the place of `cluster.json` while a backup is restored. */
export const RESTORING_FILE = "restoring.json";
/** In the place of `cluster.json` at the machine of a participant. */
export const PARTICIPANT_FILE = "participant.json";
const EPOCHS_FILE = "epochs";
export const MOST_NODES = 9;
/** An older copy would bring a removed replica back. */
const FROM_COPY =
  "restore the file from a copy that was made after the last change of members. On several machines, start `ayes coordinator` with --rebuild instead";

/** Whether the log of a node exists nowhere else. In an up-set every node holds the data, and is given what it lacks. */
export function isIrreplaceable(node: NodeId, { membership, coordinators }: Shape): boolean {
  return membership === "all" && coordinators.includes(node);
}

export function roleOf(node: NodeId, { coordinators, replicas }: Pick<Shape, "coordinators" | "replicas">): Role {
  if (!coordinators.includes(node)) return "replica";
  return replicas.includes(node) ? "coordinator+replica" : "coordinator";
}

/** Refuses what no cluster can be, before anything is made. */
export function checkShapeOptions(options: ShapeOptions): void {
  checkCount("replicas", options.replicas);
  checkCount("coordinators", options.coordinators);
  checkName("protocol", options.protocol, PROTOCOLS);
  checkName("membership", options.membership, MEMBERSHIPS);
  if (options.register !== undefined && (options.membership === "up-set" || options.protocol === "3pc")) {
    throw new AyesError(
      "invalid",
      'an external decision log (register) works only with two-phase commit, not with 3pc or membership "up-set"',
    );
  }
  if (options.membership === "up-set" && options.protocol === "2pc") throw new AyesError("invalid", ONLY_3PC);
  if (options.membership === "up-set" && options.coordinators !== undefined) {
    throw new AyesError(
      "invalid",
      'with membership "up-set" every replica can act as coordinator. Remove the coordinators option',
    );
  }
}

/** Reads the shape in a folder that this program owns, or makes one there. Contradicting options are refused. */
export function readShape(folder: string, options: ShapeOptions): Shape {
  const path = join(folder, SHAPE_FILE);
  if (isFile(path)) return checkShape(folder, parse(path), options);
  if (existsSync(join(folder, RESTORING_FILE))) {
    throw new AyesError("invalid", `restoring a backup into ${folder} was interrupted. Run \`ayes restore\` again`);
  }
  if (isFile(join(folder, PARTICIPANT_FILE))) {
    const detail = `${folder} belongs to a participant of a multi-machine cluster. Start it with \`ayes participant\``;
    throw new AyesError("wrong-cluster", detail);
  }
  if (existsSync(join(folder, "nodes"))) {
    throw new AyesError("damaged-store", `${path} is missing, but the folder contains node data`, {
      next: FROM_COPY,
    });
  }
  const shape = newShape(options);
  writeShape(folder, shape);
  return shape;
}

/** Whether `readShape` reads or refuses this folder, instead of writing a new shape. */
export function holdsShape(folder: string): boolean {
  return isFile(join(folder, SHAPE_FILE)) || [RESTORING_FILE, "nodes"].some((name) => existsSync(join(folder, name)));
}

export function newShape({
  membership = "all",
  participants: machines,
  id,
  register,
  ...options
}: ShapeOptions): Shape {
  const replicas = machines ? Object.keys(machines) : names("n", options.replicas ?? 3);
  return {
    format: register === undefined && !machines ? 1 : 2,
    version: VERSION,
    cluster: randomBytes(8).toString("hex"),
    coordinators: id ? [id] : membership === "up-set" ? replicas : names("c", options.coordinators ?? 1),
    replicas,
    protocol: options.protocol ?? (membership === "up-set" ? "3pc" : "2pc"),
    membership,
    ...(machines && { machines: { ...machines }, generations: {} }),
    ...(register !== undefined && { register: true }),
    complete: false,
  };
}

export function writeShape(folder: string, shape: Shape): void {
  writeBeside(folder, SHAPE_FILE, `${JSON.stringify(shape, undefined, 2)}\n`);
}

/** Writes new members into the file, in one step, on disk on return. The rest of the file stays. */
export function writeMembers(folder: string, members: Members): void {
  writeShape(folder, { ...parse(join(folder, SHAPE_FILE)), ...members, complete: true, changed: true });
}

/** ONE6. An earlier release may have changed the members in any way. */
export function wasAlone({ wasAlone: noted, changed, generations = {} }: Shape): boolean {
  return noted ?? (changed === true || Object.keys(generations).length > 0);
}

/** Notes that the list of members is an older copy. The note leaves with the file, if the newer file is put back. */
export function writeOutdated(folder: string, reason: string): void {
  writeBeside(
    folder,
    SHAPE_FILE,
    `${JSON.stringify({ ...parse(join(folder, SHAPE_FILE)), outdated: reason }, undefined, 2)}\n`,
  );
}

/** Throws `stale-store` if a participant has found the list of members to be an older copy. */
export function requireCurrent(shape: Shape & { outdated?: string }): void {
  if (shape.outdated !== undefined)
    throw new AyesError("stale-store", shape.outdated, { node: shape.coordinators.join() });
}

/**
 * Begins the next generation of a replica on another machine, in the file and then in `shape`. Without an address `at`, the replica
 * is no member. The file is replaced in one step, and is on disk on return.
 */
export function writeGeneration(folder: string, shape: Shape, node: NodeId, at: MachineAddress | undefined): void {
  const generations = { ...shape.generations, [node]: (shape.generations?.[node] ?? 0) + 1 };
  writeAddress(folder, shape, node, at, generations);
  Object.assign(shape.generations ?? {}, generations);
}

/** Like `writeGeneration`, within the current generation. */
export function writeAddress(
  folder: string,
  shape: Shape,
  node: NodeId,
  at: MachineAddress | undefined,
  generations: Shape["generations"] = shape.generations,
): void {
  const stored = parse(join(folder, SHAPE_FILE));
  const machines = compact({ ...shape.machines, [node]: at }) as Record<NodeId, MachineAddress>;
  const before = new Set([...(shape.left?.[node] ?? []), shape.machines?.[node]]);
  const left = { ...shape.left, [node]: [...before].flatMap((address) => (address === at ? [] : (address ?? []))) };
  const noted = { left, wasAlone: wasAlone(stored) || stored.replicas.length === 1 };
  writeShape(folder, { ...stored, replicas: Object.keys(machines), machines, ...noted, ...compact({ generations }) });
  Object.assign(shape, noted);
  assignAddress(shape, node, at);
}

/** Changes the addresses in place, because all parts of the process share them. */
export function assignAddress({ machines = {} }: Shape, node: NodeId, at: MachineAddress | undefined): void {
  if (at === undefined) delete machines[node];
  else machines[node] = at;
}

/**
 * The number of the last start of each node. It stands beside their folders, to notice an older copy of one of them.
 */
export function readEpochs(folder: string): Record<NodeId, number> {
  const path = join(folder, EPOCHS_FILE);
  const text = readText(path) ?? "{}";
  try {
    return JSON.parse(text) as Record<NodeId, number>;
  } catch {
    throw new AyesError("damaged-store", `${path} is damaged`, {
      next: "delete the file, which is only used to detect outdated copies of a node's storage",
    });
  }
}

export function writeEpochs(folder: string, epochs: Record<NodeId, number>): void {
  writeBeside(folder, EPOCHS_FILE, `${JSON.stringify(epochs)}\n`);
}

/** Replaces a file of the data folder, beside those of the nodes. It is on disk on return. */
export function writeBeside(folder: string, name: string, text: string): void {
  // An application may repeat a setting at every start, which must not trigger a file watcher.
  const isUnchanged = tryOr(undefined, () => readText(join(folder, name))) === text;
  // The process that wrote the same text may have crashed before it flushed the folder.
  writable(folder, () => (isUnchanged ? flushFolder(folder) : writeDurably(folder, name, text)));
}

/** Makes the data folder. Step by step: in some file systems the recursive call of Node never returns. */
export function makeFolder(folder: string): void {
  const make = (path: string): void => {
    if (existsSync(path)) return;
    make(dirname(path));
    mkdirSync(path, { mode: 0o700 });
  };
  writable(folder, () => make(folder));
}

function parse(path: string): Shape {
  const text = readText(path) ?? "";
  // Invalid JSON is reported below, like JSON of another shape.
  const found = tryOr(null, () => JSON.parse(text) as Partial<Shape> | null);
  const whole = !isReadable(found) || (Array.isArray(found?.coordinators) && Array.isArray(found?.replicas));
  if (typeof found?.format === "number" && whole) return found as Shape;
  throw new AyesError("damaged-store", `${path} is damaged`, { next: FROM_COPY });
}

function isReadable(shape: Partial<Shape> | null): boolean {
  return shape?.format === 1 || shape?.format === 2;
}

const TO_USE = ". Use ayes ";

/** Names the version to use in an error about a newer file of the folder. Returns any other error as it is. */
export function withVersion(error: unknown, folder: string): unknown {
  const { code, message } = asAyesError(error);
  if (code !== "other-version" || !message.includes(folder) || message.includes(TO_USE)) return error;
  const { version = VERSION } = parse(join(folder, SHAPE_FILE));
  return version === VERSION ? error : new AyesError(code, `${message}${TO_USE}${version}`);
}

export function checkShape(folder: string, shape: Shape, options: ShapeOptions): Shape {
  if (!isReadable(shape)) {
    const { format, version = "in a newer version" } = shape as { format: number; version?: string };
    const detail = `${folder} has data format ${format}, but ayes ${VERSION} reads only formats 1 and 2${TO_USE}${version}`;
    throw new AyesError("other-version", detail);
  }
  if (options.membership !== undefined && options.membership !== shape.membership) {
    const way = `back up the cluster and restore it into a new folder with \`--membership ${options.membership}\``;
    const detail = `${folder} holds a cluster with membership "${shape.membership}", not "${options.membership}". To change the membership, ${way}`;
    throw new AyesError("wrong-cluster", detail);
  }
  for (const role of ["replicas", "coordinators"] as const) {
    const wanted = shape.changed ? undefined : options[role];
    if (wanted !== undefined && wanted !== shape[role].length) {
      throw new AyesError(
        "wrong-cluster",
        `${folder} holds a cluster with ${shape[role].length} ${role}, not ${wanted}`,
      );
    }
  }
  if (shape.membership === "up-set" && options.protocol === "2pc") throw new AyesError("invalid", ONLY_3PC);
  checkMachines(folder, shape, options);
  const { participants = {}, protocol } = options;
  const distant = shape.machines && { machines: placesOf(participants, shape), generations: shape.generations ?? {} };
  return { ...shape, ...distant, ...(protocol && { protocol }) };
}

/** The address of each member. A given address counts, unless the replica has left it. */
function placesOf(given: Readonly<Record<NodeId, MachineAddress>>, { machines = {}, left = {} }: Shape) {
  const places = Object.entries(machines).map(([node, stored]) => {
    const at = given[node] ?? stored;
    return [node, left[node]?.includes(at) ? stored : at];
  });
  return Object.fromEntries(places) as Record<NodeId, MachineAddress>;
}

/** The addresses may change. The names may differ only by changes of members, since a service restarts with its old options. */
function checkMachines(folder: string, shape: Shape, options: ShapeOptions): void {
  const { coordinators, replicas, machines, generations = {} } = shape;
  const { participants, id } = options;
  const known = machines
    ? `coordinator ${coordinators.join()} with participants ${replicas.join(", ")}`
    : "a single-machine cluster";
  const wanted = participants && Object.keys(participants);
  const fits = (node: NodeId): boolean =>
    Object.hasOwn(generations, node) || wanted?.includes(node) === replicas.includes(node);
  const isSame = machines && [...replicas, ...(wanted ?? [])].every(fits);
  if ((wanted && !isSame) || (id !== undefined && !coordinators.includes(id))) {
    const coordinator = id === undefined ? "a coordinator" : `coordinator ${id}`;
    const asked = wanted ? `${coordinator} with participants ${wanted.join(", ")}` : coordinator;
    throw new AyesError("wrong-cluster", `${folder} holds ${known}, not ${asked}`, {
      next: adviceForOther(shape, options),
    });
  }
}

function adviceForOther({ machines }: Shape, { participants }: ShapeOptions): string {
  const own = "give this coordinator a folder of its own with --data";
  const rebuild = `${own}. If this folder is from before a change of members, start \`ayes coordinator\` with --rebuild instead`;
  const move = `serve this folder with \`ayes up\`, or ${own} and copy the data with \`ayes export FOLDER | ayes import URL\``;
  if (!participants) return own;
  return machines ? rebuild : move;
}

/** A decision at a register is not known to those who do not ask there, and the other way round. */
export function checkRegister(folder: string, shape: Shape, { register }: ShapeOptions): void {
  if ((register !== undefined) === (shape.register === true)) return;
  const detail = shape.register
    ? `the cluster in ${folder} uses an external decision log (register). Pass its address with \`--register etcd://HOST:PORT/NAME\``
    : `${folder} holds a cluster that was created without an external decision log (register). A register can be set only for a new cluster`;
  throw new AyesError("wrong-cluster", detail);
}

function checkName(what: string, name: string | undefined, known: readonly string[]): void {
  if (name === undefined || known.includes(name)) return;
  throw new AyesError("invalid", `unknown ${what} ${JSON.stringify(name)}. Expected one of: ${known.join(", ")}`);
}

function checkCount(what: string, count: number | undefined): void {
  if (count === undefined || (Number.isInteger(count) && count >= 1 && count <= MOST_NODES)) return;
  throw new AyesError("invalid", `${what} must be an integer from 1 to ${MOST_NODES}, not ${count}`);
}

function names(prefix: string, count: number): NodeId[] {
  return Array.from({ length: count }, (_, index) => `${prefix}${index + 1}`);
}

export function writable(folder: string, work: () => void): void {
  try {
    work();
  } catch (error) {
    const code = isOutOfSpace(error) ? "disk-full" : "not-writable";
    throw new AyesError(code, `cannot write to ${folder}: ${messageOf(error)}`);
  }
}
