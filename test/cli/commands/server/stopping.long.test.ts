/** `ayes up` under load is asked to stop: what it has acknowledged is there, what it refused is not, and it ends. */

import { join } from "node:path";
import { until } from "../../../../cli/terminal/polling.js";
import { open } from "../../../fixture.js";
import { sample } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { startAyes } from "../../ayes.js";
import { Crowd } from "./crowd.js";

const ENOUGH = 50;
/** Nodes in processes end with their supervisor, whether it is asked once or twice. */
const WAYS = { threads: ["asked once", "asked twice"], processes: ["asked once"] } as const;

for (const hosts of sample(["threads", "processes"] as const)) {
  t.test(
    `in ${hosts}: the first signal drains${hosts === "threads" ? ", the second one ends at once" : ""}`,
    async (t) => {
      const cwd = temporaryFolder(t);
      const words = ["up", "--data", "data", "--port", "0", "--replicas", "2", "--hosts", hosts];
      for (const way of WAYS[hosts]) {
        const server = await startAyes(cwd, words);
        t.teardown(() => server.kill());
        const crowd = new Crowd(server.ready.replace("ready ", "").trim());
        await crowd.begin();
        await until("there is load", () => crowd.committed > ENOUGH);
        // A running server could finish draining before the second signal is sent.
        process.kill(server.pid, "SIGSTOP");
        const stopped = server.stop();
        if (way === "asked twice") void server.interrupt();
        process.kill(server.pid, "SIGCONT");
        // Of two signals that wait either may be heard first; the code is that of the second.
        t.ok((way === "asked once" ? [0] : [130, 143]).includes((await stopped) ?? -1), way);
        await crowd.end();
        t.same(crowd.strange, [], "nobody got an answer that is none");
        await using cluster = await open({ data: join(cwd, "data"), hosts });
        const keys = [...crowd.told.keys()];
        const there = new Set(await presentOf(keys, cluster));
        const lost = keys.filter((key) => crowd.told.get(key) === "committed" && !there.has(key));
        const undead = keys.filter((key) => crowd.told.get(key) === "refused" && there.has(key));
        t.same([lost, undead], [[], []], "what was acknowledged is there, what was refused is not");
        const inDoubt = async () => (await cluster.status()).inDoubt;
        if (way === "asked once") t.same(await inDoubt(), [], "and every replica has heard how it ended");
        else await until("all comes to its end", async () => (await inDoubt()).length === 0);
        await cluster.transact(
          keys
            .filter((key) => there.has(key))
            .slice(0, 1000)
            .map((key) => ({ op: "del", key })),
        );
      }
    },
  );
}

async function presentOf(keys: readonly string[], cluster: Awaited<ReturnType<typeof open>>): Promise<string[]> {
  const found: string[] = [];
  // At most 1,000 are read at a time.
  for (let at = 0; at < keys.length; at += 500) {
    const results = await cluster.read(keys.slice(at, at + 500));
    found.push(...results.filter(({ value }) => value !== undefined).map(({ key }) => String(key)));
  }
  return found;
}
