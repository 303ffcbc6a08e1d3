/** Reads `--participants`, and finds the names of participants that are given only by their address. */

import { resolve } from "node:path";
import { InvalidArgumentError } from "commander";
import type { Shape } from "../../../runtime/api/cluster/shape.js";
import { isLoopback } from "../../../runtime/support/loopback.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { endpointOf } from "../../../runtime/validation/machine-addresses.js";
import { Problem } from "../../terminal/problem.js";

export type ListedParticipant = { name: string | undefined; address: string };

/** The flags of `ayes coordinator` that matter for reaching the participants. */
type Coordinator = {
  id?: string | undefined;
  cert?: string | undefined;
  rebuild?: boolean | undefined;
  folder: string;
};

/** Reads `B=10.0.0.2:8001,C=10.0.0.3:8001`. A name is optional, and an address can be a URL. */
export function parseParticipants(text: string): ListedParticipant[] {
  const listed = text.split(",").map((entry): ListedParticipant => {
    const [, name, address = ""] = /^(?:([^=]+)=)?(?:https?:\/\/)?(.*?)\/?$/i.exec(entry.trim()) ?? [];
    if (tryOr(undefined, () => endpointOf(address))) return { name, address };
    throw new InvalidArgumentError(
      "Expected NAME=HOST:PORT or http://HOST:PORT for each participant, separated by commas.",
    );
  });
  if (hasDuplicates(listed.flatMap(({ name }) => name ?? [])))
    throw new InvalidArgumentError("Two participants have the same name.");
  return listed;
}

/** The address of each participant by its name. Waits for a participant whose name only that participant knows. */
export async function resolveParticipants(
  listed: readonly ListedParticipant[],
  coordinator: Coordinator,
): Promise<Record<string, string>> {
  const { machines = {}, left = {} } = (await storedShape(coordinator.folder, coordinator.rebuild)) ?? {};
  // The machine of a removed or replaced participant may never answer again.
  const former = Object.entries(left).flatMap(([name, addresses]) => addresses.map((at) => [name, at] as const));
  const known = [...Object.entries(machines), ...former];
  const named = listed.map(({ name, address }) => ({
    name: name ?? known.find(([, stored]) => stored === address)?.[0],
    address,
  }));
  requireReachable(named, coordinator);
  const entries = await Promise.all(
    named.map(async ({ name, address }) => [name ?? (await askName(address)), address] as const),
  );
  if (!hasDuplicates(entries.map(([name]) => name))) return Object.fromEntries(entries);
  const found = entries.map((entry) => entry.join("=")).join(",");
  throw new Problem(`two participants have the same name: ${found}. Start each participant with its own --id`);
}

/** The participants that a coordinator's data folder has recorded. */
export async function storedParticipants(folder: string): Promise<Readonly<Record<string, string>> | undefined> {
  return (await storedShape(folder))?.machines;
}

async function storedShape(folder: string, mayBeDamaged = false): Promise<Shape | undefined> {
  if (mayBeDamaged) return (await import("../../../runtime/cluster/machines/rebuild.js")).usedShape(folder);
  const { isFile } = await import("../../../storage/guard.js");
  const { readShape, SHAPE_FILE } = await import("../../../runtime/cluster/data-folder/cluster-file.js");
  return isFile(resolve(folder, SHAPE_FILE)) ? readShape(folder, {}) : undefined;
}

/** The command that is running, with other values for some of its options. */
export function commandLineWith(options: Readonly<Record<string, string>>): string {
  const words = process.argv.slice(2);
  const isReplaced = (word: string, index: number) =>
    Object.keys(options).some((flag) => word === flag || word.startsWith(`${flag}=`) || words[index - 1] === flag);
  const all = [...words.filter((word, index) => !isReplaced(word, index)), ...Object.entries(options).flat()];
  const quoted = all.map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`));
  return `ayes ${quoted.join(" ")}`;
}

/** Another machine needs certificates, and a certificate is checked against a name. The error has the lines to type. */
function requireReachable(listed: readonly ListedParticipant[], { id = "A", cert }: Coordinator): void {
  const remote = listed.find(({ address }) => !isLoopback(endpointOf(address).host));
  if (cert === undefined ? !remote : listed.every(({ name }) => name !== undefined)) return;
  const unused = [..."BCDEFGHIJKL"].filter((letter) => letter !== id && !listed.some(({ name }) => name === letter));
  const machines = listed.map(({ name = unused.shift() ?? "NAME", address }) => ({
    name,
    address,
    ...endpointOf(address),
  }));
  const participants = { "--participants": machines.map(({ name, address }) => `${name}=${address}`).join(",") };
  if (cert !== undefined) {
    const reason = "with --cert, each participant needs the name that you gave it in `ayes cert`. For example:";
    throw new Problem(`${reason}\n  ${commandLineWith(participants)}`);
  }
  const lines = [
    `${remote?.address} is not a loopback address, so the machines need TLS certificates. Create them here:`,
    `  ayes cert ${id}=127.0.0.1 ${machines.map(({ name, host }) => `${name}=${host}`).join(" ")}`,
    ...machines.flatMap(({ name, address, host }) => [
      `Copy certs/${name} to ${host}, and start the participant there:`,
      `  ayes participant --id ${name} --listen ${address} --data ${name.toLowerCase()} --cert certs/${name}`,
    ]),
    "Then start the coordinator here:",
    `  ${commandLineWith({ ...participants, "--cert": `certs/${id}` })}`,
  ];
  throw new Problem(lines.join("\n"));
}

async function askName(address: string): Promise<string> {
  const { participantName } = await import("../../../runtime/cluster/machines/participant-name.js");
  let reported: string | undefined;
  return participantName(address, (reason) => {
    if (reason !== reported) process.stderr.write(`waiting: ${reason}\n`);
    reported = reason;
  });
}

function hasDuplicates(names: readonly string[]): boolean {
  return new Set(names).size < names.length;
}
