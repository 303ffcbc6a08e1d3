/** Recognises file systems that do not suit a store: LMDB maps its files into memory, and commits rest on flushes. */

import { statfsSync, statSync } from "node:fs";

/** By the type number of Linux. */
const IN_MEMORY: Readonly<Record<number, string>> = { 16914836: "tmpfs", 2240043254: "ramfs" };
const ON_NETWORK: Readonly<Record<number, string>> = {
  26985: "NFS",
  20859: "SMB",
  4266872130: "SMB2",
  4283649346: "CIFS",
  12805120: "Ceph",
  16914839: "9p",
  1397113167: "AFS",
  1799439955: "AFS",
  1937076805: "Coda",
  198183888: "Lustre",
  1196443219: "GPFS",
  428016422: "BeeGFS",
  2020557398: "a VirtualBox shared folder",
  3133910204: "a VMware shared folder",
};
const COPYING: Readonly<Record<number, string>> = { 2435016766: "Btrfs", 801189825: "ZFS", 3393526350: "bcachefs" };
const FUSE = 0x65735546;

export type FileSystem = { kind: "memory" | "network" | "copy-on-write"; name: string } | undefined;

export function fileSystemOf(folder: string): FileSystem {
  return process.platform === "linux" ? kindOf(statfsSync(folder).type, statSync(folder).dev) : undefined;
}

/** FUSE counts as a disk when it lies on one. */
export function kindOf(type: number, device: number): FileSystem {
  const memory = IN_MEMORY[type];
  if (memory !== undefined) return { kind: "memory", name: memory };
  const copying = COPYING[type];
  if (copying !== undefined) return { kind: "copy-on-write", name: copying };
  // File systems without a disk are devices of kind 0.
  const isOnDisk = Math.floor(device / 256) % 4096 !== 0;
  const network = type === FUSE && !isOnDisk ? "FUSE" : ON_NETWORK[type];
  return network === undefined ? undefined : { kind: "network", name: network };
}
