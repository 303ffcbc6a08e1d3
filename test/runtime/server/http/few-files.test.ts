/** A server that may open few files: while clients take all connections that it gives, a killed node comes back. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect as dial, type Socket } from "node:net";
import { until } from "../../../../cli/terminal/polling.js";
import { connectionsMost } from "../../../../runtime/server/http/protocol/connection-limits.js";
import { MAIN } from "../../../cli/ayes.js";
import { killHard } from "../../../crash/kill-hard.js";
import { connect } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

t.test("connections leave room for nodes", async (t) => {
  t.same([64, 128, 256, 1024, 20_000, Number.POSITIVE_INFINITY].map(connectionsMost), [
    8,
    28,
    156,
    768,
    15_000,
    Number.POSITIVE_INFINITY,
  ]);
});

t.test(
  "a killed node comes back while all connections are taken",
  { skip: process.platform === "win32" },
  async (t) => {
    const line = 'ulimit -n 128; exec "$0" "$1" up --data data --hosts processes --port 0';
    const server = spawn("sh", ["-c", line, process.execPath, MAIN], {
      cwd: temporaryFolder(t),
      stdio: ["ignore", "pipe", "ignore"],
    });
    t.teardown(() => server.kill("SIGKILL"));
    const url = String((await once(server.stdout, "data"))[0])
      .replace("ready ", "")
      .trim();
    const operator = await connect(url);
    t.teardown(() => operator.close());
    const idle: Socket[] = Array.from({ length: 200 }, () => dial(Number(new URL(url).port), "127.0.0.1"));
    for (const socket of idle) socket.on("error", () => undefined);
    t.teardown(() => idle.map((socket) => socket.destroy()));
    await Promise.all(idle.map((socket) => once(socket, "connect").catch(() => undefined)));
    await killHard(await operator.status(), "n2");
    await until("it is down", async () => (await operator.status()).nodes.some(({ restarts }) => restarts > 0));
    await until("it is back", async () => (await operator.status()).nodes.every(({ state }) => state === "up"));
    t.match(await operator.put("a", 1), { outcome: "committed" });
  },
);
