/** `npm run update:formats`: what this version of ayes leaves on disk, kept for all later ones. Run it once, before a release. */

import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { VERSION } from "../../runtime/support/version.js";
import { MAIN, runAyes } from "../cli/ayes.js";
import { defaultDeadlines } from "../fixture.js";
import { leaveDatabase } from "./database.js";
import { describeFormats } from "./description.js";
import { leaveExport } from "./exports.js";
import { FORMATS, fill, leaveFolder, pack } from "./golden.js";
import { leaveGuards } from "./guards.js";
import { leaveRecording } from "./recording.js";
import { leaveRequests } from "./requests.js";

const target = join(FORMATS, VERSION);
if (existsSync(target)) {
  console.error(`${target} is there already: what was released does not change`);
  process.exit(1);
}
const data = mkdtempSync(join(tmpdir(), "ayes-format-"));
mkdirSync(target);
await fill(data, join(target, "backup.ayes"));
pack(data, join(target, "data.json.gz"));
rmSync(data, { recursive: true });
leaveFolder(join(target, "folder.json.gz"));
await leaveRecording(defaultDeadlines.open, join(target, "recording.gz"));
await leaveDatabase(join(target, "database.json.gz"));
await leaveGuards(join(target, "guards.json.gz"));
await leaveRequests(MAIN, join(target, "requests.json.gz"));
const exportOf = async (folder: string): Promise<string> => (await runAyes(folder, ["export", folder])).out;
await leaveExport(defaultDeadlines.open, exportOf, join(target, "export.jsonl"));
writeFileSync(join(target, "formats.txt"), await describeFormats());
console.log(target);
