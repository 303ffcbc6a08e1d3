/** A program that looks whether its files are as they must be, says what it found, and writes until it is killed. */

import { isStoreUrl } from "../../../runtime/addons/databases/urls.js";
import { defaultDeadlines } from "../../fixture.js";
import { storeAt } from "../../runtime/engines/files/store-at.js";
import { report } from "../kill-loop.js";
import { fileViolations, type Said, STORIES, type Story, storedViolations, tell, versions } from "./file-load.js";

/** What it says, as one line of JSON. */
export type Line = { found: string[]; versions: Record<Story, number> } | Said;

const [data = "", hosts = "", files = "0"] = process.argv.slice(2);
if (data === "") process.exit(0); // Started by somebody who takes it for a test.

const opened = isStoreUrl(data)
  ? undefined
  : await defaultDeadlines.open({
      data,
      hosts: hosts === "threads" ? "threads" : "processes",
      settings: { inquireAfterMs: 50, resendAfterMs: 50 },
    });
const cluster = opened ?? (await storeAt(data));
const found = await (opened ? fileViolations(opened, data) : storedViolations(cluster));
const begun = await versions(cluster);
report<Line>({ found, versions: begun });
await Promise.all(
  STORIES.map((story) =>
    tell(cluster, { story, from: begun[story], files: Number(files), goesOn: () => true, say: report<Line> }),
  ),
);
