/** `ayes watch` while its server is away, and when another cluster has taken the place of its own. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { until } from "../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../runtime/client.js";
import { freePorts } from "../../contract/ports.js";
import { open, serve } from "../../fixture.js";
import { t } from "../../tap.js";
import { MAIN } from "../ayes.js";

async function opened(): Promise<ReturningCluster> {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  return cluster;
}

t.test("it says that it waits, goes on, and ends when it would wait for ever", async (t) => {
  const [own, other] = [await opened(), await opened()];
  const [port = 0] = await freePorts(1);
  const first = await serve(own, { port });
  const { url } = first;
  const shell = spawn(process.execPath, [MAIN, "watch", "--json", "--url", url, "--since", "begin"]);
  t.teardown(() => shell.kill());
  let [out, err] = ["", ""];
  shell.stdout.on("data", (chunk) => {
    out += chunk;
  });
  shell.stderr.on("data", (chunk) => {
    err += chunk;
  });
  const ended = once(shell, "close");
  await own.put("a", 1);
  await until("it shows the first change", () => out.includes('"value":1'));
  await first.close();
  await until("it says that it waits", () => err !== "");
  t.match(err, /^connection lost at \d\d:\d\d\. Reconnecting\n$/);
  await own.put("a", 2);
  const second = await serve(own, { port, chaos: false });
  await until("it shows what came meanwhile", () => out.includes('"value":2'));
  t.match(err, /\nreconnected at \d\d:\d\d\. No change was missed\n$/);
  await second.close();
  const third = await serve(other, { port, chaos: false });
  t.teardown(() => third.close());
  t.same(await ended, [3, null]);
  t.match(err, /the server at this address now runs cluster \w+, not/);
  t.equal(out.trim().split("\n").length, 2);
});
