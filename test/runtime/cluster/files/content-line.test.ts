/** A machine that keeps its line alive, but whose disk answers nothing. */

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { AyesError } from "../../../../runtime/api/errors.js";
import { ContentLine, isAsk } from "../../../../runtime/cluster/files/content-line.js";
import { Line } from "../../../../runtime/network/connection.js";
import { t } from "../../../tap.js";

const STALLED_MS = 100;

t.test("calls fail when the disk stalls, but a long verification and an idle line do not count", async (t) => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [accepted] = (await once(server, "connection")) as [Socket];
  t.teardown(() => [socket.destroy(), accepted.destroy(), server.close()]);
  const machine = new Line(accepted, Buffer.alloc(0));
  const answerSlowly = (frame: unknown) => {
    if (isAsk(frame) && frame.call === "seal")
      void sleep(3 * STALLED_MS).then(() => machine.send({ answer: frame.ask }));
  };
  machine.open({ hear: answerSlowly, end: () => undefined });
  const lost = (reason: string) => new AyesError("unavailable", reason);
  const { calls } = new ContentLine(new Line(socket, Buffer.alloc(0)), lost, STALLED_MS);

  await sleep(2 * STALLED_MS);
  t.equal(await calls.seal(1, "name"), undefined);
  const writes = Array.from({ length: 40 }, (_, position) => calls.write(1, position, new Uint8Array(1)));
  await Promise.all(writes.map((write) => t.rejects(write, /its disk has not responded/)));
});
