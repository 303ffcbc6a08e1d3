/** Connects uploads and downloads to the replicas of a cluster. The list of keepers changes with the members. */

import { AyesError } from "../../api/errors.js";
import { LIMITS } from "../../api/limits.js";
import type { FileOrigin } from "../../engines/files/open-files.js";
import type { Staging } from "../../engines/files/upload.js";
import type { UploadTarget } from "../../engines/files/uploads.js";
import { forEach, type Keeper, type Staging as ReplicaStaging } from "./keeper.js";
import { spread } from "./spread.js";
import { type OnDamage, VerifiedContent } from "./verified.js";

export function toReplicas(keepers: readonly Keeper[]): UploadTarget {
  const present = (): Keeper[] => keepers.filter(({ canStage }) => canStage);
  return {
    limit: { bytes: LIMITS.fileBytes },
    stage: (name) => stageAtAll(present(), name),
    requireRoom: (bytes) => requireRoom(present(), bytes),
    spread: (digest) => spread(digest, present()),
    unstage: (digest) => forEach(present(), (keeper) => keeper.unstage(digest)),
  };
}

type OriginParts = Pick<FileOrigin, "snapshot"> & { keepers: readonly Keeper[]; onDamage: OnDamage };

/** The replica that has returned the row is asked first. */
export function fromReplicas({ keepers, snapshot, onDamage }: OriginParts): FileOrigin {
  return {
    snapshot,
    async open({ row, replica }) {
      const inOrder = [...keepers].sort(
        (left, right) => Number(right.node === replica) - Number(left.node === replica),
      );
      const file = new VerifiedContent(row, inOrder, onDamage);
      return (await file.open()) ? file : undefined;
    },
  };
}

/** Rejects if a replica refuses, and then leaves nothing behind. */
async function stageAtAll(keepers: readonly Keeper[], name: string): Promise<Staging> {
  if (keepers.length === 0) throw new AyesError("unavailable", "no replica is available to store the file");
  const files: ReplicaStaging[] = [];
  const drop = (): Promise<unknown> => Promise.all(files.map((file) => file.drop()));
  try {
    await forEach(keepers, async (keeper) => files.push(await keeper.stage(name)));
  } catch (error) {
    await drop();
    throw error;
  }
  return {
    write: (chunk, position) => forEach(files, (file) => file.write(chunk, position)),
    seal: (digest) => forEach(files, (file) => file.seal(digest)),
    drop,
  };
}

async function requireRoom(keepers: readonly Keeper[], size: number): Promise<void> {
  const disks = Map.groupBy(await forEach(keepers, (keeper) => keeper.room()), ({ disk }) => disk);
  for (const sharing of disks.values()) {
    const room = Math.floor((sharing[0]?.bytes ?? 0) / sharing.length);
    if (room < size)
      throw new AyesError(
        "disk-full",
        `the upload needs ${size} bytes of disk space for each replica, and only ${room} are free`,
      );
  }
}
