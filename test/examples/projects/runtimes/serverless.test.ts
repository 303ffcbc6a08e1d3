/** A serverless function, which the platform freezes between invocations and sometimes during one. SIGSTOP does that here. */

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { describe, expect, test } from "vitest";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";
import {
  compiled,
  type Database,
  lockOrders,
  ORDERS,
  POLLING,
  start,
  startWorker,
  TIMEOUT_MS,
  usePostgres,
} from "../harness.js";

/** Longer than the interval of the maintenance and than the pool's idle timeout, so that those timers are overdue. */
const FROZEN_MS = 11_000;
const PLATFORM = `const { handler } = await import("${pathToFileURL(compiled("runtimes/serverless"))}");
process.on("message", (event) => handler(event).then(() => "ok", (error) => error.code).then((result) => process.send(result)));
process.send("ready");`;

async function startFunction({ env }: Database) {
  const command = [process.execPath, "--input-type=module", "--eval", PLATFORM];
  const { child } = start(command, env, { stdio: ["ignore", "pipe", "pipe", "ipc"] });
  await once(child, "message");
  const [freeze, thaw] = [() => child.kill("SIGSTOP"), () => child.kill("SIGCONT")];
  const invoke = async (orderId: string) => {
    child.send({ orderId });
    thaw();
    const [result] = await once(child, "message");
    freeze();
    return result;
  };
  return { invoke, freeze, thaw };
}

describe.skipIf(NO_POSTGRES)("a serverless function", { timeout: TIMEOUT_MS }, () => {
  const createDatabase = usePostgres();

  test("sends jobs, although it is frozen after each invocation and loses its connections", async () => {
    const database = await createDatabase(ORDERS);
    const processed = await startWorker(database);
    const { invoke } = await startFunction(database);
    expect(await invoke("1")).toBe("ok");
    await expect.poll(processed, POLLING).toEqual(["1"]);
    await sleep(FROZEN_MS);
    expect(await invoke("2")).toBe("ok");
    await database.disconnectClients();
    expect([await invoke("3"), await invoke("1")]).toEqual(["ok", "ok"]);
    await expect.poll(processed, POLLING).toEqual(["1", "2", "3"]);
    expect(await database.query("select id from orders")).toHaveLength(3);
  });

  test("loses its transaction and its locks if it is frozen during an invocation", async () => {
    const database = await createDatabase(ORDERS);
    const [frozen, other] = [await startFunction(database), await startFunction(database)];
    const lock = await lockOrders(database);
    const interrupted = frozen.invoke("1");
    await lock.waitForWriter();
    frozen.freeze();
    await lock.release();
    expect(await other.invoke("2"), "other orders do not wait").toBe("ok");
    const open = "select from pg_locks where relation = 'orders'::regclass";
    expect(await database.query(open)).not.toEqual([]);
    await expect.poll(() => database.query(open), { ...POLLING, interval: 500 }).toEqual([]);
    expect(await other.invoke("1"), "the repeated request commits").toBe("ok");
    frozen.thaw();
    expect(await interrupted).toBe("abandoned");
    expect(await frozen.invoke("1"), "a repetition gets the first result").toBe("ok");
    expect(await frozen.invoke("3")).toBe("ok");
    await expect.poll(await startWorker(database), POLLING).toEqual(["1", "2", "3"]);
    expect(await database.query("select id from orders")).toHaveLength(3);
  });
});
