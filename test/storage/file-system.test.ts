/** File systems by their numbers: those that lose what was acknowledged, and those that LMDB cannot use. */

import { existsSync } from "node:fs";
import { fileSystemOf, kindOf } from "../../storage/file-system.js";
import { t } from "../tap.js";

/** Of a disk, and of what lies on none. */
const [DISK, NONE] = [0xfe00, 0x2a];

t.test("by number", async (t) => {
  const network: [number, string][] = [
    [0x6969, "NFS"],
    [0x517b, "SMB"],
    [0xfe534d42, "SMB2"],
    [0xff534d42, "CIFS"],
    [0x00c36400, "Ceph"],
    [0x01021997, "9p"],
    [0x5346414f, "AFS"],
    [0x73757245, "Coda"],
    [0x65735546, "FUSE"],
  ];
  for (const [type, name] of network) t.same(kindOf(type, NONE), { kind: "network", name });
  t.equal(kindOf(0x65735546, DISK), undefined, "exFAT and NTFS may be served by a program, from a disk");
  t.same(kindOf(0x01021994, NONE), { kind: "memory", name: "tmpfs" });
  const copying = { Btrfs: 0x9123683e, ZFS: 0x2fc12fc1, bcachefs: 0xca451a4e };
  for (const [name, type] of Object.entries(copying)) t.same(kindOf(type, NONE), { kind: "copy-on-write", name });
  for (const local of [0xef53, 0x58465342, 0x794c7630]) t.equal(kindOf(local, DISK), undefined);
});

t.test(
  "of a folder",
  { skip: (process.platform !== "linux" || !existsSync("/dev/shm")) && "needs Linux" },
  async (t) => {
    t.same(fileSystemOf("/dev/shm"), { kind: "memory", name: "tmpfs" });
  },
);
