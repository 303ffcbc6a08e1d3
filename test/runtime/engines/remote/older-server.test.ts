/** A new program or command on a server that has not been upgraded yet. The server here speaks as those of the first release do. */

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { LINK_NAME, LINK_VERSION } from "../../../../runtime/engines/remote/wire-format.js";
import { encodeFrame, FrameReader } from "../../../../runtime/network/frames.js";
import { connect } from "../../../fixture.js";
import { type Test, t } from "../../../tap.js";

type Call = { id: number; method: string; args: unknown[] };

const FIELDS = ["id", "protocol", "checks", "deadlineMs"];

function answerTo({ id, method, args }: Call): object {
  if (method !== "transact")
    return { id, error: { code: "invalid", detail: `unknown method ${JSON.stringify(method)}` } };
  if (JSON.stringify(args[0]).includes("\\u0000")) {
    return { id, error: { code: "invalid", detail: "the key begins with U+0000, as only the cluster's own keys do" } };
  }
  const options = args[1] as { id: string };
  const field = Object.keys(options).find((name) => !FIELDS.includes(name));
  if (field === undefined) return { id, ok: { outcome: "committed", txn: options.id } };
  const detail = `the options has an unknown field ${JSON.stringify(field)}; known: ${FIELDS.join(", ")}`;
  return { id, error: { code: "invalid", detail } };
}

async function olderServer(t: Test): Promise<string> {
  const server = createServer().listen(0, "127.0.0.1");
  server.on("upgrade", (_, socket) => {
    const reader = new FrameReader();
    socket.write(`HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${LINK_NAME}\r\n\r\n`);
    socket.write(encodeFrame({ ayes: LINK_VERSION, cluster: "older" }));
    socket.on("error", () => undefined);
    socket.on("data", (chunk: Buffer) => {
      for (const batch of reader.push(chunk)) socket.write(encodeFrame((batch as Call[]).map(answerTo)));
    });
  });
  await new Promise((resolve) => server.once("listening", resolve));
  t.teardown(() => server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

t.test("what an older server does not know is left out, or named", async (t) => {
  const program = await connect(await olderServer(t));
  t.teardown(() => program.close());
  t.match(await program.put("a", 1), { outcome: "committed" });
  t.match(await program.put("a", 1, { retry: false }), { outcome: "committed" });
  await t.rejects(program.count(), {
    code: "other-version",
    message: /server runs an older release .* `count`\. Upgrade the server/,
  });
  await t.rejects(program.send("mails", 1), { code: "other-version", message: /does not support jobs/ });
});
