/** A client that is too old for its server. */

import { LinkCalls } from "../../../../runtime/engines/remote/connection.js";
import { dial } from "../../../../runtime/engines/remote/dial.js";
import { open, serve } from "../../../fixture.js";
import { t } from "../../../tap.js";

t.test("a client that would misread the entries of a snapshot is refused", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  const url = new URL(serving.url);
  const calls = new LinkCalls(url, {}, await dial(url, {}));
  const snapshot = (...more: unknown[]) =>
    calls.call("snapshot", [{ keys: ["a"] }, { deadlineMs: 60_000 }, ...more], 60_000);
  const outdated = { code: "invalid", message: /before 0\.11\.0.* Upgrade the client/ };
  t.match(await snapshot(true), { entries: [["a", undefined, undefined]] });
  await t.rejects(snapshot(), outdated);
  await t.rejects(calls.call("status", [], 60_000), outdated, "and so are its later calls");
  calls.close();
  await serving.close();
});
