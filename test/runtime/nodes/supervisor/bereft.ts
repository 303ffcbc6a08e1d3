/** A program whose cluster loses its folder, and with it all nodes. It awaits one call after the other, and tells how each ends. */

import { renameSync, rmSync } from "node:fs";
import { defaultDeadlines } from "../../../fixture.js";

const [data = "", hosts] = process.argv.slice(2);
if (data === "") process.exit(0); // Started as if it were a test.

const deadlineMs = 500;
const cluster = await defaultDeadlines.open({
  data,
  replicas: 2,
  hosts: hosts === "processes" ? hosts : "threads",
  aborts: "throw",
});
// A node could otherwise create a file in a folder that is being removed.
renameSync(data, `${data}-lost`);
rmSync(`${data}-lost`, { recursive: true });
const calls = {
  // The first one may have reached nodes that are gone in the middle of it.
  put: () => cluster.put("a", 1, { deadlineMs }),
  again: () => cluster.put("a", 2, { deadlineMs }),
  get: () => cluster.get("a", { deadlineMs }),
  function: () => cluster.transaction((t) => t.put("a", 3), { deadlineMs }),
  file: () => cluster.files.write("a.txt", "a", { deadlineMs }),
};
for (const [name, call] of Object.entries(calls)) {
  const end = await call().then(
    () => "done",
    ({ code }) => code,
  );
  process.stdout.write(`${name}: ${end}\n`);
}
await cluster.close();
process.stdout.write("closed\n");
