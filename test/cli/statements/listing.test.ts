/** A commit is acknowledged before its decision reaches the replicas. Statements that list keys must still see it. */

import { embedded } from "../../../cli/statements/link.js";
import { parse } from "../../../cli/statements/parsing/parse.js";
import { type Request, Session } from "../../../cli/statements/session.js";
import { fileReader } from "../../../cli/terminal/values.js";
import { addToken } from "../../../runtime/server/access/token-desk.js";
import { connect, open, serve } from "../../fixture.js";
import { t } from "../../tap.js";

const TEXTBOOK = { protocol: "2pc" } as const;

const cluster = await open({ temporary: true, replicas: 1, chaos: true });
t.teardown(() => cluster.close());
const session = new Session(embedded(cluster), fileReader(undefined), undefined, async () => false);
const run = (text: string) => session.run(parse(text)[0] as Request);

t.test("del --prefix counts the keys under all prefixes of a token", async (t) => {
  await cluster.transact(["a/1", "b/1", "b/2"].map((key) => ({ op: "put", key, value: 1 })));
  const grant = { name: "ann", role: "client", prefixes: ["a/", "b/"] } as const;
  const { secret: token } = await addToken((await cluster.status()).data, grant);
  const serving = await serve(cluster);
  t.teardown(() => serving.close());
  await using client = await connect(serving.url, { token });
  const asked: string[] = [];
  const refuse = async (question: string) => {
    asked.push(question);
    return false;
  };
  await new Session(embedded(client), fileReader(undefined), undefined, refuse).run(parse("del --all")[0] as Request);
  t.same(asked, ["Delete all keys (3 keys)?"]);
});

t.test("keys waits for a decision that is on its way", async (t) => {
  await cluster.delay("c1", "n1", 150);
  await cluster.put("new/1", 1, TEXTBOOK);
  t.match(await run("keys new/"), { keys: ["new/1"] });
});

t.test("del --prefix asks first, also if the decision takes long", async (t) => {
  await cluster.delay("c1", "n1", 1300);
  await cluster.put("old/1", 1, TEXTBOOK);
  t.match(await run("del old/ --prefix"), { kind: "note", text: "nothing was deleted" });
});
