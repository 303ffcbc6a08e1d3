/** An attached folder votes and ends as any other store: it keeps the contract of participants. */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { participantContract } from "../../../../runtime/client.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { startProgram } from "../../participants/promising-program.js";
import { type FolderPlace, open, outside, write } from "./folder-entries.js";

const dir = temporaryFolder(t);
/** The folder of the test that runs. */
let place: FolderPlace = { dir, scope: "", store: "" };

participantContract((name, work) => t.test(name, work), {
  isExclusive: true,
  open: ({ scope, store }) => {
    place = { dir, scope, store };
    return open(place);
  },
  write,
  read: async (folder, name) => new TextDecoder().decode(await folder.read(name)),
  outside: {
    write: (name, text) => outside(join(dir, place.scope)).write(name, text),
    read: (name) => outside(join(dir, place.scope)).read(name),
  },
  fail: (folder) => folder.write("../away", ""),
  start: (branch, name, text) => {
    const { scope, store } = branch;
    return startProgram(new URL("./folder-entries.js", import.meta.url), { dir, scope, store }, branch, name, text);
  },
  unfit: async () => {
    const { participant } = await open({ dir, scope: "gone", store: "gone" });
    rmSync(join(dir, "gone"), { recursive: true });
    return { findings: await participant.check(), setting: "folder" };
  },
});
