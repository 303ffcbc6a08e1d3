/** A row that a disk has lost, without a write, is noticed while its node serves. */

import { join } from "node:path";
import { MessageChannel } from "node:worker_threads";
import { until } from "../../../../../cli/terminal/polling.js";
import { readShape } from "../../../../../runtime/engines/cluster/data-folder/cluster-file.js";
import { specsOf } from "../../../../../runtime/engines/cluster/data-folder/specs.js";
import { Examiners } from "../../../../../runtime/engines/cluster/examiner/examiner.js";
import { scheduleScrub } from "../../../../../runtime/engines/cluster/maintenance/background-scrub.js";
import { startThread } from "../../../../../runtime/nodes/hosts/thread.js";
import { Supervisor } from "../../../../../runtime/nodes/supervisor/supervisor.js";
import { stamped, vouchFor } from "../../../../../storage/lmdb/untouched.js";
import { open } from "../../../../fixture.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { harm } from "../../../../storage/harm.js";
import { t } from "../../../../tap.js";

t.test("the node is given up, and the others serve on", async (t) => {
  const data = temporaryFolder(t);
  const cluster = await open({ data, replicas: 1 });
  for (let key = 70; key < 90; key += 1) await cluster.put(`key-${key}`, key);
  await cluster.close();
  const folder = join(data, "nodes", "n1");
  harm(folder);
  // A disk changes no times.
  vouchFor(folder, stamped(folder));
  const specs = specsOf({ folder: data, shape: readShape(data, {}), sockets: "", epochs: {} });
  const supervisor = new Supervisor({
    start: startThread,
    peer: () => undefined,
    router: "gateway",
    linkRouter: () => new MessageChannel().port1,
  });
  const examiners = new Examiners();
  await supervisor.start(specs);
  t.teardown(() => Promise.all([examiners.close(), supervisor.stop()]));
  t.equal(supervisor.child("n1").state, "up", "it was opened without a look");
  scheduleScrub(supervisor, examiners, 1);
  await until("the node is given up", () => supervisor.child("n1").state === "gave-up");
  t.match(supervisor.child("n1"), { code: "corrupt-data", reason: /the value of a key is damaged/ });
  t.equal(supervisor.child("c1").state, "up");
});
