/** Three-phase commit between machines is off by default, and the refusal says how to turn it on and why it is off. */

import { AyesError, explain } from "../../../runtime/api/errors.js";
import { startParticipant } from "../../../runtime/server/replica-server.js";
import { open } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { contains, t } from "../../tap.js";

const folder = temporaryFolder(t);
const participant = await startParticipant({ id: "B", listen: "127.0.0.1:0", data: `${folder}/b` });
t.teardown(() => participant.close());
const options = { data: `${folder}/a`, participants: { B: new URL(participant.url).host } };

t.test("the refusal names the flag, the option and the risk", async (t) => {
  const cluster = await open(options);
  t.teardown(() => cluster.close());
  const error = await cluster.put("a", 1, { protocol: "3pc" }).catch((thrown: unknown) => thrown);
  if (!(error instanceof AyesError)) return t.fail("the write was not refused");
  t.equal(error.code, "invalid");
  const text = explain(error.why);
  t.match(text, /^three-phase commit \(3PC\) is off, because the coordinator was not started with --accept-unsafe-3pc/);
  t.match(text, contains("`acceptUnsafe3pc` in code"));
  t.match(text, contains("one side can commit while the other aborts"));
  t.match(text, /restart the coordinator with --accept-unsafe-3pc if you accept that risk$/);
  t.equal((await cluster.get("a")).value, undefined);
});

t.test("the option that the refusal names turns it on", async (t) => {
  const cluster = await open({ ...options, acceptUnsafe3pc: true });
  t.teardown(() => cluster.close());
  t.match(await cluster.put("a", 1, { protocol: "3pc" }), { outcome: "committed" });
});
