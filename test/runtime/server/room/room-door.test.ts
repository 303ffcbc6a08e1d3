/** The link of `ayes room --share` leads to the room, and to nothing else. */

import { request } from "node:http";
import { ownAddress } from "../../../../cli/commands/room/own-address.js";
import { until } from "../../../../cli/terminal/polling.js";
import { isPrivate } from "../../../../runtime/server/access/network.js";
import { openDoor } from "../../../../runtime/server/http/room-door.js";
import { contains, t } from "../../../tap.js";
import { GuardedCluster } from "../access/guarded-cluster.js";
import { Guest } from "./room-guest.js";

const guarded = await GuardedCluster.start();
const target = { url: guarded.serving.url, token: guarded.secrets.admin };
const door = await openDoor({ target, host: "127.0.0.1", port: 0 });
t.teardown(() => door.close());
const { origin, port, hash } = new URL(door.link);
const key = hash.slice(1);
const JSON_TYPE = { "content-type": "application/json" };

/** Sends exactly this path; `fetch` would tidy it. */
function ask(path: string, headers: Record<string, string> = {}, method = "GET", body = ""): Promise<number> {
  return new Promise((resolve, reject) => {
    const asked = request({ host: "127.0.0.1", port, path, method, headers }, (answer) => {
      answer.resume().once("end", () => resolve(answer.statusCode ?? 0));
    });
    asked.once("error", reject).end(body);
  });
}

t.test("people with the link take part, without a token of the cluster", async (t) => {
  t.match(door.link, /^http:\/\/127\.0\.0\.1:\d+\/#[a-z2-9]{10}$/);
  const ann = await Guest.enter(door.link, "ann");
  await ann.post("messages", { text: "hi" });
  t.match((await ann.hears("hi")).request, contains(`host: ${new URL(origin).host}`), "the host that the page asked");
  t.equal((await ann.post("crash", { at: "now" })).status, 404, "and kills no node, although the door may");
});

t.test("it leads to nothing else", async (t) => {
  const own = { "x-room-key": key };
  const others = ["/v1/status", "/v1/keys/a", "/v1/files/room/ann.txt", "/v1/session", "/metrics", "/v1/openapi.json"];
  const tricks = [
    "/v1/room/../status",
    "/v1/room/people/../../status",
    "/assets/../v1/status",
    "//v1/status",
    "/room?x",
  ];
  for (const path of [...others, ...tricks, `${guarded.serving.url}/v1/status`]) {
    t.equal(await ask(path, own), 404, path);
    t.equal(await ask(path, { ...own, ...JSON_TYPE, "x-ayes": "room" }, "POST", "{}"), 404, path);
  }
  t.equal(await ask("/v1/room/events?since=0", own), 404, "nobody sits there");
  t.equal(await ask("/room", { host: "evil.example" }), 403, "another name");
  t.equal(await ask("/room", { origin: "http://evil.example" }), 403, "a page of another site");
  const long = JSON.stringify({ text: "x".repeat(9000) });
  const post = { ...own, ...JSON_TYPE, "x-ayes": "room" };
  t.equal(await ask("/v1/room/messages", { ...post, "content-length": String(long.length) }, "POST", long), 413);
});

t.test("a wrong key opens nothing, and many are slowed down", async (t) => {
  const guess = () => ask("/v1/room/events?since=0", { "x-room-key": "wrong" });
  t.equal(await guess(), 401);
  await until("guesses are refused unread", async () => (await guess()) === 429);
  t.equal(await ask("/v1/room/events?since=0", { "x-room-key": key }), 404, "the right one still works");
});

t.test("it opens in private networks only", async (t) => {
  // These addresses are nobody's, so that even a mistake opens no port to others.
  for (const host of ["203.0.113.7", "2001:db8::1"]) {
    await t.rejects(
      openDoor({ target, host, port: 0 }),
      { code: "invalid", message: /needs an address in a private network/ },
      host,
    );
  }
  const inside = ["127.0.0.1", "10.1.2.3", "172.16.0.1", "192.168.178.20", "::1", "fd00::1"];
  t.same(inside.filter(isPrivate), inside);
  t.same(["0.0.0.0", "::", "example.org", "172.32.0.1", "192.169.0.1", "11.0.0.1"].filter(isPrivate), []);
  const at = (address: string) => [{ address }] as ReturnType<typeof import("node:os").networkInterfaces>[string];
  t.equal(
    ownAddress({ lo: at("127.0.0.1"), docker0: at("172.17.0.1"), eth0: at("10.0.0.4"), wlan0: at("192.168.1.5") }),
    "192.168.1.5",
  );
  t.equal(ownAddress({ lo: at("127.0.0.1"), eth0: at("203.0.113.7") }), undefined);
});
