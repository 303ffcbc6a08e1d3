/** A read that takes long is explained by what the status shows, and never by a guess. */

import { PassThrough } from "node:stream";
import { embedded } from "../../../cli/statements/link.js";
import { Printer } from "../../../cli/statements/printer.js";
import type { Reply } from "../../../cli/statements/reply.js";
import { Runner } from "../../../cli/statements/runner.js";
import { type Request, Session } from "../../../cli/statements/session.js";
import { until } from "../../../cli/terminal/polling.js";
import { fileReader } from "../../../cli/terminal/values.js";
import { bufferedText } from "../../buffered-text.js";
import { open } from "../../fixture.js";
import { t } from "../../tap.js";
import { PIPE } from "./terminal.js";

const cluster = await open({ temporary: true, replicas: 2, chaos: true });
t.teardown(() => cluster.close());

/** The read starts only after the first remark, so it is always slow enough for one. */
async function remarkOnSlowRead(): Promise<string> {
  const remarks = new PassThrough();
  class Slow extends Session {
    override async run(statement: Request): Promise<Reply> {
      await until("there is a remark", () => remarks.readableLength > 0);
      return super.run(statement);
    }
  }
  const printer = new Printer({ ...PIPE, terminal: true }, new PassThrough(), remarks);
  await new Runner(new Slow(embedded(cluster), fileReader(undefined)), printer).run({ text: "get a --read committed" });
  return bufferedText(remarks);
}

t.test("without a transaction in doubt, no lock is blamed", async (t) => {
  await cluster.crash("n2", { restart: false });
  t.match(await remarkOnSlowRead(), /^\(still waiting: n2 cannot be reached/);
  await cluster.restart("n2");
});

t.test("a person hears of a transaction in doubt", async (t) => {
  await cluster.crash("c1", { at: "after-decision", restart: false });
  const write = cluster.put("a", 1, { protocol: "2pc" });
  await until("c1 is down", async () => (await cluster.status()).nodes.some(({ state }) => state === "held"));
  t.match(await remarkOnSlowRead(), /^\(still waiting: an in-doubt transaction may have locked the key/);
  await cluster.restart("c1");
  await write;
});
