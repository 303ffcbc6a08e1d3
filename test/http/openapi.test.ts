/** Every server publishes a valid OpenAPI document. */

import { Validator } from "@seriousme/openapi-schema-validator";
import Database from "libsql";
import { serve } from "../../cli/commands/serving.js";
import { sqlite } from "../../runtime/client.js";
import { join, open } from "../fixture.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";

type Operation = { operationId: string; summary?: string; responses: object };

async function requireValid(t: Test, response: Response): Promise<void> {
  const document = JSON.parse(await response.text());
  const operations = Object.values<Record<string, Operation>>(document.paths).flatMap((path) => Object.values(path));
  t.same(await new Validator().validate(document), { valid: true });
  t.ok(operations.length > 30, `${operations.length} operations`);
  t.equal(new Set(operations.map(({ operationId }) => operationId)).size, operations.length, "the ids are unique");
  const isComplete = ({ summary, responses }: Operation) => summary && ("200" in responses || "201" in responses);
  t.same(
    operations.filter((operation) => !isComplete(operation)),
    [],
    "each operation has a summary and a response for success",
  );
}

t.test("the server of `ayes up`, with the routes of its dashboard", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster, { port: 0, chaos: true });
  t.teardown(() => serving.close().then(cluster.close));
  await requireValid(t, await fetch(`${serving.url}/v1/openapi.json`));
});

t.test("the dashboard of a database", async (t) => {
  const file = `${temporaryFolder(t)}/main.db`;
  const app = await join({ main: sqlite(() => new Database(file)) });
  const dashboard = app.dashboard({ authorize: () => true });
  await requireValid(t, await dashboard(new Request("http://localhost/v1/openapi.json")));
  await app.close();
});
